// Package sql tests with real SQL engines. DuckDB reads the data.parquet of blocks, the views of clew sql views,
// and the files of clew export. Trino reads an export in a soak campaign.
package sql
