package snapshot

import (
	"context"
	"iter"

	"github.com/clewtrace/clew/internal/memory"
)

// A query takes its sources in rounds of Env.Concurrency, and each round waits for a bucket several times. A small
// block needs little memory and CPU, so in a bucket it counts only as a fraction. The round trips in sequence then
// depend on the spans that a query reads, and not on how many blocks they are in.

const (
	// wholeBlockBytes is the weight from which a block counts as a whole source. That is about 250,000 spans.
	wholeBlockBytes = 16 << 20
	// smallPerRead is how many blocks at most count as one.
	smallPerRead = 16
	// leastBlockBytes is the weight of the smallest blocks.
	leastBlockBytes = wholeBlockBytes / smallPerRead
)

// SavesRoundTrips reports whether the query spends memory and requests to wait less for a bucket.
func (e *Env) SavesRoundTrips() bool { return e.Interactive && e.Remote() }

// ReadingBytes is the weight of a source: an estimate of the memory for reading it, up to wholeBlockBytes. It is safe for
// concurrent use.
func (s *Snapshot) ReadingBytes(i int32) int64 {
	e := s.Sources[i].Entry
	if e == nil {
		return wholeBlockBytes
	}
	return int64(min(max(e.Rows()*rowBytes, e.Bytes(), leastBlockBytes), wholeBlockBytes))
}

// roundBytes returns the total weight up to which a round may have more sources than Env.Concurrency.
func (s *Snapshot) roundBytes(ctx context.Context) int64 {
	if !s.SavesRoundTrips() || !s.isFarFromReadLimit() {
		return 0
	}
	return min(int64(s.Concurrency)*wholeBlockBytes, memory.Of(ctx).Room()/2)
}

// SmallReadsAtOnce returns how many small objects, such as corrections, the query reads at a time.
func (s *Snapshot) SmallReadsAtOnce(ctx context.Context) int {
	return max(s.Concurrency, int(s.roundBytes(ctx)/leastBlockBytes))
}

// mostAtOnce returns how many of some sources may be read at a time, in any order.
func (s *Snapshot) mostAtOnce(ctx context.Context, sources []int32) int {
	if s.RoundOf(ctx, sources) == len(sources) {
		return len(sources)
	}
	var heaviest int64
	for _, i := range sources {
		heaviest = max(heaviest, s.ReadingBytes(i))
	}
	return max(s.Concurrency, int(s.roundBytes(ctx)/heaviest))
}

// Round counts the sources that a query takes together.
type Round struct {
	s       *Snapshot
	sources int
	room    int64
}

// NewRound returns an empty Round.
func (s *Snapshot) NewRound(ctx context.Context) Round { return Round{s: s, room: s.roundBytes(ctx)} }

// Add adds a source, unless the round is full.
func (r *Round) Add(i int32) (added bool) {
	weight := r.s.ReadingBytes(i)
	if r.sources >= r.s.Concurrency && weight > r.room {
		return false
	}
	r.sources, r.room = r.sources+1, r.room-weight
	return true
}

// RoundOf returns how many of some sources, from the first on, make a round.
func (s *Snapshot) RoundOf(ctx context.Context, sources []int32) (n int) {
	if len(sources) <= s.Concurrency {
		return len(sources)
	}
	round := s.NewRound(ctx)
	for n < len(sources) && round.Add(sources[n]) {
		n++
	}
	return n
}

// Rounds divides some sources into rounds.
func (s *Snapshot) Rounds(ctx context.Context, sources []int32) iter.Seq[[]int32] {
	return func(yield func([]int32) bool) {
		for left := sources; len(left) > 0; {
			n := s.RoundOf(ctx, left)
			if !yield(left[:n:n]) {
				return
			}
			left = left[n:]
		}
	}
}
