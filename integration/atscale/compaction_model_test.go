package atscale

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
)

// The CPU time of a compactor's work on spans, in nanoseconds. BenchmarkCosts in the packages compactor and
// segments measures it.
const (
	mergeCPU   = 2900 // for each span
	thinCPU    = 1550 // for each span that is judged, with all rewrites
	compareCPU = 20   // for each span of two blocks that share traces
	sortCPU    = 170  // for each entry of the trace index that a task writes
	scanCPU    = 18   // for each entry that it looks through, or each trace ID that a thinning searches
)

const (
	// bucketTime is how many nanoseconds a merge waits for the bucket for each span (docs/performance.md). The same
	// is assumed of a thinning.
	bucketTime = 2600
	// A comparison of two blocks is assumed to take compareTrips round trips, and to read comparedBytes of each span.
	compareTrips, comparedBytes = 20, 6
	// bandwidth is the bytes per second at which a compactor is assumed to transfer all other data.
	bandwidth = 200e6
	// checkTime is the time to look for a thousand traces in the Bloom filters of a block, and to read its keys.
	checkTime = 6 * latency
	// The shares of the spans that the rules keep, and of those in traces that another block continues.
	errorShare, sampleShare, splitShare = 0.2, 0.04, 0.03
)

// The model of span links. All of it is assumed.
const (
	// linkShare of the traces have a link, to a span that started up to usualLinkLag earlier. One in slowLinksEvery of
	// the other blocks within an hour has the other end of a few links.
	linkShare, usualLinkLag, slowLinksEvery = 0.1, 10 * time.Second, 20
	// A thinning reads the nearby blocks twice: for the links into its blocks, and for the targets of its links.
	// Each time a span takes linkCPU, like that of a split trace in a query, linkedBytes, and a share of two
	// requests for each row group, of which linkRequests are sent at a time.
	linkPasses, linkCPU, linkedBytes = 2, float64(splitSpan), 10
	rowGroupSpans, linkRequests      = 50_000, 24
	// recountCPU is the time to count a link in memory, before and after the removal.
	recountCPU = 3000
)

// workModel implements compactor.Model for all compactors. It takes the time that the work
// would take, and describes the blocks that it would write.
type workModel struct {
	w *world
	// free makes the work on the blocks that precede it take no time, which is how their indexes come to exist.
	free  time.Time
	index atomic.Pointer[segments.Index] // a recent version

	deletedEvery int          // one in so many of the blocks that precede a deletion has one of its traces
	recounts     atomic.Int64 // calls of Rebase
	thinnings    atomic.Int64

	mu     sync.Mutex
	busy   map[string]time.Duration // by duty
	merged map[ulid.ULID]bool       // the inputs of merges and thinnings
	// spans counts the inputs of merges and thinnings, and repeated those of them that an earlier one had too.
	spans, repeated uint64
}

func (m *workModel) spend(ctx context.Context, duty string, nanoseconds float64) error {
	m.mu.Lock()
	m.busy[duty] += time.Duration(nanoseconds)
	m.mu.Unlock()
	sleep(ctx, time.Duration(nanoseconds))
	return ctx.Err()
}

func transferTime(bytes uint64) float64 { return float64(bytes) / bandwidth * float64(time.Second) }

// take counts the inputs of a merge or a thinning, and returns their spans.
func (m *workModel) take(inputs []*manifest.Entry) (spans uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range inputs {
		if spans += e.Rows(); m.merged[e.ID] {
			m.repeated += e.Rows()
		}
		m.merged[e.ID] = true
	}
	m.spans += spans
	return spans
}

