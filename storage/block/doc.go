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
//
//	bloom-N                           data.parquet
//	filter of 30,000 traces           … │ row group 7 │ its index │ row group 8 │ its index │ …
//	tail: row group offsets ──────────────► └───── one request ─────┘
//
// # Invariants
//
//   - A block is immutable, and exists only once its meta.json is written.
//   - Rows are sorted by trace ID, and within a trace in depth-first order. The descendants of a span are the rows that
//     directly follow it.
//   - A lookup by ID takes at most two requests: one for a Bloom filter, and one for the row group with its index.
//   - A search reads only the columns that it names, in the row groups whose dictionaries, bounds and value filter
//     allow a match.
//   - A scan cannot evict filters and indexes. Bloom filters get 1/8 of storage.cache_bytes, indexes get 3/8, and
//     columns get 1/2.
//   - Only format 7 is written, and the rows of all formats are read.
//   - Any Parquet reader can read a block of format 4 or later, except for trace states and the counts of dropped
//     attributes. Blocks can hold duplicates and deleted traces, so users should query views or exports.
//
// # Design choices
//
// Frequent attributes get columns of their own, and all other attributes share the column attrs_rest. A column makes a
// search 20 to 100 times faster, and costs 0.07 to 0.15 bytes per span. The comments of storage/block/write have the
// rule and the sizes of row groups and pages.
//
// A query that has selected at most a quarter of a row group skips the attributes that those rows lack. If they lie in
// at most half of the pages of a column on the local disk, it decodes and caches only those pages.
//
// A search for a rare value summarizes its hits from their pages, without the details of the trace table.
//
// The studies in read/study_test.go give these figures. They also rule out the following alternatives:
//
//   - A column for every attribute: it adds about 4 bytes per span, and helps only the searches for rare keys.
//   - Resource attributes as columns: it adds 9.4 bytes per span.
//   - Sorting by service: a trace is spread over up to 20 places, and trace IDs take over four times the space.
//   - A second copy of each trace as OTLP: it adds 82 to 98 bytes per span.
//   - JSON of all attributes for SQL engines: it adds 17 bytes per span. Clew repeats only what has no typed column.
//   - A parent ID for every span: it adds 4.3 to 4.6 bytes per span. The order of the rows identifies most parents.
//
// # Changing the format
//
// To add a column or an index section, start at ColumnList or sections in storage/block/index. Their comments list all
// other places that must change.
//
// A new section needs no new format version. If an earlier release would give wrong answers without the section, or
// would lose the section in a merge, mark it as required. Earlier releases then refuse the blocks that have the
// section.
//
// # When something fails
//
// Everything that a query reads has a checksum. A response omits only the corrupt part, and names it.
//
// A damaged index can be rebuilt from data.parquet. The exception is the rollups of spans that retention rules have
// removed, because only the index has them. A block of an earlier format gets an index of the present one, which
// serves only to copy it into a new block.
package block
