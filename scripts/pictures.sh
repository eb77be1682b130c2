#!/usr/bin/env bash
# Renews the screenshots in docs/. An argument selects one by the start of its test's name, such as `the_routing_guide`.
# The tests need Chromium, which scripts/test.sh installs.
set -euo pipefail
cd "$(dirname "$0")/.."

UPDATE_PICTURES=docs cargo test -p rotabase-tests --test main "suite::console::picture::${1:-}" -- --include-ignored --test-threads 1
