package atscale

import (
	"container/list"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// The model of a querier. The times are from the benchmark "rollups" and from
// docs/scaling.md, and the sizes are the defaults and the recommended ones.
const (
	coresEach    = 4
	readsAtOnce  = 16      // querier.concurrency
	partialsEach = 1 << 30 // querier.counts_cache_bytes, as recommended for this size

	// The rollups of a block take two requests in a row, and CPU time, unless they are cached.
	blockReads                 = 2
	uncachedBlock, cachedBlock = 2800 * time.Microsecond, 22 * time.Microsecond
	// A cached partial aggregate takes partialBytes, and pointBytes for each point. Adding a point takes addPoint.
	partialBytes, pointBytes = 200, 70
	addPoint                 = 50 * time.Nanosecond
	// liveSpan is the cost of counting a span while it is live, for each subject. Remote write and rules together
	// add 2.4 CPU-s for a million spans.
	liveSpan = 1200 * time.Nanosecond
	// splitSpan is the cost, for each span of a new block, of joining its split traces for the service graph. The
	// compactor stores the result for blocks that are older than correctedAfter.
	splitSpan, correctedAfter = 128 * time.Nanosecond, 9 * time.Hour
	// scannedSpan is the cost of a span for TraceQL and for exemplars.
	scannedSpan = 15 * time.Nanosecond

	services, operationsEach = 200, 3 // 24,000 series in remote write
)

// queriers stands for all queriers of a cluster, among which each query divides evenly. It finds the blocks of a
// query in the real manifest, and then sleeps for as long as the query would take.
type queriers struct {
	p     *process // nil: answers take no time
	count int
	cpu   chan struct{} // held while all cores work for one query
	// The work of all queries so far.
	cpuTime, reads atomic.Int64

	mu     sync.Mutex
	cached map[partial]*list.Element
	recent list.List // of cachedPartial, the most recently used first
	bytes  int
}

// partial identifies the partial aggregates of one kind for some blocks, or for a minute of live spans.
type partial struct {
	kind   string
	blocks ulid.ULID // the first of them
	minute rollups.Minute
}

type cachedPartial struct {
	partial
	bytes int
}

// restart empties the caches.
func (q *queriers) restart() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.cached, q.bytes = nil, 0
	q.recent.Init()
}

func (q *queriers) has(p partial) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.cached[p]
	if e != nil {
		q.recent.MoveToFront(e)
	}
	return e != nil
}

func (q *queriers) put(p partial, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.cached == nil {
		q.cached = map[partial]*list.Element{}
	}
	if q.cached[p] == nil {
		q.cached[p], q.bytes = q.recent.PushFront(cachedPartial{p, bytes}), q.bytes+bytes
	}
	for q.bytes > q.count*partialsEach {
		oldest := q.recent.Remove(q.recent.Back()).(cachedPartial)
		delete(q.cached, oldest.partial)
		q.bytes -= oldest.bytes
	}
}

// compute spends CPU time on all cores. It takes turns with other queries.
func (q *queriers) compute(ctx context.Context, cpu time.Duration) {
	const turn = 250 * time.Millisecond
	q.cpuTime.Add(int64(cpu))
	for left := cpu / time.Duration(q.count*coresEach); left > 0 && ctx.Err() == nil; left -= turn {
		select {
		case q.cpu <- struct{}{}:
			sleep(ctx, min(left, turn))
			<-q.cpu
		case <-ctx.Done():
		}
	}
}

// work is what a query does with its sources.
type work struct {
	from, to uint64
	kind     string // of its partial aggregates
	series   int
	step     time.Duration
	// counts is the kind of what the query derives from spans, and shares with other queries. live and stored are
	// its costs for each span, where stored applies to blocks that are younger than correctedAfter.
	counts       string
	live, stored time.Duration
}

// run takes the time of a query. Like a real querier, it starts nothing in the last eighth of its time.
func (q *queriers) run(ctx context.Context, j work) (c storage.Completeness, err error) {
	if q.p == nil {
		return c, nil
	}
	deadline, limited := ctx.Deadline()
	last := deadline.Add(-time.Until(deadline) / 8)
	nearlyOver := func() bool {
		if limited && time.Now().After(last) {
			c.Failed = []storage.FailedSource{{Name: "blocks", Reason: "the time of the query was nearly over"}}
		}
		return c.Failed != nil
	}
	s, err := q.p.blocks.View(ctx, big, 0)
	if err != nil {
		return c, err
	}
	sleep(ctx, 10*hop) // to ask the ingesters
	now := time.Now()
	for m := max(rollups.OfNanos(j.from), rollups.Of(now)-2); m <= min(rollups.OfNanos(j.to-1), rollups.Of(now)); m++ {
		if p := (partial{kind: j.counts, minute: m}); !q.has(p) && !nearlyOver() {
			q.put(p, partialBytes) // first, because queries at the same time share the work
			q.compute(ctx, time.Duration(60*q.p.w.spansPerSecond)*j.live)
		}
	}
	waiting, cpu := 0, time.Duration(0) // blocks whose requests, and CPU time, have not been waited for
	for _, blocks := range siblings(s, s.Overlapping(j.from, j.to-1)) {
		first, n := blocks[0], len(blocks)
		points := j.series * int(1+time.Duration(first.Normal.MaxStart-first.Normal.MinStart)/j.step)
		cpu += time.Duration(n) * (cachedBlock + time.Duration(points)*addPoint)
		p := partial{kind: j.kind, blocks: first.ID}
		if q.has(p) || nearlyOver() {
			continue
		}
		waiting, cpu = waiting+n, cpu+time.Duration(n)*uncachedBlock
		q.reads.Add(int64(n * blockReads))
		if shared := (partial{kind: j.counts, blocks: first.ID}); j.stored > 0 && now.Sub(time.Unix(0, first.Committed)) < correctedAfter && !q.has(shared) {
			cpu += time.Duration(uint64(n)*first.Rows()) * j.stored
			q.put(shared, n*partialBytes)
		}
		if atOnce := q.count * readsAtOnce; waiting >= atOnce {
			sleep(ctx, time.Duration(waiting/atOnce)*blockReads*latency)
			q.compute(ctx, cpu)
			waiting, cpu = waiting%atOnce, 0
		}
		if ctx.Err() == nil {
			q.put(p, n*(partialBytes+points*pointBytes))
		}
	}
	if waiting > 0 {
		sleep(ctx, blockReads*latency)
	}
	q.compute(ctx, cpu)
	return c, ctx.Err()
}

