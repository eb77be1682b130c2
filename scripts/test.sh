#!/usr/bin/env bash
# Installs missing packages, builds the server and runs the tests, except the slow ones. Arguments go to
# `cargo nextest run`, and ROTABASE selects another server binary for the black-box tests.
# `--slow` as the first argument includes the slow tests, and gives the others their full sizes.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/common.sh
. scripts/test_selection.sh
steps=$(($# == 0 ? 5 : 3))

# The version of the test runner that is installed if the host has none.
NEXTEST=0.9.143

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
        node-typescript fonts-liberation procps haproxy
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

# Debian has no package of the test runner, so it is compiled into the target directory.
provide_nextest() {
    PATH=$PATH:$target/tools/bin
    has_program cargo-nextest || cargo install --locked --root "$target/tools" "cargo-nextest@$NEXTEST"
}

# Tests the package's source, which finds the server on PATH. `.ci/wheel` tests the installed wheel.
test_python_package() (
    provide_python_tools test
    mkdir -p "$target/tools/server"
    ln -sf "$(realpath "$ROTABASE")" "$target/tools/server/rotabase"
    PATH=$(realpath "$target/tools/server"):$PATH PYTHONPATH=$PWD/python/src PYTHONDONTWRITEBYTECODE=1 \
        pytest --quiet -p no:cacheprovider python/tests
)

require_cargo
step "Checking packages"
install_test_packages
if [ "${1:-}" = --slow ]; then install_packages nginx; fi
provide_nextest
report_missing
build_server
export ROTABASE=${ROTABASE:-$server_binary}
# Most black-box tests wait for servers much of the time, so each core runs several tests.
export NEXTEST_TEST_THREADS=${NEXTEST_TEST_THREADS:-$((2 * $(nproc)))}

status=0
step "Compiling and running the tests"
run_nextest "$@" || status=$?
if [ $# = 0 ]; then
    step "Running the documentation's examples"
    cargo test --doc --workspace || status=$?
    step "Testing the Python package"
    test_python_package || status=$?
fi
report_missing
exit "$status"
