// Package block implements the block format. Ingesters write blocks from their live columns; queries,
// compaction and inspection tools read them. A block is a directory of immutable objects, written in this
// order:
//
//	data.parquet  spans as standard Parquet, sorted by trace, in preorder within a trace
//	bloom-N       Bloom filter and row group locations for the N-th range of trace IDs
//	index         tables, page locations, zone maps, trace table and rollups
//	meta.json     identity, coverage, sizes, checksums; without it the directory is not a block
//
// The rest of Clew imports only this package, which re-exports names from the packages below. Each of them
// imports only packages that are lower in this list:
//
//	inspect  reports on, checks and rebuilds blocks    merge   merges blocks
//	read     opens blocks for queries                  write   writes blocks from live columns
//	scan     row groups as batches of columns          search  finds traces by tags
//	spans    decodes single spans from pages
//	load     reads and decodes the parts of a block
//	cache    keeps decoded parts in memory             indexer builds the index and bloom objects
//	spanjson the JSON that SQL engines read
//	parquet  writes data.parquet, reads its footer     bloom   the bloom-N objects
//	index    the index object, column and section lists
//	vector   decoded columns and column scans          meta    meta.json, coverage
//	page     page encodings, compression and headers
//	thrift   the protocol of Parquet's headers         object  names, checksums, corruption errors
//
// ../FORMAT.md specifies the format and explains how to change it.
package block
