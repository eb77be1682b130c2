# Selects tests by the reasons in their `#[ignore]` attributes, which cargo-nextest cannot read. This file is sourced
# from the repository root.
# shellcheck shell=bash

# Prints the name and the reason of each ignored test, one test per line.
ignored_tests() {
    grep -rhE --include='*.rs' --exclude-dir=target --after-context=3 '^ *#\[ignore = ' . | awk '
        /#\[ignore = / { split($0, parts, "\""); reason = parts[2] }
        reason && match($0, /fn [a-z0-9_]+/) { print substr($0, RSTART + 3, RLENGTH - 3), reason; reason = "" }'
}

# Prints the names of the tests that can do more under `--slow`: the slow ones, and those of the files that use `sized`.
tests_with_full_sizes() {
    ignored_tests | awk '$2 ~ /^slow/ { print $1 }'
    grep -rlE --include='*.rs' --exclude-dir=target '\bsized\(' . | xargs --no-run-if-empty cat | awk '
        /#\[(tokio::)?test/ { is_test = 1 }
        is_test && match($0, /fn [a-z0-9_]+/) { print substr($0, RSTART + 3, RLENGTH - 3); is_test = 0 }'
}

# Succeeds if this host has a prerequisite, which is `root` or a path that starts with `$SAMPLE_FILES/`.
has_prerequisite() {
    if [ "$1" = root ]; then
        # In a container, root may lack the privileges to create namespaces and network devices.
        unshare --mount --net --pid --fork --mount-proc ip link add probe type bridge 2> /dev/null
    else
        [ -n "${SAMPLE_FILES:-}" ] && [ -e "$SAMPLE_FILES/${1#*/}" ]
    fi
}

# Runs `cargo nextest run` with the arguments after the first. Skips the tests whose prerequisite is missing, and also
# the slow tests unless the first argument is `true`.
run_nextest() {
    local includes_slow=$1 name reason skipped=()
    shift

    while read -r name reason; do
        if [[ $reason = slow* ]] && ! $includes_slow; then
            skipped+=(--skip "$name")
        elif [[ $reason = *needs* ]] && ! has_prerequisite "${reason#*needs }"; then
            echo "skipped: $name needs ${reason#*needs }" >&2
            skipped+=(--skip "$name")
        fi
    done < <(ignored_tests)

    # The default members omit the black-box tests. `--workspace` would override the caller's choice of packages.
    [[ " $* " =~ \ (-p|--package|--workspace\ |--all\ |--manifest-path) ]] || set -- --workspace "$@"
    [[ " $* " = *" -- "* ]] || set -- "$@" --
    cargo nextest run --run-ignored all "$@" "${skipped[@]}"
}
