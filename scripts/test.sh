#!/usr/bin/env bash
# Installs missing packages, builds the server and runs the three test suites. A failing suite does not stop the others.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/common.sh
steps=5

# The tests compare results with PostgreSQL 15, which only Debian 12 ships. On other releases, this function adds the
# PostgreSQL project's apt repository with the script that the distribution provides for that purpose.
add_postgresql_repository() {
    local script=/usr/share/postgresql-common/pgdg/apt.postgresql.org.sh
    if ! has_apt || is_installed postgresql-15; then return; fi
    update_lists
    if is_available postgresql-15; then return; fi
    echo "This system has no postgresql-15. Adding the PostgreSQL project's repository, apt.postgresql.org."
    install_packages postgresql-common ca-certificates gnupg
    # The script waits for Enter, and then updates the package lists.
    as_root "$script" <<< "" || echo "The repository could not be added." >&2
}

# Ubuntu 22.04 has no package of psycopg 3, so it is installed into the target directory.
provide_psycopg() {
    export PYTHONPATH=$target/python${PYTHONPATH:+:$PYTHONPATH}
    [ ! -d "$target/python/psycopg" ] || return 0
    install_packages python3-pip
    /usr/bin/python3 -m pip install --quiet --target "$target/python" 'psycopg>=3.1,<3.2' || missing+=(python3-psycopg)
}

install_test_packages() {
    add_postgresql_repository
    install_build_packages postgresql-15 pgbouncer iproute2 openssl python3-venv python3-sqlalchemy python3-asyncpg \
        libpostgresql-jdbc-java default-jdk-headless 'chromium|chromium-browser' 'chromium-driver|chromium-chromedriver' \
        node-typescript
    if has_apt && ! is_installed python3-psycopg && update_lists && ! is_available python3-psycopg; then
        provide_psycopg
    else
        install_packages python3-psycopg
    fi
    # Most tests need only psql and pgbench, of any version.
    if has_apt && ! is_installed postgresql-15; then install_packages postgresql; fi
    # Debian's wrapper would select the newest psql, whose output differs from that of version 15.
    PATH=/usr/lib/postgresql/15/bin:$PATH
}

# Runs a suite and records its result.
suite() { # title, command …
    local title=$1 began=$SECONDS result=passed
    shift
    "$@" || result=FAILED
    echo "$result: $title ($((SECONDS - began)) s)" >> "$scratch/results"
}

# The other suites often wait for servers, so the simulation compiles and runs beside them at the lowest priority.
# Its time is simulated, so a delay cannot change its result.
simulate_in_idle_time() {
    # Cargo locks the build directory while it compiles. The black-box tests get that lock first.
    until [ -s "$scratch/results" ] || grep -qs '^running ' "$scratch/black-box"; do sleep 0.2; done
    suite "the simulation" nice -n 19 cargo checked --test simulation
}

require_cargo
step "Checking packages"
install_test_packages
report_missing
build_server

scratch=$(mktemp -d)
simulation=
trap '[ -z "$simulation" ] || kill -- "-$simulation"; rm -rf "$scratch"' EXIT
# Job control gives the simulation its own process group, which the trap stops if this script is interrupted.
set -m
simulate_in_idle_time < /dev/null > "$scratch/simulation" 2>&1 &
simulation=$!
set +m

step "Running the black-box tests"
suite "the black-box tests" cargo test -p rotabase-tests 2>&1 | tee "$scratch/black-box"
step "Running the crates' tests"
suite "the crates' tests" scripts/quick.sh --workspace --exclude rotabase-tests --exclude rotabase-simulation
step "Waiting for the simulation"
wait "$simulation"
simulation=
cat "$scratch/simulation"

echo
cat "$scratch/results"
report_missing
[ "$(grep -c '^passed: ' "$scratch/results")" = 3 ]
