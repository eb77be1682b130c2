# Keeps the last result of each step of .ci/release, so that an interrupted run can resume. This file is sourced from the
# repository root, after steps.sh.
# shellcheck shell=bash

# Each step has a file with one line: the tree, the commit, the result, the duration in seconds and the tested server.
records=${target:?}/release-steps

# The tree of a result that is valid for no tree.
NO_TREE=none

# Prints Git's hash of the working tree, including uncommitted changes and new files.
working_tree() {
    local directory
    directory=$(mktemp -d)
    (
        export GIT_INDEX_FILE=$directory/index
        git read-tree HEAD && git add --all && git write-tree
    ) 2> /dev/null || echo "$NO_TREE"
    rm -r "$directory"
}

# Sets `tree` and `commit`, under which the run's results are recorded. A plus sign marks uncommitted changes.
identify_sources() {
    tree=$(working_tree)
    if ! commit=$(git rev-parse --short=8 HEAD 2> /dev/null); then
        commit=unknown
    elif [ "$tree" != "$(git rev-parse 'HEAD^{tree}')" ]; then
        commit+=+
    fi
}

# Like `step`, and records the result. An interrupted step remains "unfinished". A step that tests a server names its
# kind in `step_server`.
recorded_step() { # name, command …
    step_server=-
    mkdir -p "$records"
    echo "$tree $commit unfinished 0 -" > "$records/$1"
    step "$@"

    # After an edit, this step and the later ones may have tested parts of both versions.
    if [ "$(working_tree)" != "$tree" ]; then
        echo "The sources have changed during the run, so --resume will repeat this step and the later ones."
        tree=$NO_TREE commit=${commit%+}+
    fi
    echo "$tree $commit ${step_result:?} ${step_seconds:?} $step_server" > "$records/$1"
}

# Adds the recorded result of a step that ran in another process to the summary.
summarise_record() { # name
    local result seconds
    read -r _ _ result seconds _ < "$records/$1"
    add_to_summary "$1" "$result" "$seconds"
}

is_current() { # tree
    [ "$1" != "$NO_TREE" ] && [ "$1" = "$tree" ]
}

# Succeeds if the last run of a step has passed on the current tree, with no server or with one of the given kind.
has_passed() { # name, kind of server
    local its_tree result server
    [ -f "$records/$1" ] && read -r its_tree _ result _ server < "$records/$1" &&
        [ "$result" = passed ] && is_current "$its_tree" && [[ $server = - || $server = "$2" ]]
}

print_records() { # names …
    local row='%-11s %-10s %-11s %8s  %-9s %s\n' name its_tree its_commit result seconds server which
    identify_sources

    # shellcheck disable=SC2059 # The format is a constant.
    {
        printf "$row" step commit result duration server tree
        for name in "$@"; do
            if [ -f "$records/$name" ] && read -r its_tree its_commit result seconds server < "$records/$name"; then
                if is_current "$its_tree"; then which=current; else which=other; fi
                printf "$row" "$name" "$its_commit" "$result" "$seconds s" "$server" "$which"
            else
                printf "$row" "$name" - "not run" - - -
            fi
        done
    }
}
