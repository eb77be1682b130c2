# The setup and the timed steps that .ci/run and .ci/release share. This file is sourced from the repository root.
# shellcheck shell=bash

# A CI job compiles each crate at most once.
if [ -n "${CI:-}" ]; then export CARGO_INCREMENTAL=0; fi
target=${CARGO_TARGET_DIR:-$PWD/target}
export CARGO_TERM_COLOR=never
# A CI host may provide the outside sample files beside the clone.
if [ -d ../shared/data ]; then export SAMPLE_FILES=${SAMPLE_FILES-../shared}; fi

summary=()
failures=0
skips=0

# Runs a step, and sets `step_result` and `step_seconds`. A failing step does not stop the later ones.
step() { # title, command …
    local title=$1 began=$SECONDS
    shift
    echo "== $title"
    step_result=passed
    "$@" || [ "$step_result" = skipped ] || step_result=FAILED
    step_seconds=$((SECONDS - began))
    add_to_summary "$title" "$step_result" "$step_seconds"
    echo "== ${summary[-1]}"
}

add_to_summary() { # title, result, seconds
    case $2 in
        passed) ;;
        skipped) skips=$((skips + 1)) ;;
        *) failures=$((failures + 1)) ;;
    esac
    summary+=("$(printf '%6d s  %s  %s' "$3" "$2" "$1")")
}

# Marks the running step as impossible on this host. It fails, so that the step ends.
skip() { # reason
    echo "This step is skipped, because $1."
    step_result=skipped
    return 1
}

# Ends the script with the summary if a step has failed.
stop_after_failure() {
    [ "$failures" = 0 ] || finish || exit 1
}

# Calls an installing function of scripts/common.sh. It runs in another shell, because that file also defines `step`.
provide() { # function, packages …
    bash -euo pipefail -c '. scripts/common.sh; "$@"; report_missing' provide "$@"
}

# Prints the slowest tests in the JUnit report of a nextest profile. nextest ignores CARGO_TARGET_DIR for its reports.
slowest_tests() {
    local report=target/nextest/$1/junit.xml
    [ -f "$report" ] || return 0
    echo "== the slowest tests in $report"
    sed -n 's/.*<testcase name="\([^"]*\)" classname="\([^"]*\)".* time="\([0-9]*\)\..*/\3 s  \2 \1/p' "$report" |
        sort -rn | sed -n '1,15s/^/    /p'
}

# Prints the summary of all steps, and fails if one of them failed.
finish() {
    echo "== steps"
    printf '%s\n' "${summary[@]}"
    printf '%6d s  in total\n' "$SECONDS"
    [ "$failures" = 0 ] || return
    if [ "$skips" = 0 ]; then echo "all checks passed"; else echo "no check failed, but $skips could not run"; fi
}
