package snapshot

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/rollups"
)

// Needs is what a query expects to read of a block. A wrong guess costs only requests.
type Needs struct {
	// Sections are those of the index. Zero means none.
	Sections block.SectionSet
	// Filter, if not nil, may rule the block out.
	Filter *ValueFilter
	// Columns, if not nil, returns the fields that are read of a batch. It must be safe for concurrent use.
	Columns func(ctx context.Context, b storage.Batch) []storage.Field
	// Batches is of how many batches at most the columns are requested. Zero means aheadBatches.
	Batches int
	// Summary, if not nil, reads an object that is stored beside the block into the cache.
	Summary func(ctx context.Context)
}

// RollupNeeds returns what a view of a block's rollups needs.
func RollupNeeds(subject rollups.Subject, v rollups.View) Needs {
	return Needs{Sections: block.RollupSections(subject, v)}
}

// AddScan adds what opening the block needs.
func (n *Needs) AddScan() { n.Sections |= block.SearchSections }

// AddTraces is AddScan for a query that also tells the traces of spans.
func (n *Needs) AddTraces() { n.Sections |= block.ScanSections }

const (
	// aheadPerRead is how many blocks a query looks ahead for each that it may read at a time.
	aheadPerRead = 8
	// aheadSpans is how many spans count as a further block if the index is decoded, which takes memory.
	aheadSpans = 256 << 10
	// aheadBatches keep a query busy with a block until the block's own Prefetch delivers.
	aheadBatches = 4
	// guessedTraces is the size of the largest block whose sections are requested before its value filter has answered.
	guessedTraces = 16 << 10
	// freshIndexBytes is up to how many bytes the indexes of fresh blocks are read whole.
	freshIndexBytes = 2 * block.WholeIndexBytes
	// A stored summary is estimated at summarySpanBytes for each span of its block, and at least leastSummaryBytes.
	summarySpanBytes, leastSummaryBytes = 1, 64 << 10
)

// Lookahead requests what a query will need of later blocks from object storage, while the query reads earlier ones. Each
// block proceeds by itself from the header of its index to the sections and the first columns. The round trips in
// sequence then do not depend on how many blocks fit into memory. It changes neither what the query evaluates nor in
// which order. The goroutine that owns the Snapshot must call its methods, except Pass.
type Lookahead struct {
	s   *Snapshot
	ctx context.Context
	end func() // nil until something was requested

	isOff     bool
	hasRemote bool
	isCold    bool           // the query has sent requests, so it may lack columns of a block whose index it has
	idle      map[int32]bool // sources of which nothing had to be requested

	freshBytes uint64 // see freshIndexBytes

	mu     sync.Mutex
	blocks map[int32]*aheadBlock
	weight int // of the blocks that were not passed yet
}

type aheadBlock struct {
	Needs
	part   *block.Part
	weight int
	passed atomic.Bool
	// filterFirst means that the sections are requested only if the value filter does not rule the block out.
	filterFirst bool
	isFresh     bool
}

// NewLookahead returns a Lookahead, which the caller must stop. It does nothing for a query that is explained, because
// each read must then belong to a step.
func (s *Snapshot) NewLookahead(ctx context.Context) *Lookahead {
	return &Lookahead{s: s, ctx: ctx, isOff: s.Explain}
}

// Stop cancels the requests in flight, and releases what was not used.
func (l *Lookahead) Stop() {
	if l.end == nil {
		return
	}
	l.end()
	for _, b := range l.blocks {
		b.part.Block().DropPrefetched()
		if b.Columns != nil {
			l.s.held.done(l.ctx, b.part)
		}
	}
}

// Pass releases what was requested of some sources that the query has read or skipped. It is safe for concurrent use.
func (l *Lookahead) Pass(sources []int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, i := range sources {
		if b := l.blocks[i]; b != nil && !b.passed.Swap(true) {
			l.weight -= b.weight
			b.part.Block().DropPrefetched()
		}
	}
}

// window returns how many of some sources the query looks ahead at. That includes two rounds of small blocks.
func (l *Lookahead) window(sources []int32) int {
	return max(aheadPerRead*l.s.Concurrency, 2*l.s.RoundOf(l.ctx, sources))
}

