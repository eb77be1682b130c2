#!/usr/bin/env bash
# usage: scripts/server_of.sh COMMIT [PROFILE]
# Prints the path of a commit's server in a Cargo profile, by default `tuning`. The first call builds it, and keeps it
# outside the checkout, in ~/.cache/rotabase/servers.
set -euo pipefail
cd "$(dirname "$0")/.."

commit=$(git rev-parse --verify "${1:?usage: scripts/server_of.sh COMMIT [PROFILE]}^{commit}")
profile=${2:-tuning}
server=$HOME/.cache/rotabase/servers/${commit:0:8}/$profile/rotabase

if [ ! -x "$server" ]; then
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    git clone --quiet --shared --no-checkout . "$work/source"
    git -C "$work/source" checkout --quiet --detach "$commit"

    # Servers are comparable only if their profiles are equal, and 0.2 lacks this one.
    sed -n '/^\[profile.tuning\]/,$p' Cargo.toml > "$work/tuning.toml"
    (
        cd "$work/source"
        CARGO_TARGET_DIR=$work/target cargo build --config "$work/tuning.toml" --profile "$profile" --bin rotabase >&2
    )

    # An interrupted copy must not count as built.
    install -D "$work/target/${profile/#dev/debug}/rotabase" "$server.new"
    mv "$server.new" "$server"
fi
echo "$server"
