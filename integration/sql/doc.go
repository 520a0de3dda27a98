// Package sql tests that a real SQL engine, DuckDB, can read everything in the data.parquet of blocks.
package sql
