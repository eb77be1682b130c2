# Functions that the scripts share: progress output and package installation. This file is sourced.
# shellcheck shell=bash

target=${CARGO_TARGET_DIR:-$PWD/target}

# The packages that install_packages could not provide.
missing=()

steps_begun=0

# Prints the title of the next step, with the elapsed time. The caller sets `steps` to their number.
step() {
    steps_begun=$((steps_begun + 1))
    printf '\n[%d of %d, %02d:%02d] %s\n' "$steps_begun" "${steps:?}" $((SECONDS / 60)) $((SECONDS % 60)) "$1"
}

# Runs a command, and prints its progress instead of its output. If the command fails, prints the whole output.
quietly() {
    local log status=0
    { log=$(set -o pipefail; "$@" 2>&1 3>&- | show_progress) || status=$?; } 3>&1

    [ "$status" = 0 ] || printf '%s\n' "$log" >&2
    return "$status"
}

# The interval between two lines of progress without a terminal.
progress_seconds=30

# Copies its input, and reports the latest line on descriptor 3. A terminal gets one line that changes every second.
show_progress() {
    local text status latest='' crates=0 shown=$SECONDS interval=$progress_seconds format='%.79s\n'
    if [ -t 3 ]; then interval=1 format='\r%.79s\033[K'; fi

    while true; do
        status=0
        IFS= read -r -t 1 text || status=$?
        printf %s "$text"
        # A status above 128 is a timeout, which may have split a line.
        case $status in
            0) echo ;;
            1) break ;;
        esac

        if [[ $text =~ ^\ +(Compiling\ [^ ]+) ]]; then
            crates=$((crates + 1))
            latest="${BASH_REMATCH[1]} (crate $crates)"
        elif [[ $text =~ [[:graph:]][[:print:]]* ]]; then
            latest=${BASH_REMATCH[0]}
        fi

        # Before the first output, sudo may be asking for a password.
        if [ -n "$latest" ] && [ $((SECONDS - shown)) -ge "$interval" ]; then
            shown=$SECONDS
            # shellcheck disable=SC2059 # Both formats are constants.
            printf "$format" "$(printf '  %02d:%02d %s' $((shown / 60)) $((shown % 60)) "$latest")" >&3
        fi
    done

    if [ -t 3 ]; then printf '\r\033[K' >&3; fi
}

has_program() { command -v "$1" > /dev/null; }

require_cargo() {
    has_program cargo || PATH=$PATH:$HOME/.cargo/bin
    has_program cargo && return
    echo "cargo was not found. Install Rust from https://rustup.rs, and repeat the command." >&2
    exit 1
}

# Debian's package is too old, so Node.js is not installed automatically.
require_node() {
    local required found
    required=$(< .node-version)
    found=$(node --version 2> /dev/null) || found=none
    [[ $found =~ ^v([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge "$required" ] && has_program npm && return
    echo "Node.js $required or later is required, with npm (found: $found)." \
        "Install it from https://nodejs.org, and repeat the command." >&2
    exit 1
}

as_root() {
    if [ "$(id -u)" = 0 ]; then
        DEBIAN_FRONTEND=noninteractive "$@"
    elif has_program sudo; then
        sudo env DEBIAN_FRONTEND=noninteractive "$@"
    else
        echo "Cannot run $1: this user is not root, and sudo is not installed." >&2
        return 1
    fi
}

has_apt() { has_program apt-get && has_program dpkg-query; }

is_installed() { [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$1" 2> /dev/null)" = installed ]; }

# Prints the version of a package that apt would install, or nothing.
candidate() { LC_ALL=C apt-cache policy "$1" 2> /dev/null | sed -n '/(none)/d; s/^ *Candidate: //p'; }

# Updates apt's package lists, at most once. One unreachable repository does not prevent installing from the others.
update_lists() {
    [ -z "${lists_are_updated:-}" ] || return 0
    lists_are_updated=yes
    quietly as_root apt-get update -q || echo "Some package lists could not be updated." >&2
}

# Prints the first alternative in `a|b` for which the command $1 succeeds.
first_alternative() {
    local name
    for name in ${2//|/ }; do
        if "$1" "$name"; then
            echo "$name"
            return
        fi
    done
    return 1
}

is_available() { [ -n "$(candidate "$1")" ]; }

# Without apt, checks for a program or file that the Debian package $1 provides.
is_present() {
    case $1 in
        build-essential) has_program c++ && has_program make ;;
        libclang-dev) has_program clang ;;
        postgresql-client) has_program psql ;;
        postgresql-15) [[ $(initdb --version 2> /dev/null) == *") 15."* ]] ;;
        procps) has_program ps ;;
        fonts-liberation) [ -n "$(fc-list 2> /dev/null)" ] ;;
        xz-utils) has_program xz ;;
        iproute2) has_program ip ;;
        python3-*) python3 -c "import ${1#python3-}" 2> /dev/null ;;
        libpostgresql-jdbc-java) [ -e /usr/share/java/postgresql.jar ] ;;
        default-jdk-headless) has_program javac ;;
        chromium-driver) has_program chromedriver ;;
        *) has_program "$1" ;;
    esac
}