// Merge implements compactor.Model.
func (m *workModel) Merge(ctx context.Context, inputs []*manifest.Entry, o block.MergeOptions) (*block.Merged, error) {
	out := new(block.Merged)
	add := func(rows uint64, from, to uint64, part, parts int) {
		b := m.w.meta(o.Level, rows, time.Unix(0, int64(from)), time.Unix(0, int64(to)), part, parts)
		if b.Thinning, b.Origin = o.Thinning, o.Origin; rows == 0 {
			b.Traces, b.Normal.Traces, b.Blooms, b.Objects = 0, 0, nil, []block.ObjectMeta{{Name: block.IndexObject, Size: 100 << 10}}
		}
		out.Blocks = append(out.Blocks, b)
	}
	if len(inputs) == 0 { // the rollups of removed spans
		sleep(ctx, 6*latency) // to write and verify them
		add(0, uint64(o.Origin.Stored), uint64(o.Origin.Stored), 0, 1)
		return out, nil
	}
	from, to := inputs[0].Normal.MinStart, uint64(0)
	for _, e := range inputs {
		from, to = min(from, e.Normal.MinStart), max(to, e.Normal.MaxStart)
	}
	duty := "merges"
	switch {
	case o.Origin != nil && o.Origin.Job != ulid.ULID{} && !inputs[0].RollupsOnly(): // Select has taken the time
		out.Spans = o.Thinning.Kept[0].Spans
	case len(inputs) == 1:
		duty = "deletion"
		fallthrough
	default:
		out.Spans = m.take(inputs)
		if err := m.spend(ctx, duty, float64(out.Spans)*(mergeCPU+bucketTime)); err != nil {
			return nil, err
		}
	}
	parts := max((out.Spans+o.MaxRows-1)/max(o.MaxRows, 1), 1)
	if out.Spans == 0 {
		parts = 1
	}
	for part := range parts {
		add(out.Spans/parts, from, to, int(part), int(parts))
	}
	if duty == "deletion" && parts == 1 {
		// A rewritten block keeps its part of the trace IDs.
		out.Blocks[0].Blooms = inputs[0].Meta(big).Blooms
	}
	return out, nil
}

// DeletedSpans implements compactor.Model.
func (m *workModel) DeletedSpans(ctx context.Context, e *manifest.Entry, t *manifest.Tombstone) (spans uint64, err error) {
	if e.Committed < t.ID.Timestamp().UnixNano() && (int(e.ID[12])<<8|int(e.ID[13]))%m.deletedEvery == 0 {
		spans = spansPerTrace
	}
	return spans, m.spend(ctx, "deletion", float64(checkTime))
}

// indexModel is the compactor.Model of one compactor.
type indexModel struct {
	*workModel
	p *process
}

// Index implements compactor.Model.
func (m indexModel) Index(ctx context.Context, t segments.Task) error {
	sorted := t.Sorted
	if t.Traces == 0 { // each split fragment is in a pair, which is sorted twice
		sorted += uint64(4 * splitShare * float64(t.Sorted))
	}
	const idBytes, entryBytes = 16, 8
	err := m.spend(ctx, "trace index", float64(sorted*sortCPU+t.Scanned*scanCPU)+transferTime(t.Traces*idBytes+(2*sorted+t.Scanned)*entryBytes))
	if err != nil {
		return err
	}
	return m.p.store.Put(ctx, t.Object, nil)
}

// Compare implements compactor.Model.
func (m *workModel) Compare(ctx context.Context, earlier, later *manifest.Entry) error {
	if max(earlier.Committed, later.Committed) < m.free.UnixNano() && earlier.Thinning == nil && later.Thinning == nil {
		return nil
	}
	spans := earlier.Rows() + later.Rows()
	return m.spend(ctx, "duplicate index", float64(spans*compareCPU)+transferTime(spans*comparedBytes)+float64(compareTrips*latency))
}

// judgeModel implements retention.Judge for one thinning, by the rules of TestCompaction.
type judgeModel struct {
	*workModel
	inputs []*manifest.Entry
	needs  []*manifest.Entry
}

func (m *judgeModel) Select(ctx context.Context, s *manifest.State, j retention.Job) (*retention.Selection, error) {
	m.inputs = j.Blocks
	m.thinnings.Add(1)
	spans, searched := m.take(j.Blocks), uint64(0)
	for _, e := range m.index.Load().Lacking(s.Blocks) {
		searched += e.Traces()
	}
	if err := m.spend(ctx, "thinning", float64(spans)*(thinCPU+bucketTime)+float64(searched*scanCPU)+transferTime(16*searched)); err != nil {
		return nil, err
	}
	out := &retention.Selection{Inputs: j.Blocks, Removed: rollups.NewBuilder(nil)}
	age := j.Now.Sub(retention.HourOf(j.Blocks[0]))
	keep := func(part float64, t block.Thinning) {
		t.Policy, t.At = j.Policy.Checksum(), j.Policy.LastEnded(age)
		t.Kept = []block.Kept{{Traces: 1, Spans: uint64(part*float64(spans)) + 1}}
		out.Outputs = append(out.Outputs, &retention.Output{Inputs: j.Blocks, Thinning: t})
	}
	rest := 1.0
	if j.Alone || j.Blocks[0].Thinning == nil {
		keep(splitShare, block.Thinning{Share: retention.All, Weight: 1, Waiting: true, Until: age + time.Hour})
		rest -= splitShare
	}
	keep(rest*errorShare, block.Thinning{Share: retention.All, Weight: 1, Until: j.Policy.Longest()})
	keep(rest*sampleShare, block.Thinning{Share: retention.All / 20, Weight: 20, Until: j.Policy.Longest()})
	return out, nil
}

