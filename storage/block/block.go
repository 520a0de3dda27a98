package block

import (
	"context"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/inspect"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/merge"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/rollups"
)

// Types for reading and writing the objects of a block.
type (
	Objects       = object.Objects
	LocalObjects  = object.LocalObjects
	CachedObjects = object.CachedObjects
	Range         = object.Range
	RangeReader   = object.RangeReader
	Output        = object.Output
	OutputObject  = object.OutputObject
	ObjectMeta    = object.Info
)

// Names of the objects that occur exactly once in a block.
const (
	DataObject  = object.Data
	IndexObject = object.Index
	MetaObject  = object.Meta
)

// BloomObject is the name of the n-th bloom object.
func BloomObject(n int) string { return object.Bloom(n) }

var (
	// ErrCorrupt reports that the bytes of a block differ from what was written.
	ErrCorrupt = object.ErrCorrupt
	// ErrNewer reports a block that only newer versions of Clew can read.
	ErrNewer = object.ErrNewer
	// ErrEmpty reports an attempt to write a block from a Set without spans.
	ErrEmpty = write.ErrEmpty
	// ErrRemovedLost reports that a rebuilt index lacks the rollups of the block's removed rows.
	ErrRemovedLost = inspect.ErrRemovedLost
)

// The contents of meta.json.
type (
	Meta      = meta.Meta
	PartMeta  = meta.Part
	BloomMeta = meta.Bloom
	IDRange   = meta.IDRange
	Coverage  = meta.Coverage
	Interval  = meta.Interval
	Intervals = meta.Intervals
	Thinning  = meta.Thinning
	Kept      = meta.Kept
	Origin    = meta.Origin

	Ancestors   = meta.Ancestors
	Fingerprint = meta.Fingerprint
)

// WholeShare is the Thinning.Share of a block whose traces were all kept.
const WholeShare = meta.WholeShare

// FormatVersion is the format version that this process writes. It also reads all older ones.
func FormatVersion() int { return meta.FormatVersion() }

// ParseMeta parses meta.json and verifies its checksum.
func ParseMeta(b []byte) (*Meta, error) { return meta.Parse(b) }

// FingerprintOf returns the fingerprint by which Ancestors names a block.
func FingerprintOf(id ulid.ULID) Fingerprint { return meta.FingerprintOf(id) }

// AncestorsOf encodes a list of blocks for Origin.
func AncestorsOf(list []Fingerprint) Ancestors { return meta.AncestorsOf(list) }

// CompareStreams orders coverage by stream: (boot, builder, incarnation).
func CompareStreams(a, b *Coverage) int { return meta.CompareStreams(a, b) }

// MergeCoverage returns the union of all lists, one entry per stream.
func MergeCoverage(lists ...[]Coverage) []Coverage { return meta.MergeCoverage(lists...) }

// Writing a block.
type (
	WriteOptions = write.Options
	Promotion    = write.Promotion
)

// DefaultPromotion returns the default rule for choosing which attributes get dedicated columns.
func DefaultPromotion() Promotion { return write.DefaultPromotion() }

// Write writes the spans of a sealed Set as a block, in the given order.
func Write(ctx context.Context, out Output, set *columns.Set, order *columns.Order, opts WriteOptions) (*Meta, error) {
	return write.Write(ctx, out, set, order, opts)
}

// Reading blocks.
type (
	Block          = read.Block
	Part           = read.Part
	StartMinutes   = read.StartMinutes
	Cache          = cache.Cache
	CacheStats     = cache.CacheStats
	CachePartStats = cache.CachePartStats
	Usage          = load.Usage
	Verified       = read.Verified
	Vector         = vector.Vector
)

// DefaultCacheBytes is the default memory budget of a Cache.
const DefaultCacheBytes = cache.DefaultCacheBytes

// NewCache returns a cache that holds at most the given bytes of decoded data. Close stops its goroutines.
func NewCache(bytes int64, reg prometheus.Registerer) (*Cache, error) {
	return cache.New(bytes, reg)
}

// Open returns the block that meta describes. It reads nothing yet. cache may be nil.
func Open(ctx context.Context, objects Objects, meta *Meta, cache *Cache) (*Block, error) {
	return read.Open(ctx, objects, meta, cache)
}

// WithUsage returns a context whose reads are counted in u, and also in the Usage of ctx.
func WithUsage(ctx context.Context, u *Usage) context.Context { return load.WithUsage(ctx, u) }

// WithReadahead returns a context that enables prefetching. bytes limits the data that is prefetched but
// not yet used. end cancels the prefetches in flight and waits for them.
func WithReadahead(ctx context.Context, bytes int64) (out context.Context, end func()) {
	return load.WithReadahead(ctx, bytes)
}

// Ahead runs ask in the background, to prefetch data that the query will need.
func Ahead(ctx context.Context, ask func(context.Context)) { load.Ahead(ctx, ask) }

