#!/usr/bin/env bash
# Installs missing packages, builds and starts a server, and runs the tour in tests/tour/tour.sql.
# The server runs until Enter is pressed, or stops at once without a terminal. Its data is then deleted.
# `--release` builds the optimised server, which takes longer.
# With files, it runs `rotabase check` on them instead, and passes on all other arguments.
set -euo pipefail
caller=$PWD
cd "$(dirname "$0")/.."
. scripts/common.sh

profile='' has_files='' check=()
for argument in "$@"; do
    case $argument in
        --release) profile=--release ;;
        -*) check+=("$argument") ;;
        *) check+=("$argument") has_files=yes ;;
    esac
done

if [ -n "$has_files" ]; then
    steps=3
    # Standard output and the exit status 1 are reserved for the result of the check.
    trap 'exit 2' EXIT
    {
        require_cargo
        step "Checking packages"
        install_build_packages
        report_missing
        build_server ${profile:+"$profile"}
        step "Checking the files"
    } >&2
    [[ $server_binary == /* ]] || server_binary=$PWD/$server_binary
    cd "$caller"
    exec "$server_binary" check "${check[@]}"
elif [ "${#check[@]}" -gt 0 ]; then
    echo "usage: scripts/run.sh [--release] [FILE... [OPTIONS of rotabase check]]" >&2
    exit 2
fi

steps=4
require_cargo
step "Checking packages"
install_build_packages postgresql-client
report_missing
build_server ${profile:+"$profile"}

step "Starting a server"
data=$(mktemp -d)
ready=$data/ready
touch "$ready"
"$server_binary" start --data "$data/schedule" --listen 127.0.0.1:0 --http 127.0.0.1:0 > "$ready" &
server=$!
trap 'kill -TERM $server 2> /dev/null && wait $server; rm -rf "$data"' EXIT
until grep -q port= "$ready"; do
    kill -0 $server || exit 1
    sleep 0.1
done
cat "$ready"

step "Running a tour in psql"
if has_program psql; then
    # With -f, psql would print the file name and line number before each notice.
    psql -X "$(sed -n 's/.*psql "\([^"]*\)".*/\1/p' "$ready")" < tests/tour/tour.sql
else
    echo "Skipped, because psql is not installed. The console's Data page can load tests/data/ssim/example_local.ssim."
fi
if [ -t 0 ]; then
    printf 'The server is still running. Connect from another terminal, or open the console:\n%s\n\n' "$(cat "$ready")"
fi
program=$(printf %q "${server_binary#"$caller"/}")
cat << END
Try these commands next.
  Plan four weeks of sample flights in the web console:
    $program demo
  Start a cluster, load it with pgbench and kill a node:
    $program demo --nodes 3 --replicas 1
  Find the violations in your own SSIM file or spreadsheet:
    $program check FILE
END
if [ -t 0 ]; then
    read -r -p $'\nPress Enter to stop the server and delete its data. '
fi