// siblings groups consecutive blocks that have the same time range, as the outputs of one merge do.
func siblings(s *manifest.State, indexes []int) (out [][]*manifest.Entry) {
	for _, i := range indexes {
		e := s.Blocks[i]
		if n := len(out) - 1; n >= 0 && out[n][0].Normal.MinStart == e.Normal.MinStart && out[n][0].Normal.MaxStart == e.Normal.MaxStart {
			out[n] = append(out[n], e)
		} else {
			out = append(out, []*manifest.Entry{e})
		}
	}
	return out
}

// QueryMetrics implements ruler.Querier. Its answers are empty.
func (q *queriers) QueryMetrics(ctx context.Context, _ tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	kind := fmt.Sprintf("%p", r.Query)
	c, err := q.run(ctx, work{from: r.Start, to: r.End, kind: kind, series: services, step: time.Duration(r.End - r.Start), counts: kind + " spans", live: scannedSpan, stored: scannedSpan})
	return &traceql.MetricsAnswer{Completeness: traceql.Completeness{Completeness: c}}, err
}

// Rollups implements rollups.Source.
func (q *queriers) Rollups(ctx context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a := &rollups.Answer{Rules: "rules", Series: seriesOf(r)}
	j := work{from: r.Within().Start, to: r.Within().End, kind: fmt.Sprint(r.Subject, r.View()), series: len(a.Series), step: time.Duration(r.Step) * time.Minute,
		counts: fmt.Sprint(r.Subject), live: liveSpan}
	if r.Step >= 60 { // a block lies within one step, and its partial aggregate then serves all steps
		whole := r.View()
		whole.Step, whole.Phase = 0, 0
		j.kind = fmt.Sprint(r.Subject, whole)
	}
	switch {
	case r.Exemplars > 0:
		a.Series, j.kind = nil, fmt.Sprint("exemplars of ", r.From)
		j.counts, j.series, j.live, j.stored = j.kind+" spans", 0, scannedSpan, scannedSpan
	case r.Subject == rollups.Edges:
		j.stored = splitSpan
	}
	var err error
	a.Completeness, err = q.run(ctx, j)
	return a, err
}

// callsEach is the number of calls of an operation or an edge in a minute. Only the cost of queries depends on the
// rate of spans.
const callsEach = 1000

// seriesOf returns steady traffic without errors. Remote write, which asks for all services, also sees late spans
// for all minutes, so that each of its recounts finds a change.
func seriesOf(r *rollups.Request) (out []rollups.Series) {
	now := rollups.Of(time.Now())
	var calls []float64 // by step
	for m := r.From; m < r.To; m++ {
		if (m-r.From)%rollups.Minute(r.Step) == 0 {
			calls = append(calls, 0)
		}
		if m < now {
			if calls[len(calls)-1] += callsEach; len(r.Services) == 0 {
				calls[len(calls)-1] += float64((now - m) / 60)
			}
		}
	}
	var keys []rollups.Key
	counts := map[rollups.Key]float64{}
	for n := range services {
		name, next := serviceName(n), serviceName((n+1)%services)
		if len(r.Services) > 0 && !slices.Contains(r.Services, name) {
			continue
		}
		for _, operation := range [operationsEach]string{"GET /", "POST /", "SELECT"} {
			key := rollups.Key{Service: name, Name: operation, Operation: operation, Kind: 2}.Only(r.By)
			if r.Subject == rollups.Edges {
				key = rollups.Key{Client: rollups.Node{Name: name}, Server: rollups.Node{Name: next}}.Only(r.By)
			}
			if counts[key]++; counts[key] == 1 {
				keys = append(keys, key)
			}
		}
	}
	for _, key := range keys {
		s := rollups.Series{Key: key}
		for n, c := range calls {
			p := rollups.Point{Minute: r.From + rollups.Minute(n)*rollups.Minute(r.Step), Calls: c * counts[key]}
			if r.Durations || r.Percentiles {
				p.Durations.Observe(int64(280 * time.Millisecond))
				p.Durations.Counts[0].Count = p.Calls
			}
			if c > 0 {
				s.Points = append(s.Points, p)
			}
		}
		out = append(out, s)
	}
	return out
}

var serviceNames = sync.OnceValue(func() (names []string) {
	for n := range services {
		names = append(names, fmt.Sprintf("service-%03d", n))
	}
	return names
})

func serviceName(n int) string { return serviceNames()[n] }
