#!/usr/bin/env bash
# Installs missing packages, builds the server and runs the tests, except the slow ones.
#
#   scripts/test.sh [--area NAME]… [--slow] [ARGUMENT…]
#
#   --area NAME  Runs only the tests of the named areas, including their slow ones at their quick sizes.
#   --slow       Includes the slow tests, and gives all tests their full sizes.
#
# Other arguments go to `cargo nextest run`. ROTABASE selects another server binary for the black-box tests.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/common.sh
. scripts/test_selection.sh
. scripts/areas.sh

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

# Installs the packages that every area needs, and the given ones.
install_test_packages() {
    add_postgresql_repository
    install_build_packages postgresql-15 iproute2 procps python3 python3-venv "$@"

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

areas=() crates=() packages=() is_full_size=false filter='' arguments=()
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) sed -n '2,/^set /s/^# \?//p' scripts/test.sh; exit ;;
        --area) select_area "${2:-}"; shift ;;
        --area=*) select_area "${1#*=}" ;;
        # cargo-nextest would unite these filters with that of the areas, instead of narrowing it.
        -E | --filterset) filter+="${filter:+ or }(${2:?$1 needs a filter})"; shift ;;
        --filterset=*) filter+="${filter:+ or }(${1#*=})" ;;
        --slow) is_full_size=true ;;
        *) arguments+=("$1") ;;
    esac
    shift
done

if [ "${#areas[@]}" -gt 0 ]; then
    includes_slow=true
    selected_crates=("${crates[@]/#/--package=}" --package=rotabase-tests)
    selection=("${selected_crates[@]}" --filterset "($(area_filter))${filter:+ and ($filter)}")
else
    includes_slow=$is_full_size
    selected_crates=(--workspace)
    selection=(${filter:+--filterset "$filter"})
    packages=(openssl pgbouncer rsync xz-utils "${BROWSER_PACKAGES[@]}" "${JAVA_PACKAGES[@]}")
    if $includes_slow; then packages+=(haproxy nginx "${SPREADSHEET_PACKAGES[@]}"); fi
fi

# cargo-nextest runs neither the examples nor the Python tests, so its arguments and sizes cannot apply to them.
steps=3 runs_examples=false runs_python=false
if [ -z "${arguments[*]}$filter" ] && ! $is_full_size; then
    steps=4 runs_examples=true
    if [ "${#areas[@]}" = 0 ] || has_area clients; then steps=5 runs_python=true; fi
fi

require_cargo
step "Checking packages"
install_test_packages "${packages[@]}"
provide_nextest
report_missing
build_server
export ROTABASE=${ROTABASE:-$server_binary}

# Most black-box tests wait for servers much of the time, so each core runs several. At their full sizes, they wait less.
if $is_full_size; then
    export FULL_SIZE=1 NEXTEST_TEST_THREADS=${NEXTEST_TEST_THREADS:-$((2 * $(nproc)))}
else
    export NEXTEST_TEST_THREADS=${NEXTEST_TEST_THREADS:-$((4 * $(nproc)))}
    # Clearing huge pages takes a tenth of the CPU time of a short-lived server.
    export MIMALLOC_ALLOW_THP=${MIMALLOC_ALLOW_THP:-0}
fi

status=0
step "Compiling and running the tests"
run_nextest "$includes_slow" "${selection[@]}" "${arguments[@]}" || status=$?
if $runs_examples; then
    step "Running the documentation's examples"
    cargo test --doc "${selected_crates[@]}" || status=$?
fi
if $runs_python; then
    step "Testing the Python package"
    test_python_package || status=$?
fi
report_missing
exit "$status"