// linked calls yield for the blocks within an hour of the inputs. near says that a block has the other ends of many
// links, and needed that it has some.
func (m *judgeModel) linked(s *manifest.State, yield func(e *manifest.Entry, near, needed bool)) {
	const reach, usual = uint64(rollups.LinkBefore), uint64(usualLinkLag)
	from, to := m.inputs[0].Normal.MinStart, uint64(0)
	for _, e := range m.inputs {
		from, to = min(from, e.Normal.MinStart), max(to, e.Normal.MaxStart)
	}
	for _, i := range s.Overlapping(from-reach, to+reach) {
		if e := s.Blocks[i]; e.Traces() > 0 {
			near := slices.ContainsFunc(m.inputs, func(o *manifest.Entry) bool {
				return e.Normal.MinStart <= o.Normal.MaxStart+usual && o.Normal.MinStart <= e.Normal.MaxStart+usual
			})
			yield(e, near, near || (int(e.ID[11])+int(m.inputs[0].ID[11]))%slowLinksEvery == 0)
		}
	}
}

// loss records which blocks of a manifest have the other ends of the links, and takes the time to count these.
func (m *judgeModel) loss(ctx context.Context, s *manifest.State, readTime float64) (loss retention.Loss, err error) {
	m.needs = nil
	m.linked(s, func(e *manifest.Entry, _, needed bool) {
		if needed {
			m.needs, loss.Needs = append(m.needs, e), append(loss.Needs, e.ID)
		}
	})
	for _, e := range m.inputs {
		readTime += 2 * linkShare * float64(e.Traces()) * recountCPU
	}
	return loss, m.spend(ctx, "span links of thinnings", readTime)
}

func traceIDsTime(e *manifest.Entry) float64 {
	return float64(e.Traces()*scanCPU) + transferTime(16*e.Traces())
}

// LostEdges takes the time for the span links. Select has taken the rest.
func (m *judgeModel) LostEdges(ctx context.Context, before, _ *manifest.State) (retention.Loss, error) {
	if !m.w.links {
		return retention.Loss{}, ctx.Err()
	}
	took := 0.0
	m.linked(before, func(e *manifest.Entry, near, _ bool) {
		if took += traceIDsTime(e); near { // only one of the passes reaches a block that is not near
			const wait = 2 * float64(latency) / rowGroupSpans / linkRequests
			took += linkPasses * (float64(e.Rows())*(linkCPU+wait) + transferTime(linkedBytes*e.Rows()))
		}
	})
	return m.loss(ctx, before, took)
}

func (m *judgeModel) Rebase(ctx context.Context, now *manifest.State) (retention.Loss, error) {
	m.recounts.Add(1)
	took := 4 * float64(latency)
	for _, e := range m.needs {
		if now.Block(e.ID) == nil {
			took += (1 + errorShare + sampleShare + splitShare) * traceIDsTime(e)
		}
	}
	return m.loss(ctx, now, took)
}

// listedBlocks is a store whose listing of all blocks also has the objects of the modelled ones.
type listedBlocks struct {
	backend.Store
	w *world
}

func (s listedBlocks) List(ctx context.Context, prefix string, yield func(backend.Object) error) error {
	if prefix != string(big)+"/blocks/" {
		return s.Store.List(ctx, prefix, yield)
	}
	blocks, listed := s.w.manifest().Blocks, 0
	defer func(began time.Time) { s.w.listings.add(time.Since(began)) }(time.Now())
	listUpTo := func(key string) error {
		for ; len(blocks) > 0; blocks = blocks[1:] {
			folder := backend.BlockPrefix(big, blocks[0].ID)
			if key != "" && folder > key {
				break
			}
			for _, name := range blocks[0].Objects() {
				if listed++; listed%pageSize == 0 && !sleep(ctx, latency) {
					return ctx.Err()
				}
				if err := yield(backend.Object{Key: folder + name, Modified: blocks[0].ID.Timestamp()}); err != nil {
					return err
				}
			}
		}
		return nil
	}
	err := s.Store.List(ctx, prefix, func(o backend.Object) error { return cmp.Or(listUpTo(o.Key), yield(o)) })
	return cmp.Or(err, listUpTo(""))
}