// IsQuery reports whether ctx belongs to a query, as opposed to a merge or a check.
func IsQuery(ctx context.Context) bool { return load.IsQuery(ctx) }

// CountCached records how much of a read was served by the disk cache instead of the remote store.
func CountCached(ctx context.Context, bytes int64, all bool) { load.CountCached(ctx, bytes, all) }

// Count counts a read of an object that belongs to no block.
func Count(ctx context.Context, bytes int) { load.Count(ctx, bytes) }

// WithRowGroups lets searches read up to n row groups of a block concurrently.
func WithRowGroups(ctx context.Context, n int) context.Context { return load.WithRowGroups(ctx, n) }

// Merging blocks.
type (
	MergeOptions = merge.Options
	Merged       = merge.Merged
)

// Merge writes the spans of all inputs to new blocks and removes duplicates. It calls next to create each
// output block when the first span for that block is ready.
func Merge(ctx context.Context, inputs []*Block, next func() (ulid.ULID, Output, error), o MergeOptions) (*Merged, error) {
	return merge.Merge(ctx, inputs, next, o)
}

// Reports on the contents of a block.
type (
	Report          = inspect.Report
	ColumnReport    = inspect.ColumnReport
	AttributeReport = inspect.AttributeReport
	RowGroupReport  = inspect.RowGroupReport
	SectionReport   = inspect.SectionReport
	TableReport     = inspect.TableReport
	BloomReport     = inspect.BloomReport
	ServiceReport   = inspect.ServiceReport
)

// ExactDistinct is the largest number of distinct values that is counted exactly.
const ExactDistinct = inspect.ExactDistinct

// Inspect reads a whole block and reports how its space is used.
func Inspect(ctx context.Context, objects Objects, meta *Meta) (*Report, error) {
	return inspect.Inspect(ctx, objects, meta)
}

// Check reads a whole block and returns every problem that it finds.
func Check(ctx context.Context, objects Objects, meta *Meta) []error {
	return inspect.Check(ctx, objects, meta)
}

// RebuildIndex rebuilds the index of a block from data.parquet. With ErrRemovedLost, it also returns an index
// that has everything else.
func RebuildIndex(ctx context.Context, objects Objects, meta *Meta) ([]byte, error) {
	return inspect.RebuildIndex(ctx, objects, meta)
}

// ParseBloomHeader reads the header from the front of a bloom object.
func ParseBloomHeader(b []byte) (*BloomHeader, error) { return bloom.ParseHeader(b) }

// BloomHeader is the decoded header of a bloom object.
type BloomHeader = bloom.Header

// Page is the location of a page in data.parquet.
type Page = page.Place

// Physical is the physical type of a column's decoded values.
type Physical = page.Physical

// The physical types of columns.
const (
	Int32     = page.Int32
	Int64     = page.Int64
	Double    = page.Double
	Boolean   = page.Boolean
	ByteArray = page.ByteArray
	Fixed8    = page.Fixed8
	Fixed16   = page.Fixed16
)

// The contents of a block's index. The types of their fields are in storage/block/index.
type (
	Index       = index.Index
	IndexHeader = index.Header
	Column      = index.Column
)

// The sections of an index that are read by themselves.
const (
	SectionTables    = index.SectionTables
	SectionLinked    = index.SectionLinked
	SectionValues    = index.SectionValues
	SectionMapValues = index.SectionMapValues
)

// SectionSet is a set of sections of an index.
type SectionSet = index.SectionSet

// The sections that queries read together.
var (
	// SearchSections locate and describe the columns.
	SearchSections = load.SearchSections
	// ScanSections also have the trace table.
	ScanSections = load.ScanSections
	// OperationSections and NameSections list the operations and the attributes.
	OperationSections = index.Sections(index.SectionOperations)
	NameSections      = index.Sections(index.SectionNames)
)

// RollupSections returns the sections that Part.Rollup reads.
func RollupSections(subject rollups.Subject, v rollups.View) SectionSet {
	return 1<<index.SectionRollupInfo | 1<<index.RollupSection(subject, v.Tier())
}

// WholeIndexBytes is how much of indexes it pays to read whole, to save the round trip for their headers.
const WholeIndexBytes = load.WholeIndexBytes

// ParseIndexHeader reads the header from the front of an index object.
func ParseIndexHeader(b []byte) (*IndexHeader, error) { return index.ParseHeader(b) }

// DecodeIndex decodes a whole index object. The Index aliases data.
func DecodeIndex(data []byte) (*Index, error) { return index.Decode(data) }

// Parser reads uvarints and length-prefixed lists, the encoding of the index and of other objects that
// describe blocks.
type Parser = index.Parser

// WithoutValueFilters returns a context in which queries do not use the value filters of the blocks for
// which ignore returns true. ignore must be safe for concurrent use.
func WithoutValueFilters(ctx context.Context, ignore func(ulid.ULID) bool) context.Context {
	return load.WithoutValueFilters(ctx, ignore)
}
