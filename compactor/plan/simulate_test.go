package plan

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// bytesPerSpan is about what blocks take (docs/performance.md).
const bytesPerSpan = 45

// world simulates a tenant's manifest over time, and records what happens to it.
type world struct {
	limits            Limits
	state             manifest.State
	made              uint64 // IDs
	adds, merges      int
	arrived, rewrites uint64 // spans
	mostBlocks        int
	mostDebt          uint64 // bytes
}

func newWorld(retention time.Duration) *world {
	return &world{limits: Limits{Now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), Retention: retention, BlockBytes: 512 << 20}}
}

func (w *world) id() (id ulid.ULID) {
	w.made++
	binary.BigEndian.PutUint64(id[8:], w.made)
	return id
}

func entry(id ulid.ULID, at time.Time, level int, spans uint64) *manifest.Entry {
	return &manifest.Entry{ID: id, Committed: at.UnixNano(), Level: uint8(level), DataBytes: spans * bytesPerSpan, Normal: manifest.Part{Rows: spans, Traces: spans/20 + 1}}
}

func (w *world) add(spans uint64) {
	w.state.Blocks = append(w.state.Blocks, entry(w.id(), w.limits.Now, 0, spans))
	w.arrived += spans
	w.adds++
}

func (w *world) merge(j *Job) {
	w.state.Blocks = slices.DeleteFunc(w.state.Blocks, func(e *manifest.Entry) bool { return slices.Contains(j.Inputs, e) })
	at := time.Unix(0, j.Inputs[len(j.Inputs)-1].Committed)
	for left := j.Spans; left > 0; {
		n := min(left, j.MaxSpans)
		w.state.Blocks = append(w.state.Blocks, entry(w.id(), at, j.Level, n))
		left -= n
	}
	w.rewrites += j.Spans
	w.merges++
}

// run simulates some days. A block of the given number of spans arrives at the interval every, and merges
// read spansPerSecond.
func (w *world) run(days int, every time.Duration, spans, spansPerSecond uint64) {
	next, end, busy := w.limits.Now, w.limits.Now.AddDate(0, 0, days), w.limits.Now
	for ; w.limits.Now.Before(end); w.limits.Now = w.limits.Now.Add(time.Minute) {
		for ; !next.After(w.limits.Now); next = next.Add(every) {
			w.add(spans)
		}
		jobs, debt := Merges(&w.state, w.limits), uint64(0)
		for i := range jobs {
			debt += jobs[i].Bytes
		}
		w.mostDebt = max(w.mostDebt, debt)
		w.mostBlocks = max(w.mostBlocks, len(w.state.Blocks))
		for len(jobs) > 0 && !busy.After(w.limits.Now) {
			busy = w.limits.Now.Add(time.Duration(jobs[0].Spans * uint64(time.Second) / spansPerSecond))
			w.merge(&jobs[0])
			jobs = Merges(&w.state, w.limits)
		}
		if cut := w.limits.Now.Add(-w.limits.Retention).UnixNano(); len(w.state.Blocks) > 0 && w.state.Blocks[0].Committed < cut {
			w.state.Blocks = slices.DeleteFunc(w.state.Blocks, func(e *manifest.Entry) bool { return e.Committed < cut })
		}
	}
}

// TestDaysOfTraffic prints the result of steady traffic, and checks the guarantees in Plan's comment.
func TestDaysOfTraffic(t *testing.T) {
	days := effort.Rounds(t, 3, 3, 14)
	for _, tr := range []struct {
		name     string
		every    time.Duration
		spans    uint64
		rewrites float64 // at most
		blocks   int     // at most at any time, if all are kept for 14 days
	}{
		{"100,000 spans/s", 10 * time.Second, 1_000_000, 2, 10_600},
		{"20,000 spans/s", 50 * time.Second, 1_000_000, 2, 2200},
		{"1,000 spans/s", 5 * time.Minute, 300_000, 2, 370},
		{"10 spans/s", 5 * time.Minute, 3000, 2, 60},
		{"50 spans every 40 s", 40 * time.Second, 50, 3, 70},
		{"1,000 spans every 3 h", 3 * time.Hour, 1000, 2, 30},
	} {
		w := newWorld(14 * 24 * time.Hour)
		w.run(days, tr.every, tr.spans, 500_000)
		levels := [5]int{}
		for _, e := range w.state.Blocks {
			levels[e.Level]++
		}
		rewrites := float64(w.rewrites) / float64(w.arrived)
		t.Logf("%-22s %6d blocks came, %5d merges, %.2f rewrites a span; %5d blocks left %v, at most %5d; at most %.0f MB behind",
			tr.name, w.adds, w.merges, rewrites, len(w.state.Blocks), levels, w.mostBlocks, float64(w.mostDebt)/1e6)
		if rewrites > tr.rewrites || rewrites < 0.6 || w.mostBlocks > tr.blocks {
			t.Errorf("%s: %.2f rewrites, %d blocks", tr.name, rewrites, w.mostBlocks)
		}
	}
}
