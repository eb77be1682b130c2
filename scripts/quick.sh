#!/usr/bin/env bash
# Runs `cargo test` with Rotabase's crates unoptimised, incremental and with debug assertions:
#   scripts/quick.sh -p rotabase-queries [NAME]
# The unoptimised server is target/quick/debug/rotabase, so it never replaces the optimised target/debug/rotabase.
# Both builds keep their intermediate files in one directory, and therefore share the compiled dependencies.
set -euo pipefail
cd "$(dirname "$0")/.."
target=${CARGO_TARGET_DIR:-$PWD/target}
export CARGO_BUILD_BUILD_DIR=${CARGO_BUILD_BUILD_DIR:-$target}
exec cargo test --config .cargo/assertions.toml --config .cargo/quick.toml --target-dir "$target/quick" "$@"
