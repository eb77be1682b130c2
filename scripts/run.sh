#!/usr/bin/env bash
# Installs missing packages, builds and starts a server, loads an SSIM file and shows its violations.
# The server runs until Enter is pressed, or stops at once without a terminal. Its data is then deleted.
# `--release` builds the optimised server, which takes longer.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/common.sh
steps=4

case $* in
    '' | --release) ;;
    *)
        echo "usage: scripts/run.sh [--release]" >&2
        exit 2
        ;;
esac

require_cargo
step "Checking packages"
install_build_packages postgresql-client
report_missing
build_server "$@"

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

step "Loading a schedule and showing its violations"
if has_program psql; then
    psql -X "$(sed -n 's/.*psql "\([^"]*\)".*/\1/p' "$ready")" -f tests/tour/tour.sql
else
    echo "Skipped, because psql is not installed. The console's Data page can load tests/data/ssim/example_local.ssim."
fi
printf '\nThe console shows the schedule as a board: %s\n' "$(sed -n 's/^console: //p' "$ready")"
if [ -t 0 ]; then
    read -r -p "The server is running. Try the psql command above in another terminal, or the console. Press Enter to stop. "
fi
