# The areas of `scripts/test.sh --area`. This file is sourced from the repository root.
# shellcheck shell=bash

# Adds the area $1 to `areas`, the crates whose own tests it includes to `crates`, and the Debian packages that not
# every area needs to `packages`. Its black-box tests are the directory of the same name in tests/tests/suite/.
select_area() {
    areas+=("$1")
    case $1 in
        backup)
            crates+=(rotabase-{backup,engine,projection})
            packages+=(openssl xz-utils)
            ;;
        clients)
            crates+=(rotabase rotabase-wire)
            packages+=(openssl pgbouncer "${JAVA_PACKAGES[@]}")
            ;;
        cluster)
            crates+=(rotabase-raft)
            packages+=(haproxy openssl pgbouncer)
            ;;
        console)
            crates+=(rotabase-console)
            packages+=(nginx openssl "${BROWSER_PACKAGES[@]}" "${SPREADSHEET_PACKAGES[@]}")
            ;;
        files)
            crates+=(rotabase-{airports,merge,sheets,ssim})
            ;;
        planning)
            crates+=(rotabase-{planning,solver})
            packages+=(pgbouncer)
            ;;
        project)
            crates+=(rotabase-{benches,fuzz,probe,test-size,unify})
            packages+=(openssl rsync)
            ;;
        sql)
            crates+=(rotabase-{calendar,executor,queries,sql,values})
            ;;
        transactions)
            crates+=(rotabase-{database,model,simulation})
            ;;
        *)
            echo "unknown area \"$1\"" >&2
            echo "The areas are: $(basename -a tests/tests/suite/*/ | paste -s -d ' ' -)" >&2
            exit 2
            ;;
    esac
}

BROWSER_PACKAGES=('chromium|chromium-browser' 'chromium-driver|chromium-chromedriver' fonts-liberation)
JAVA_PACKAGES=(default-jdk-headless libpostgresql-jdbc-java)
SPREADSHEET_PACKAGES=('libreoffice-calc-nogui|libreoffice-calc' python3-uno)

# Prints the filter that omits the black-box tests of other areas. The tests of their harness belong to `project`.
area_filter() {
    local others='package(=rotabase-tests)' names=${areas[*]}
    if has_area project; then others='binary_id(=rotabase-tests::main)'; fi
    echo "test(/^suite::(${names// /|})::/) or not $others"
}

has_area() { [[ " ${areas[*]} " = *" $1 "* ]]; }
