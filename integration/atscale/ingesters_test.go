package atscale

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

// The model of an ingester, from docs/scaling.md and ingester/live.
const (
	liveBytesPerSpan = 200 << 20 / 1e6 // a head of 200 MiB has a million spans
	// buildTime is the time to build and upload a block, for each million spans.
	buildTime = 5 * time.Second
	// addWorkers is how many blocks an ingester uploads and adds at a time.
	addWorkers = 4
	// spansPerDistributor gives the recommended number of distributors. Each has a stream of portions to each
	// ingester, and the manifest records the coverage of each stream.
	spansPerDistributor = 1e6 / 6
	spansPerPortion     = 5
)

// cutInterval returns how often an ingester cuts a block with the default settings.
func cutInterval(spansPerSecond float64) time.Duration {
	c := ingester.DefaultConfig().Block
	return min(c.MaxAge, time.Duration(float64(c.MaxBytes)/liveBytesPerSpan/spansPerSecond*float64(time.Second)))
}

// ingestStats describes the blocks of all ingesters.
type ingestStats struct {
	commits durations    // from the end of a block's upload until its ingester knows that it is in the manifest
	spans   atomic.Int64 // in those blocks
	errors  atomic.Int64 // calls that failed and were repeated

	mu      sync.Mutex
	pending map[ulid.ULID]pendingBlock // built, but not known to be in the manifest
	added   []ulid.ULID
}

type pendingBlock struct {
	since time.Time
	of    *process
}

// backlog returns how many blocks of living ingesters wait to be added, and for how long the oldest has waited.
func (s *ingestStats) backlog() (blocks int, oldest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.pending {
		if b.of.ctx.Err() == nil {
			blocks, oldest = blocks+1, max(oldest, time.Since(b.since))
		}
	}
	return blocks, oldest
}

// startIngesters starts the ingesters in three zones. Each gets its share of the spans from the ring, and has a
// head that is partly full.
func (w *world) startIngesters() (all []*process) {
	w.ingest.pending = map[ulid.ULID]pendingBlock{}
	for n := range w.ingesters {
		all = append(all, w.newProcess(fmt.Sprintf("ingester-%03d", n), ring.Ingester, w.decoded))
	}
	w.updateRing()
	for _, p := range all {
		p.spawn(p.ingest)
	}
	return all
}

// spansPerSecond returns the rate of the spans that an ingester builds.
func (p *process) spansPerSecond() float64 {
	for _, m := range p.w.view.Load().Members() {
		if m.Name == p.Name {
			return m.Share * p.w.spansPerSecond
		}
	}
	return 0
}

func (p *process) ingest(ctx context.Context) {
	w := p.w
	p.blocks.Load(ctx)
	streams := make([]block.Coverage, int(math.Ceil(w.spansPerSecond/spansPerDistributor)))
	incarnation := uuid.New()
	for n := range streams {
		streams[n] = block.Coverage{Boot: uuid.UUID{1, byte(n >> 8), byte(n)}, Builder: p.Name, Incarnation: incarnation}
	}
	workers := make(chan struct{}, addWorkers)
	began := time.Now().Add(-time.Duration(w.random(int64(cutInterval(p.spansPerSecond())))))
	for seq := uint64(0); ; {
		rate := p.spansPerSecond()
		end := began.Add(cutInterval(rate))
		if !sleep(ctx, time.Until(end)) {
			return
		}
		rows := uint64(rate * end.Sub(began).Seconds())
		from, portions := began, max(rows/spansPerPortion/uint64(len(streams)), 1)
		var coverage []block.Coverage
		for _, c := range streams {
			c.Intervals = block.Intervals{{From: seq + 1, To: seq + portions}}
			coverage = append(coverage, c)
		}
		began, seq = end, seq+portions
		p.spawn(func(ctx context.Context) {
			m := w.meta(0, rows, from, end, 0, 1)
			m.Coverage = coverage
			if sleep(ctx, time.Duration(float64(buildTime)*float64(rows)/1e6)) {
				p.add(ctx, m, workers)
			}
		})
	}
}

// add adds a block to the manifest, with the calls and the retries of ingester/live.
func (p *process) add(ctx context.Context, m *block.Meta, workers chan struct{}) {
	stats, built := &p.w.ingest, time.Now()
	stats.mu.Lock()
	stats.pending[m.Block] = pendingBlock{built, p}
	stats.mu.Unlock()
	try := func() error {
		select {
		case workers <- struct{}{}:
			defer func() { <-workers }()
		case <-ctx.Done():
			return ctx.Err()
		}
		version, err := p.blocks.BeginBlock(ctx, big)
		if err == nil {
			err = p.store.Put(ctx, backend.BlockPrefix(big, m.Block)+block.MetaObject, nil)
		}
		if err == nil {
			_, err = p.blocks.Add(ctx, m, version)
		}
		return err
	}
	for pause := time.Second; try() != nil; pause = min(2*pause, time.Minute) {
		if !sleep(ctx, pause) {
			return
		}
		stats.errors.Add(1)
	}
	stats.commits.add(time.Since(built))
	stats.spans.Add(int64(m.Rows))
	stats.mu.Lock()
	defer stats.mu.Unlock()
	delete(stats.pending, m.Block)
	stats.added = append(stats.added, m.Block)
}
