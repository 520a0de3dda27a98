#!/bin/sh
# Installs what the tests in integration/sql read blocks with: DuckDB 1.5 and 2.0 from npm, and from conda-forge
# the DuckDB shell with its extension for buckets, which npm lacks. They go into the user's cache.
set -eu
"$(dirname "$0")/conda.sh" --with-libraries sql duckdb:duckdb-cli duckdb:duckdb-extension-httpfs
dir=${XDG_CACHE_HOME:-$HOME/.cache}/clew-tests/sql
mkdir -p "$dir"
cd "$dir"
[ -d node_modules/duckdb-1.5 ] && [ -d node_modules/duckdb-2.0 ] ||
  npm install --prefix . --no-audit --no-fund --ignore-scripts --loglevel=error \
    duckdb-1.5@npm:@duckdb/node-api@1.5.6-r.2 duckdb-2.0@npm:@duckdb/node-api@2.0.1-r.2
