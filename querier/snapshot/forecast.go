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
	estimated   int64 // bytes that the blocks of begun need
	// The pace is measured from the end of the first batch, because a store may be slow to begin.
	first time.Time
	timed float64 // spans since first
}

// NewForecast begins the forecast for some sources, newest first. It ends only a long query that scans them all. The
// others are cheap for most blocks, or answer with what they have read in time.
func (s *Snapshot) NewForecast(ctx context.Context, sources []int32, scans bool) *Forecast {
	f := &Forecast{s: s, mayEnd: scans && s.IsLong}
	f.deadline, _ = ctx.Deadline()
	for _, i := range sources {
		if s.InManifest(i) {
			f.blocks = append(f.blocks, s.Sources[i].Bounds)
			f.left += f.spansOf(i)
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

// Skip records that a source needs no scan.
func (f *Forecast) Skip(source int32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.left -= f.spansOf(source)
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
		f.left -= f.spansOf(source)
	}
}

// Advance records that a share of a source has been evaluated. It returns a *storage.RequestError if the query
// cannot finish.
func (f *Forecast) Advance(source int32, share float64) error {
	if !f.s.InManifest(source) {
		return nil
	}
	lacksBytes, lacksTime := f.advance(share * f.spansOf(source))
	switch {
	case lacksBytes:
		return f.s.overReadLimit(f.s.BytesRead())
	case lacksTime:
		const key = "frontend.query_timeout"
		f.s.Report.OverLimit(f.s.Tenant, reasons.QueryMetricsRange, key)
		return f.s.refusal("start", fmt.Sprintf("the time range has more spans than this query can read in time (%s)", key), f.fits())
	}
	return nil
}

func (f *Forecast) advance(spans float64) (lacksBytes, lacksTime bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.left -= spans
	if f.first.IsZero() {
		f.first = time.Now()
	} else {
		f.timed += spans
	}
	if !f.mayEnd {
		return false, false
	}
	// What was read includes what is requested ahead, and the estimates include what is cached.
	limit, _ := f.s.readLimit()
	most, spent := float64(limit), float64(min(f.s.BytesRead(), f.estimated))
	lacksBytes = spent >= most/probeShare && spent/f.begun*f.left > most*bytesTolerance
	if took := time.Since(f.first); !f.deadline.IsZero() && f.timed > 0 && took >= f.deadline.Sub(f.s.began)/probeShare {
		lacksTime = float64(took)/f.timed*f.left > float64(time.Until(f.deadline))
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
		spans = min(spans, offeredTime*float64(f.deadline.Sub(f.s.began))/float64(max(time.Since(f.first), 1))*f.timed)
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