// remote returns a source if it is a block in object storage, and otherwise nil.
func (l *Lookahead) remote(i int32) *block.Part {
	src := &l.s.Sources[i]
	if l.isOff || src.Entry == nil || src.Failed || l.s.Attach(i) != nil {
		return nil
	}
	part, ok := src.Handle.(*block.Part)
	// Without a cache, the query would not find what was decoded for it.
	if !ok || part.Block().Local() || part.Block().Cache == nil {
		l.isOff = !l.hasRemote // the first block tells for the store
		return nil
	}
	l.hasRemote = true
	return part
}

func (l *Lookahead) run(do func(context.Context)) {
	if l.end == nil { // with a budget of its own, so that later blocks do not starve those that are being read
		l.ctx, l.end = block.WithReadahead(l.ctx, prefetchBytes)
	}
	block.Ahead(l.ctx, do)
}

// RequestHeaders requests the headers and summaries of the first sources, if even the last of them is unknown to this
// process. A query calls it before it reads what decides whether it needs them.
func (l *Lookahead) RequestHeaders(sources []int32, needs func(source int32) Needs) {
	if sources = sources[:min(len(sources), l.window(sources))]; len(sources) == 0 {
		return
	}
	last := sources[len(sources)-1]
	if part := l.remote(last); part == nil || !part.Block().LacksHeader() || !l.s.isFarFromReadLimit() {
		return
	}
	if n := needs(last); n.Sections == 0 && n.Summary == nil {
		return
	}
	var list []*aheadBlock
	for _, i := range sources {
		if part := l.remote(i); part != nil && part.Block().LacksHeader() {
			n := needs(i)
			if l.requestSummary(part, n); n.Sections != 0 {
				list = append(list, &aheadBlock{Needs: n, part: part, isFresh: l.isFresh(i)})
			}
		}
	}
	l.planHeaders(list)
	for _, b := range list {
		l.run(func(ctx context.Context) { _, _ = b.part.Block().Header(ctx) }) // the query meets an error itself
	}
}

// requestSummary reserves memory until the summary is in the cache. Its size is known only when it has arrived.
func (l *Lookahead) requestSummary(of *block.Part, n Needs) {
	held := memory.Of(l.ctx).Query()
	if n.Summary == nil || !held.Plentiful() {
		return
	}
	bytes := int64(min(max(of.Block().Meta().Rows*summarySpanBytes, leastSummaryBytes), corrections.MaxBytes))
	if held.Spare(bytes) {
		l.run(func(ctx context.Context) {
			defer held.Release(bytes)
			n.Summary(ctx)
		})
	}
}

func (l *Lookahead) planHeaders(list []*aheadBlock) {
	var bytes uint64
	for _, b := range list {
		bytes += b.part.Block().IndexBytes()
	}
	for _, b := range list {
		size := b.part.Block().IndexBytes()
		if b.isFresh && b.Sections != 0 && b.Filter == nil && l.freshBytes+size <= freshIndexBytes {
			l.freshBytes += size
			b.part.Block().PlanHeader(block.ScanSections, true)
		}
		b.part.Block().PlanHeader(b.Sections, bytes <= block.WholeIndexBytes && !b.filterFirst)
	}
}

// isFresh reports whether a block is too new for edge deltas, and perhaps for the other objects that save queries from
// comparing blocks. The queries of one page then come back for one section of its index after the other.
func (l *Lookahead) isFresh(i int32) bool {
	age := l.s.began.Sub(time.Unix(0, int64(l.s.Sources[i].Bounds.MinStart)))
	return l.s.SavesRoundTrips() && l.s.StaysOnDisk(i) && age >= 0 && age < corrections.MinAge
}

