package load

import (
	"context"
	"errors"
	"slices"

	"github.com/oklog/ulid/v2"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/valuefilter"
)

type withoutFiltersKey struct{}

// WithoutValueFilters returns a context in which queries do not use the value filters of the blocks for
// which ignore returns true. ignore must be safe for concurrent use.
func WithoutValueFilters(ctx context.Context, ignore func(ulid.ULID) bool) context.Context {
	return context.WithValue(ctx, withoutFiltersKey{}, ignore)
}

// UsesValueFilter reports whether the block's format has a value filter, and the query may use it.
func (b *Block) UsesValueFilter(ctx context.Context) bool {
	ignore, _ := ctx.Value(withoutFiltersKey{}).(func(ulid.ULID) bool)
	return b.meta.Format >= 4 && (ignore == nil || !ignore(b.ID))
}

// valueMatch is a result of GroupsWith.
type valueMatch struct {
	wanted *valuefilter.Wanted
	groups *valuefilter.Groups
}

// GroupsWith looks up values in the block's value filter. It reads the header of the index, and at most one
// piece of each filter for each value. The result is nil if w is nil, or if a filter is missing, damaged
// or not to be used. All row groups must then be scanned.
//
// A search asks first for the block and then for its row groups. The Block keeps the last result for that,
// because insertion into the cache is asynchronous.
func (b *Block) GroupsWith(ctx context.Context, w *valuefilter.Wanted) (*valuefilter.Groups, error) {
	if w == nil || !b.UsesValueFilter(ctx) {
		return nil, nil
	}
	if last := b.lastMatch.Load(); last != nil && last.wanted.Equal(w) {
		return last.groups, nil
	}
	groups, err := b.matchValues(ctx, w)
	if err != nil && !errors.Is(err, valuefilter.ErrDamaged) {
		return nil, b.IndexError(err)
	}
	b.lastMatch.Store(&valueMatch{w, groups})
	return groups, nil
}

// filterHeader returns the header of the index for a lookup of a value.
func (b *Block) filterHeader(ctx context.Context) (*index.Header, error) {
	b.PlanHeader(ScanSections, false)
	return b.Header(ctx)
}

func (b *Block) matchValues(ctx context.Context, w *valuefilter.Wanted) (*valuefilter.Groups, error) {
	h, err := b.filterHeader(ctx)
	if err != nil {
		return nil, err
	}
	if w.InMaps() && SectionOf(h, index.SectionMapValues) == nil {
		if may, err := b.mayHaveMaps(ctx); may || err != nil {
			return nil, err
		}
	}
	var filters []valuefilter.Filter
	for _, f := range b.filterReaders(h, w) {
		if err := f.read(ctx); err != nil {
			return nil, err
		}
		filters = append(filters, f.piece)
	}
	if filters == nil {
		return nil, nil
	}
	return w.Match(filters...)
}

// mayHaveMaps is for a block that has no filter for the values inside maps. Its index has the resources and scopes
// themselves. Of other attributes it has only the type, which maps share with arrays.
func (b *Block) mayHaveMaps(ctx context.Context) (may bool, err error) {
	x, err := b.Index(ctx)
	if err != nil {
		return false, err
	}
	look := func(typ columns.ValueType, bits uint64, val []byte) {
		may = may || typ == columns.Any && hasMap(columns.ValueOf(typ, bits, val))
	}
	for _, r := range x.Tables.Resources {
		columns.EachValueOnWire(storage.OfResource, r.Raw, look)
	}
	for _, scope := range x.Tables.Scopes {
		columns.EachValueOnWire(storage.OfScope, scope, look)
	}
	return may || slices.ContainsFunc(x.Names, func(n index.AttrName) bool {
		return n.Type == columns.Any && n.Scope != index.ScopeResource && n.Scope != index.ScopeInstrumentation
	}), nil
}

func hasMap(v storage.Value) bool {
	return v.Type == storage.Map || slices.ContainsFunc(v.List, hasMap)
}

// filterReader reads some pieces of a block's value filter.
type filterReader struct {
	valuefilter.Layout
	b       *Block
	section *index.SectionPlace
	numbers []int // of the wanted pieces, ascending
	pieces  []*valuefilter.Piece
}

