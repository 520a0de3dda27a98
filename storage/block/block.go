package block

import (
	"context"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/inspect"
	"github.com/clewtrace/clew/storage/block/merge"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
)

// The objects of a block: where they are read from, and written to.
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

// Names of the objects that a block has once.
const (
	DataObject  = object.Data
	IndexObject = object.Index
	MetaObject  = object.Meta
)

// BloomObject is the name of the n-th bloom object.
func BloomObject(n int) string { return object.Bloom(n) }

var (
	// ErrCorrupt reports bytes of a block that are not what was written.
	ErrCorrupt = object.ErrCorrupt
	// ErrNewer reports a block that only newer versions of Clew can read.
	ErrNewer = object.ErrNewer
	// ErrEmpty reports a Set without spans, of which there can be no block.
	ErrEmpty = write.ErrEmpty
)

// What meta.json says.
type (
	Meta      = meta.Meta
	PartMeta  = meta.Part
	BloomMeta = meta.Bloom
	IDRange   = meta.IDRange
	Coverage  = meta.Coverage
	Interval  = meta.Interval
	Intervals = meta.Intervals
)

// FormatVersion is the newest version of the format that this process reads, and writes unless it
// is told otherwise.
func FormatVersion() int { return meta.FormatVersion() }

// ParseMeta reads meta.json and checks that it is as it was written.
func ParseMeta(b []byte) (*Meta, error) { return meta.Parse(b) }

// CompareStreams orders coverage by stream: (boot, builder, incarnation).
func CompareStreams(a, b *Coverage) int { return meta.CompareStreams(a, b) }

// MergeCoverage returns the union of all lists, one entry per stream.
func MergeCoverage(lists ...[]Coverage) []Coverage { return meta.MergeCoverage(lists...) }

// Writing a block.
type (
	WriteOptions = write.Options
	Promotion    = write.Promotion
)

// DefaultPromotion returns the rule by which attributes get columns of their own.
func DefaultPromotion() Promotion { return write.DefaultPromotion() }

// Write makes a block of the spans of a sealed Set in the given order.
func Write(ctx context.Context, out Output, set *columns.Set, order *columns.Order, opts WriteOptions) (*Meta, error) {
	return write.Write(ctx, out, set, order, opts)
}

// Reading blocks.
type (
	Block          = read.Block
	Part           = read.Part
	StartMinutes   = read.StartMinutes
	Cache          = read.Cache
	CacheStats     = read.CacheStats
	CachePartStats = read.CachePartStats
	Usage          = read.Usage
	Verified       = read.Verified
	Vector         = vector.Vector
)

// DefaultCacheBytes is the budget of a Cache unless the configuration says otherwise.
const DefaultCacheBytes = read.DefaultCacheBytes

// NewCache returns a cache of at most the given bytes of decoded data. Close ends its goroutines.
func NewCache(bytes int64, reg prometheus.Registerer) (*Cache, error) {
	return read.NewCache(bytes, reg)
}

// Open returns the block that meta describes. It reads nothing yet. cache may be nil.
func Open(ctx context.Context, objects Objects, meta *Meta, cache *Cache) (*Block, error) {
	return read.Open(ctx, objects, meta, cache)
}

// WithUsage makes reads under the returned context count in u, and in the Usage of ctx.
func WithUsage(ctx context.Context, u *Usage) context.Context { return read.WithUsage(ctx, u) }

// WithReadahead lets reads under the returned context go ahead of the query, for so many bytes that
// it has not used yet. end returns when none is on its way any more.
func WithReadahead(ctx context.Context, bytes int64) (out context.Context, end func()) {
	return read.WithReadahead(ctx, bytes)
}

// Ahead runs what asks for things that the query will need beside it.
func Ahead(ctx context.Context, ask func(context.Context)) { read.Ahead(ctx, ask) }

// IsQuery reports whether a read is one of a query, and none of a merge or a check.
func IsQuery(ctx context.Context) bool { return read.IsQuery(ctx) }

// CountCached counts what a read found on the local disk in place of a far store.
func CountCached(ctx context.Context, bytes int64, all bool) { read.CountCached(ctx, bytes, all) }

// Count counts a read of an object that belongs to no block.
func Count(ctx context.Context, bytes int) { read.Count(ctx, bytes) }

// WithRowGroups makes searches read up to n row groups of a block at the same time.
func WithRowGroups(ctx context.Context, n int) context.Context { return read.WithRowGroups(ctx, n) }

// Merging blocks.
type (
	MergeOptions = merge.Options
	Merged       = merge.Merged
)

// Merge writes the spans of all inputs, equal ones once, to new blocks: next is called for each
// when its first span is there.
func Merge(ctx context.Context, inputs []*Block, next func() (ulid.ULID, Output, error), o MergeOptions) (*Merged, error) {
	return merge.Merge(ctx, inputs, next, o)
}

// What a block consists of, and whether its objects agree.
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

// ExactDistinct is up to which number distinct values are counted exactly.
const ExactDistinct = inspect.ExactDistinct

// Inspect reads a whole block and reports what takes its space.
func Inspect(ctx context.Context, objects Objects, meta *Meta) (*Report, error) {
	return inspect.Inspect(ctx, objects, meta)
}

// Check reads a whole block and returns all that is wrong with it.
func Check(ctx context.Context, objects Objects, meta *Meta) []error {
	return inspect.Check(ctx, objects, meta)
}

// RebuildIndex makes the index of a block again from data.parquet.
func RebuildIndex(ctx context.Context, objects Objects, meta *Meta) ([]byte, error) {
	return inspect.RebuildIndex(ctx, objects, meta)
}

// ParseBloomHeader reads the header from the front of a bloom object.
func ParseBloomHeader(b []byte) (*BloomHeader, error) { return bloom.ParseHeader(b) }

// BloomHeader is the decoded header of a bloom object.
type BloomHeader = bloom.Header

// Page is where a page lies in data.parquet.
type Page = page.Place

// Physical is how a column's values look once decoded.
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

// DecodeIndex decodes a whole index object. The Index keeps parts of data.
func DecodeIndex(data []byte) (*Index, error) { return index.Decode(data) }

// Parser reads uvarints and counted lists, as the index and objects about blocks have them.
type Parser = index.Parser