# No question may wait for an answer, because the output is hidden. A changed configuration file is therefore kept.
apt_install() {
    quietly as_root apt-get --no-install-recommends -o Dpkg::Options::=--force-confold install -y -q "$@"
}

# Installs the given Debian packages unless they are present, and adds those that remain absent to `missing`.
# An argument `a|b` names one package that has different names on Debian and Ubuntu.
install_packages() {
    local wanted name install=()
    for wanted in "$@"; do
        if ! has_apt; then
            is_present "${wanted%%|*}" || missing+=("${wanted%%|*}")
        elif ! first_alternative is_installed "$wanted" > /dev/null; then
            update_lists
            if name=$(first_alternative is_available "$wanted"); then
                install+=("$name")
            else
                missing+=("${wanted%%|*}")
            fi
        fi
    done
    [ "${#install[@]}" -gt 0 ] || return 0
    echo "Installing ${install[*]}"
    apt_install "${install[@]}" && return
    # A single failing package can prevent the installation of all others.
    for name in "${install[@]}"; do
        is_installed "$name" || apt_install "$name" || missing+=("$name")
    done
}

# Checks whether the build links a RocksDB of version $1. It must match `Library::select` in engine/probe/src/lib.rs.
is_supported_rocksdb() {
    [[ $1. != 8.[0-6].* ]] && sort -V -C <<< 7.8$'\n'"$1"
}

# Installs the compilers, and the system's RocksDB if it is supported.
install_build_packages() {
    local packages=(build-essential clang libclang-dev) version index
    if has_apt; then
        is_installed librocksdb-dev || update_lists
        version=$(candidate librocksdb-dev)
        if is_supported_rocksdb "$version"; then
            packages+=(librocksdb-dev)
        fi
    fi
    install_packages "${packages[@]}" "$@"
    # The build replaces a missing RocksDB with the bundled one, so no step fails without it.
    for index in "${!missing[@]}"; do
        [ "${missing[index]}" != librocksdb-dev ] || unset 'missing[index]'
    done
}

report_missing() {
    [ "${#missing[@]}" -gt 0 ] || return 0
    echo "These packages are missing, under their Debian names: ${missing[*]}" >&2
    echo "Steps that need them will fail. Install their equivalents, and repeat the command." >&2
}

# Checks whether an installed RocksDB is supported. It searches the same directories as engine/probe/src/lib.rs.
has_system_rocksdb() {
    local directory version
    for directory in ${ROCKSDB_INCLUDE_DIR:+"$ROCKSDB_INCLUDE_DIR"} "${ROCKSDB_LIB_DIR:-/usr/lib}/../include" /usr/{,local/}include; do
        [ -e "$directory/rocksdb/version.h" ] || continue
        version=$(awk '$2 ~ /^ROCKSDB_(MAJOR|MINOR)$/ { print $3 }' "$directory/rocksdb/version.h" | paste -s -d . -)
        is_supported_rocksdb "$version"
        return
    done
    return 1
}

# Checks whether a first build has to compile RocksDB. An interrupted compilation leaves a directory but no library.
compiles_rocksdb() {
    case ${ROCKSDB_COMPILE:-} in 1 | true) return 0 ;; esac
    ! has_system_rocksdb && ! compgen -G "$target/rotabase-rocksdb/release/build/*/out/librocksdb.a" > /dev/null
}

# Builds the default server, or the optimised one if $1 is --release. Sets `server_binary` to its path.
build_server() {
    local kind="unoptimised server" minutes=10
    server_binary=$target/debug/rotabase
    if [ "${1:-}" = --release ]; then
        kind="optimised server" minutes=25
        server_binary=$target/release/rotabase
    fi
    if [ -x "$server_binary" ]; then
        step "Compiling the changes to the $kind"
    elif compiles_rocksdb; then
        step "Compiling the $kind and RocksDB (up to $((minutes + 25)) minutes on two 2 GHz cores, once)"
        has_system_rocksdb || echo "Installing RocksDB 7.8 to 7.10, or 8.7 or newer (librocksdb-dev) would save 25 of these minutes."
    else
        step "Compiling the $kind (up to $minutes minutes on two 2 GHz cores, once)"
    fi
    quietly cargo build "$@" --bin rotabase
}

# Installs python/requirements-$1.txt into a virtual environment in the target directory, and puts it first on PATH.
provide_python_tools() {
    local requirements=python/requirements-$1.txt tools
    tools=$(realpath -m "$target/tools/python-$1")
    if ! cmp -s "$requirements" "$tools/requirements.txt"; then
        python3 -m venv --clear "$tools" >&2 || return
        "$tools/bin/pip" install --quiet --disable-pip-version-check --no-compile -r "$requirements" >&2 || return
        cp "$requirements" "$tools/requirements.txt"
    fi
    PATH=$tools/bin:$PATH
}
