package harmless

import (
	"encoding/binary"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// dice are the random numbers of one change.
type dice struct {
	*rand.Rand
	key uint64
}

func newDice(seed uint64, c Change) dice { return dice{key: seed}.of([]byte(c)) }

// of returns dice that depend only on the seed, the change and a subject. What is derived from a span with them is the
// same each time that the span was sent, so a repeated push stays a duplicate.
func (d dice) of(subject []byte) dice {
	h := fnv.New64a()
	h.Write(subject)
	r := rand.New(rand.NewPCG(d.key, h.Sum64()))
	return dice{r, r.Uint64()}
}

func (d dice) ofTrace(id pcommon.TraceID) dice { return d.of(id[:]) }

func (d dice) ofSpan(s *span) dice {
	id := s.SpanID()
	return d.ofTrace(s.TraceID()).of(id[:])
}

func (d dice) spanID() (id pcommon.SpanID) {
	binary.BigEndian.PutUint64(id[:], d.Uint64())
	return id
}

func (d dice) traceID() (id pcommon.TraceID) {
	binary.BigEndian.PutUint64(id[:8], d.Uint64())
	binary.BigEndian.PutUint64(id[8:], d.Uint64())
	return id
}

func (d dice) between(least, most time.Duration) time.Duration {
	return least + time.Duration(d.Int64N(int64(most-least)+1))
}

// about returns a log-normal duration.
func (d dice) about(median time.Duration) time.Duration {
	return time.Duration(float64(median) * math.Exp(d.NormFloat64()/4))
}

// moment returns a time between two fractions of the traffic's length.
func (d dice) moment(t *traffic, from, to float64) time.Time {
	fraction := from + d.Float64()*(to-from)
	return t.start.Add(time.Duration(fraction * float64(t.length())))
}

func shuffle[T any](d dice, list []T) {
	d.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}
