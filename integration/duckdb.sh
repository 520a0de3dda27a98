#!/bin/sh
# Installs DuckDB, with which the tests in integration/sql read blocks.
exec "$(dirname "$0")/conda.sh" --with-libraries duckdb duckdb:duckdb-cli
