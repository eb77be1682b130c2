#!/usr/bin/env bash
# usage: scripts/simulate.sh [SECONDS]
# Runs new seeds of the simulation on all cores for SECONDS, by default 1200, and prints the command that replays each
# failure. The seeds have the lowest priority, because their time is simulated and other tests can then run beside them.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/common.sh

# The options of a worker's consecutive seeds. A kind that is listed more often gets more seeds.
KINDS=(
    "" "--sql yes" "--write-nodes yes" "--sql yes" "--key-races yes" "--sql yes" "--shrink yes" "--sql yes --shrink yes"
    "" "--sql yes" "--key-races yes --shrink yes" "--sql yes" "--write-nodes yes --sql yes" "--sql yes"
    "--write-nodes yes --shrink yes"
)

# A seed takes seconds, so one that reaches this limit hangs.
SEED_SECONDS_MAX=900

cargo build --profile simulation --bin simulate
program=$target/simulation/simulate seconds=${1:-1200} workers=$(nproc) first=$SRANDOM
end=$((SECONDS + seconds))
results=$(mktemp)
trap 'jobs -p | xargs --no-run-if-empty kill; rm -f "$results"' EXIT

# Runs one worker's seeds, and appends a line for each to the results.
run_seeds() { # first seed
    local seed=$1 number arguments output
    for ((number = 0; number == 0 || SECONDS < end; number++, seed += workers)); do
        read -ra arguments <<< "--seed $seed ${KINDS[(number + $1) % ${#KINDS[@]}]}"
        if output=$(nice -n 19 timeout --foreground "$SEED_SECONDS_MAX" "$program" "${arguments[@]}" 2>&1); then
            echo passed >> "$results"
        else
            printf '%s\nThe seed ended with status %d.\n' "$output" $?
            echo "FAILED: cargo simulate ${arguments[*]}" >> "$results"
        fi
    done
}

for ((worker = 0; worker < workers; worker++)); do
    run_seeds $((first + worker)) &
done
wait

echo "$(grep -c passed "$results") of $(wc -l < "$results") seeds passed, from $first on."
! grep FAILED "$results"