// Request starts on as many of some sources as there is room for, in their order. It returns the index of the first that
// it has started on, or else their number. Call it again after Pass.
func (l *Lookahead) Request(sources []int32, needs func(source int32) Needs) (first int) {
	first = len(sources)
	if l.isOff || !l.s.isFarFromReadLimit() {
		return first
	}
	if !l.isCold && l.s.usage.Requests() > 0 {
		l.isCold, l.idle = true, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []*aheadBlock
	window := l.window(sources)
	for k, i := range sources[:min(len(sources), window)] {
		if l.weight >= window || l.isOff {
			break
		}
		if l.blocks[i] != nil || l.idle[i] {
			continue
		}
		if l.idle == nil {
			l.idle = map[int32]bool{}
		}
		b := l.plan(i, needs)
		if b == nil {
			l.idle[i] = true
			continue
		}
		if l.blocks == nil {
			l.blocks = map[int32]*aheadBlock{}
		}
		l.blocks[i], l.weight = b, l.weight+b.weight
		list, first = append(list, b), min(first, k)
	}
	l.planHeaders(list)
	for _, b := range list {
		if l.requestSummary(b.part, b.Needs); b.Sections != 0 || b.Columns != nil {
			l.run(func(ctx context.Context) { _ = l.request(ctx, b) }) // the query meets an error itself
		}
	}
	return first
}

// plan decides what to request of a source. It returns nil if that is nothing.
func (l *Lookahead) plan(i int32, needs func(source int32) Needs) *aheadBlock {
	s, part := l.s, l.remote(i)
	if part == nil {
		return nil
	}
	src := &s.Sources[i]
	b := &aheadBlock{Needs: needs(i), part: part, weight: 1, isFresh: l.isFresh(i)}
	b.Sections = part.Block().MissingSections(b.Sections)
	// Which values a block has decides what is requested of it, and shows in the statistics.
	if s.hidesValuesOf(src.Entry.ID) {
		b.Filter, b.Columns = nil, nil
	}
	if !s.Shard.All() || !s.RowGroupsOf(i).All() || b.Sections == 0 && !l.isCold {
		b.Columns = nil
	}
	if b.Sections == 0 && b.Columns == nil && b.Summary == nil {
		return nil
	}
	if b.Columns != nil {
		b.weight += src.Bounds.Spans / aheadSpans
	}
	b.filterFirst = b.Filter != nil && (len(b.Filter.skipped) > 0 || src.Bounds.Traces > guessedTraces)
	part.Block().PlanSections(b.Sections)
	return b
}

// request takes one block through its round trips.
func (l *Lookahead) request(ctx context.Context, b *aheadBlock) error {
	ctx, done := memory.Step(ctx)
	defer done()
	wanted := func() bool { return !b.passed.Load() }
	if !b.filterFirst {
		if err := b.part.Block().PrefetchPlanned(ctx, wanted); err != nil {
			return err
		}
	}
	if b.Filter != nil {
		if groups, err := b.part.Block().GroupsWith(ctx, b.Filter.wanted); err != nil || groups.None() {
			return err
		}
		if err := b.part.Block().PrefetchPlanned(ctx, wanted); err != nil {
			return err
		}
	}
	held := memory.Of(ctx)
	if b.Columns == nil || !wanted() || !held.Plentiful() || !held.Spare(int64(b.weight)*aheadSpans*indexSpanBytes) {
		return nil
	}
	batches, err := b.part.Batches(ctx)
	left := b.Batches
	if left == 0 {
		left = aheadBatches
	}
	for n := 0; n < len(batches) && left > 0 && wanted() && ctx.Err() == nil; n++ {
		if fields := b.Columns(ctx, batches[n]); len(fields) > 0 {
			batches[n].(storage.Prefetcher).Prefetch(ctx, fields, true, wanted)
			left--
		}
	}
	return err
}

// ReadAhead is Read with a Lookahead.
func (s *Snapshot) ReadAhead(ctx context.Context, sources []int32, needs func(source int32) Needs, job Job) error {
	atOnce := s.AtOnce(ctx, sources)
	if len(sources) <= atOnce {
		return s.ReadN(ctx, sources, atOnce, job)
	}
	l := s.NewLookahead(ctx)
	defer l.Stop()
	for from := 0; from < len(sources); {
		to := len(sources)
		if l.Request(sources[from:], needs); l.end != nil {
			to = min(to, from+max(atOnce, l.window(sources[from:])/4))
		}
		err := s.ReadN(ctx, sources[from:to], atOnce, func(ctx context.Context, k int, src storage.Source) error {
			defer l.Pass(sources[from+k:][:1])
			return job(ctx, from+k, src)
		})
		if err != nil {
			return err
		}
		from = to
	}
	return nil
}