// filterReaders returns a reader for each filter that w needs and the index has.
func (b *Block) filterReaders(h *index.Header, w *valuefilter.Wanted) []*filterReader {
	plain, inMaps := SectionOf(h, index.SectionValues), SectionOf(h, index.SectionMapValues)
	switch {
	case plain == nil:
		return nil
	case w.InMaps() && inMaps != nil && inMaps.Length > 0:
		return []*filterReader{b.filterReader(plain, w), b.filterReader(inMaps, w)}
	}
	return []*filterReader{b.filterReader(plain, w)}
}

// filterReader returns a reader of the pieces that w needs.
func (b *Block) filterReader(s *index.SectionPlace, w *valuefilter.Wanted) *filterReader {
	f := &filterReader{b: b, section: s, Layout: valuefilter.LayoutOf(s.Length)}
	for _, hash := range w.Hashes() { // they are sorted, and so are their pieces
		f.numbers = append(f.numbers, f.PieceOf(hash))
	}
	f.numbers = slices.Compact(f.numbers)
	return f
}

// piece is a valuefilter.Filter, once the pieces are read.
func (f *filterReader) piece(hash valuefilter.Hash) *valuefilter.Piece {
	i, _ := slices.BinarySearch(f.numbers, f.PieceOf(hash))
	return f.pieces[i]
}

// missingPieceBytes returns the size of the pieces that w needs, and that are not cached.
func (b *Block) missingPieceBytes(h *index.Header, w *valuefilter.Wanted) (n int64) {
	for _, f := range b.filterReaders(h, w) {
		for _, k := range f.numbers {
			if !b.Cached(cache.Values, k, int(f.section.ID)) {
				n += int64(f.PieceBytes)
			}
		}
	}
	return n
}

// ValueFilterBytes estimates GroupsWith. It reads the header of the index.
func (b *Block) ValueFilterBytes(ctx context.Context, w *valuefilter.Wanted) (n int64) {
	if b.LacksHeader() {
		n = index.HeaderMax
	}
	if h, err := b.filterHeader(ctx); err == nil { // otherwise the actual read reports the error
		n += b.missingPieceBytes(h, w)
	}
	return n
}

// MissingFilterBytes is like ValueFilterBytes, but reads nothing. It returns 0 until the header has been read.
func (b *Block) MissingFilterBytes(w *valuefilter.Wanted) int64 {
	if h := b.indexHeader.Load(); h != nil {
		return b.missingPieceBytes(h, w)
	}
	return 0
}

// concurrentPieceReads is how many requests a lookup makes at a time for one block.
const concurrentPieceReads = 8

// read sets f.pieces. Nearby pieces share a request.
func (f *filterReader) read(ctx context.Context) error {
	f.pieces = make([]*valuefilter.Piece, len(f.numbers))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(concurrentPieceReads)
	for from := 0; from < len(f.numbers); {
		to := from + 1
		for to < len(f.numbers) && uint64(f.numbers[to]-f.numbers[to-1]-1)*f.PieceBytes <= f.b.gap {
			to++
		}
		numbers, pieces := f.numbers[from:to], f.pieces[from:to]
		g.Go(func() error { return f.readTogether(ctx, numbers, pieces) })
		from = to
	}
	return g.Wait()
}

// readTogether loads pieces with at most one request.
func (f *filterReader) readTogether(ctx context.Context, numbers []int, pieces []*valuefilter.Piece) (err error) {
	var data []byte // from the first piece that is not cached to the last piece
	first, last := 0, numbers[len(numbers)-1]
	for i, k := range numbers {
		pieces[i], err = cache.Load(ctx, f.b.Cache, f.b.Key(cache.Values, k, int(f.section.ID)), func() (_ *valuefilter.Piece, _ int64, err error) {
			if data == nil {
				first = k
				if data, err = f.b.Read(ctx, object.Index, f.section.Offset+uint64(k)*f.PieceBytes, uint64(last-k+1)*f.PieceBytes); err != nil {
					return nil, 0, err
				}
			}
			p, err := f.Parse(k, slices.Clone(data[uint64(k-first)*f.PieceBytes:][:f.PieceBytes]))
			if err != nil {
				return nil, 0, err
			}
			return p, int64(f.PieceBytes) + p.Bytes(), nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
