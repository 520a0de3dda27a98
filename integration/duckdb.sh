#!/bin/sh
# Installs DuckDB and its extension for buckets, with which the tests in integration/sql read blocks.
exec "$(dirname "$0")/conda.sh" --with-libraries sql duckdb:duckdb-cli duckdb:duckdb-extension-httpfs
