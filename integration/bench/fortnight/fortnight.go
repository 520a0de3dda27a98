// Package fortnight generates 14 days of lean spans from 2,000 services, with retries, paused traces and
// sampling. It writes them straight into the blocks that the compactor would leave, which takes a fraction
// of the CPU time of sending and merging them, and counts what it has written.
//
// A block holds the spans that arrive in one period. Blocks are written oldest first, so an interrupted run
// leaves what a server would have had at an earlier time, and the next run continues it.
package fortnight

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Length is the time that the spans cover.
const Length = 14 * 24 * time.Hour

const (
	// bytesPerSpan is roughly what a span takes in a block.
	bytesPerSpan = 24
	// smallBlock is the size below which the compactor merges the blocks of a day, by default.
	smallBlock = 128 << 20
	// requestSpans is how many spans are decoded at a time.
	requestSpans = 50_000
)

// Plan determines every span.
type Plan struct {
	Seed   uint64
	Spans  int64 // about as many are generated, and never fewer
	From   time.Time
	Period time.Duration // covered by one block
}

// NewPlan returns a plan whose last period ends at or before now.
func NewPlan(seed uint64, spans int64, now time.Time) Plan {
	p := Plan{Seed: seed, Spans: spans}
	for _, hours := range []int64{1, 2, 3, 4, 6, 8, 12, 24} {
		if p.Period = time.Duration(hours) * time.Hour; spans*bytesPerSpan*hours/int64(Length.Hours()) >= smallBlock {
			break
		}
	}
	p.From = now.UTC().Truncate(p.Period).Add(-Length)
	return p
}

// Periods returns the number of blocks.
func (p Plan) Periods() int { return int(Length / p.Period) }

func (p Plan) startOf(period int) time.Time { return p.From.Add(time.Duration(period) * p.Period) }

const planFile = "plan.json"

// KeepPlan returns the plan that is stored in dir. If there is none, it stores p.
func KeepPlan(dir string, p Plan) (Plan, error) {
	b, err := os.ReadFile(filepath.Join(dir, planFile))
	if err == nil {
		return p, json.Unmarshal(b, &p)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return p, err
	}
	if b, err = json.Marshal(p); err != nil {
		return p, err
	}
	return p, replaceFile(filepath.Join(dir, planFile), b)
}

func replaceFile(name string, b []byte) error {
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name+".new", b, 0o644)); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}

func truthFile(dir string, period int) string {
	return filepath.Join(dir, fmt.Sprintf("truth-%03d.gob", period))
}

type generator struct {
	Plan
	fleet    *fleet
	traces   int   // that begin in each period
	incident int64 // when the service Failing begins to fail
}

func newGenerator(p Plan) *generator {
	g := &generator{Plan: p, fleet: newFleet(p.Seed), incident: p.From.Add(Length - Incident).UnixNano()}
	// The margin makes up for chance, and for the spans that arrive after the end.
	g.traces = int(1.001*float64(p.Spans)/g.fleet.meanSpans/float64(p.Periods())) + 1
	return g
}

// Write adds the missing blocks of the first periods of a plan to the store, and stores their truth
// in dir. It calls written after each block, and returns the number of periods that the store has.
func Write(ctx context.Context, p Plan, periods int, store backend.Store, dir string, written func(period int, m *block.Meta)) (int, error) {
	manifests, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		return 0, err
	}
	g, q, blocks := newGenerator(p), newRequest(), blocklist.New(store, manifests, blocklist.Options{})
	for {
		s, err := manifests.Commit(ctx, tenant.Single)
		if err != nil {
			return 0, err
		}
		period := p.Stored(s)
		if period >= periods {
			return period, nil
		}
		set, truth, err := g.arrivals(period, q)
		if err != nil {
			return 0, err
		}
		o := block.WriteOptions{Tenant: tenant.Single, Level: 3, Origin: &block.Origin{Stored: p.startOf(period+1).UnixNano() - 1}}
		if p.Period == time.Hour {
			o.Level = 2
		}
		m, err := blocks.Build(ctx, store, set, o)
		if err != nil {
			return 0, err
		}
		var b bytes.Buffer
		if err := errors.Join(gob.NewEncoder(&b).Encode(truth), replaceFile(truthFile(dir, period), b.Bytes())); err != nil {
			return 0, err
		}
		if _, err := blocks.Add(ctx, m, s.Version); err != nil {
			return 0, err
		}
		written(period, m)
	}
}

// Stored returns the number of periods that a manifest has.
func (p Plan) Stored(s *manifest.State) (periods int) {
	for _, e := range s.Blocks {
		periods = max(periods, int(time.Unix(0, e.Committed).Sub(p.From)/p.Period)+1)
	}
	return min(periods, p.Periods())
}

// arrivals returns the spans that arrive in a period.
func (g *generator) arrivals(period int, q *request) (*columns.Set, *Truth, error) {
	from, to := g.startOf(period).UnixNano(), g.startOf(period+1).UnixNano()
	set, truth := columns.New("fortnight", columns.DefaultOptions()), newTruth()
	var failed error
	flush := func() {
		want := q.spans
		if r, err := set.Append(q.take(), uint64(to)); err != nil || r.Spans != want {
			failed = errors.Join(fmt.Errorf("%d of %d spans were decoded; rejected: %v", r.Spans, want, r.Rejected), err)
		}
	}
	var t trace
	add := func(began, number int) {
		g.makeTrace(&t, began, number)
		truth.count(&t, g.From.UnixNano(), from, to)
		for i := range t.spans {
			at := t.spans[i].arrives
			if from <= at && at < to {
				q.add(&t, i)
			}
			if at += t.retriedAfter; t.retriedAfter > 0 && i >= t.retriedFrom && from <= at && at < to {
				q.add(&t, i)
			}
		}
		if q.spans >= requestSpans {
			flush()
		}
	}
	for began := max(0, period-int(maxPause/g.Period)-2); began < period; began++ {
		for number := 0; number < g.traces; number += pausedEvery {
			add(began, number)
		}
	}
	for number := range g.traces {
		if period > 0 && !paused(number) {
			if start, _ := g.begin(period-1, number); start > from-int64(time.Minute) || retried(number) {
				add(period-1, number)
			}
		}
		add(period, number)
	}
	flush()
	set.Seal()
	return set, truth, failed
}

// readTruth adds up the truth of the first periods.
func readTruth(dir string, periods int) (*Truth, error) {
	sum := newTruth()
	for period := range periods {
		b, err := os.ReadFile(truthFile(dir, period))
		if err != nil {
			return nil, err
		}
		var t Truth
		if err := gob.NewDecoder(bytes.NewReader(b)).Decode(&t); err != nil {
			return nil, fmt.Errorf("%s: %w", truthFile(dir, period), err)
		}
		sum.add(&t)
	}
	return sum, nil
}
