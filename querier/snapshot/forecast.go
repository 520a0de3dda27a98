package snapshot

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

const (
	// A forecast refuses no query before it has used one in probeShare of its bytes or of its time.
	probeShare = 8
	// bytesTolerance is by how many times a forecast must exceed the limit on bytes. Blocks differ in what a query reads
	// of them, and the limit itself still ends a query that is let through.
	bytesTolerance = 2
	// An offered range is meant to take these shares of the bytes and of the time.
	offeredBytes, offeredTime = 0.75, 0.5
)

// Forecast projects the cost of a query from the blocks that it has scanned to the others, whose spans the manifest
// counts. It ends a long scan that cannot finish, and finds the range to offer instead. It is safe for concurrent use.
type Forecast struct {
	s        *Snapshot
	blocks   []storage.Bounds // newest first
	mayEnd   bool
	deadline time.Time // zero if there is none

	mu sync.Mutex
	// left counts the spans that are still to be evaluated, and begun those of the blocks whose scan has begun.
	left, begun float64
	leftOf      map[int32]float64 // left by source
	estimated   int64             // bytes that the blocks of begun need
	// The pace is measured between the ends of batches. It leaves out the wait for the first, because a store may be slow
	// to begin, each wait in which a source has failed, and the longest of the others, which may be one slow source.
	last          time.Time // zero if the next wait is left out
	took, longest time.Duration
	timed         float64 // spans that were evaluated in took
	hasGaps       bool    // a source has failed
}

// NewForecast begins the forecast for some sources, newest first. It ends only a long query that scans them all. The
// others are cheap for most blocks, or answer with what they have read in time.
func (s *Snapshot) NewForecast(ctx context.Context, sources []int32, scans bool) *Forecast {
	f := &Forecast{s: s, mayEnd: scans && s.IsLong, leftOf: map[int32]float64{}, hasGaps: len(s.Completeness.Failed) > 0}
	f.deadline, _ = ctx.Deadline()
	for _, i := range sources {
		if s.InManifest(i) && !s.Sources[i].Failed {
			f.blocks = append(f.blocks, s.Sources[i].Bounds)
			f.setLeft(i, f.spansOf(i))
		}
	}
	s.forecast = f
	return f
}

// spansOf is 0 for live spans, which every range has, and which cost differently.
func (f *Forecast) spansOf(source int32) float64 {
	if !f.s.InManifest(source) {
		return 0
	}
	return float64(f.s.Sources[source].Bounds.Spans)
}

// MayEnd reports whether the forecast may refuse the query.
func (f *Forecast) MayEnd() bool { return f.mayEnd }

func (f *Forecast) setLeft(source int32, spans float64) {
	f.left += spans - f.leftOf[source]
	f.leftOf[source] = spans
}

// Skip records that a source needs no scan. Begin corrects a wrong guess.
func (f *Forecast) Skip(source int32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.setLeft(source, 0)
}

// fail records that a source has failed, for which the query may have waited long.
func (f *Forecast) fail(source int32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.setLeft(source, 0)
	f.last, f.hasGaps = time.Time{}, true
}

// Count records that a source has been read without a scan.
func (f *Forecast) Count(source int32) { f.Begin(source, nil, nil) }

// Begin records that the scan of a source begins. bytes estimates what it reads of one of its batches. That can
// take as long as evaluating the batch, so only a long query is estimated.
func (f *Forecast) Begin(source int32, batches []storage.Batch, bytes func(storage.Batch) int64) {
	var sum int64
	for n := 0; n < len(batches) && f.s.IsLong && f.s.InManifest(source); n++ {
		sum += bytes(batches[n])
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.begun, f.estimated = f.begun+f.spansOf(source), f.estimated+sum
	if len(batches) == 0 {
		f.setLeft(source, 0)
	} else {
		f.setLeft(source, f.spansOf(source))
	}
}

// Advance records that a share of a source has been evaluated. It returns a *storage.RequestError if the query
// cannot finish.
func (f *Forecast) Advance(source int32, share float64) error {
	if !f.s.InManifest(source) {
		return nil
	}
	lacksBytes, lacksTime := f.advance(source, share*f.spansOf(source))
	switch {
	case lacksBytes:
		return f.s.overReadLimit(f.s.BytesRead())
	case lacksTime:
		const key = "frontend.query_timeout"
		f.s.reportOnce(reasons.QueryMetricsRange, key)
		return f.s.refusal("start", fmt.Sprintf("the time range has more spans than this query can read in time (%s)", key), f.fits())
	}
	return nil
}

func (f *Forecast) advance(source int32, spans float64) (lacksBytes, lacksTime bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.setLeft(source, max(0, f.leftOf[source]-spans))
	now := time.Now()
	if !f.last.IsZero() {
		wait := now.Sub(f.last)
		f.took, f.longest, f.timed = f.took+wait, max(f.longest, wait), f.timed+spans
	}
	f.last = now
	if !f.mayEnd {
		return false, false
	}
	// What was read includes what is requested ahead, and the estimates include what is cached.
	limit, _ := f.s.readLimit()
	most, spent := float64(limit), float64(min(f.s.BytesRead(), f.estimated))
	lacksBytes = spent >= most/probeShare && spent/f.begun*f.left > most*bytesTolerance
	whole, took := f.deadline.Sub(f.s.began), f.took-f.longest
	if !f.deadline.IsZero() && f.timed > 0 && took >= whole/probeShare {
		available := f.deadline.Sub(now)
		if f.hasGaps { // the time that they have cost is not the fault of the range
			available = whole - took
		}
		lacksTime = float64(took)/f.timed*f.left > float64(available)
	}
	return lacksBytes, lacksTime
}

// fits returns the length of the newest part of the range that the query could read with empty caches. It is 0 if that
// is unknown.
func (f *Forecast) fits() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	spans := math.Inf(1)
	if spent := max(f.s.BytesRead(), f.estimated); spent > 0 {
		limit, _ := f.s.readLimit()
		paidFor := f.timed
		if f.s.IsLong { // the estimates cover the scans that have not ended
			paidFor = f.begun
		}
		spans = offeredBytes * float64(limit) / float64(spent) * paidFor
	}
	if !f.deadline.IsZero() && f.timed > 0 {
		spans = min(spans, offeredTime*float64(f.deadline.Sub(f.s.began))/float64(max(f.took, 1))*f.timed)
	}
	var unread uint64 // the last start in a block that does not fit
	for _, b := range f.blocks {
		if spans -= float64(b.Spans); spans < 0 {
			unread = max(unread, b.MaxStart)
		}
	}
	if unread == 0 {
		return 0
	}
	return f.s.rangeAfter(unread)
}
