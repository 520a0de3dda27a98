package main

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/clewtrace/clew/integration/bench/harness"
)

// newManyBlocks puts a thousand small blocks into the bucket, each with 5 minutes of
// traffic.
func (l *lab) newManyBlocks() (*remote, error) {
	size := int(l.Spans * 8 / 1000)
	s, err := l.cut(blockPlan{name: "long-list", spans: 1000 * int64(size), perSecond: float64(size) / 300, least: size, most: size})
	if err != nil {
		return nil, err
	}
	return l.newRemote(s)
}

// knownWhen looks up existing traces with a time range hint, and unknownWhen does the same for missing
// traces.
func (b *dataset) knownWhen() query   { return b.within(b.knownTempo()) }
func (b *dataset) unknownWhen() query { return b.within(b.unknownTempo()) }

// within adds the time range of a known trace to a lookup.
func (b *dataset) within(q query) query {
	path := q.path
	q.path = func(n int) string {
		t, v := b.known(n), url.Values{}
		v.Set("start", strconv.FormatUint(t.Start/1e9, 10))
		v.Set("end", strconv.FormatUint(t.End/1e9+1, 10))
		return path(n) + "?" + v.Encode()
	}
	return q
}

// among repeats the first k queries.
func (q query) among(k int) query {
	path, check := q.path, q.check
	q.path = func(n int) string { return path(n % k) }
	q.check = func(n int, body []byte, err error) (int, error) { return check(n%k, body, err) }
	return q
}

// lookupWarm looks up traces across all blocks with warm caches.
func lookupWarm(l *lab) (measured, error) {
	r, err := l.manyBlocks.get(l.newManyBlocks)
	if err != nil {
		return measured{}, err
	}
	q := r.knownTempo().among(l.Queries)
	first, cost, err := r.cold(l, 1, 1, q)
	if err != nil {
		return measured{}, err
	}
	for n := range l.Queries {
		if _, err := r.server.Get(q.port, q.path(n), q.header); err != nil {
			return measured{}, err
		}
	}
	m, err := l.ask(&r.dataset, q)
	m.note = join(m.note, fmt.Sprintf("%d blocks; the first one took %.0f ms, %s", r.blocks, first[0], cost))
	return m, err
}

// lookupCold looks up traces with a time range hint, each in blocks that have not been read before.
func lookupCold(l *lab) (measured, error) {
	r, err := l.manyBlocks.get(l.newManyBlocks)
	if err != nil {
		return measured{}, err
	}
	times, cost, err := r.cold(l, coldStarts, coldLookups, r.knownWhen())
	return measured{values: times, of: "look-ups", format: "%.1f ms", note: fmt.Sprintf("the first %d of each of %d starts; %s each", coldLookups, coldStarts, cost)}, err
}

// missCold looks up missing traces. Each block that may contain one costs a request.
func missCold(l *lab) (measured, error) {
	r, err := l.manyBlocks.get(l.newManyBlocks)
	if err != nil {
		return measured{}, err
	}
	times, cost, err := r.cold(l, coldStarts, coldLookups, r.unknownWhen())
	if err != nil {
		return measured{}, err
	}
	return measured{values: []float64{cost.bytes / 1000 / max(1, cost.requests)}, format: "%.0f kB", note: fmt.Sprintf("%s for all blocks of the hours around it; p50 %.1f ms", cost, harness.Median(times))}, nil
}
