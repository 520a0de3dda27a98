package spanlimit

import (
	"cmp"
	"math/rand/v2"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage/trace"
)

const (
	// minPartBytes is the size of an empty part.
	minPartBytes = 2
	// fewPartsBytes is the size up to which a message cannot exceed MaxParts.
	fewPartsBytes = MaxParts * minPartBytes
	// maxExpansion is more than the cost of any byte: that of a short attribute with a new key.
	maxExpansion = 256
	// sampleBytes is the mean distance between the spans that are measured to estimate the cost of a request. A
	// span that can exceed MaxParts is longer than any distance, so it is always measured.
	sampleBytes = 64 << 10
	// maxDepth is more than the messages of any value that ingesters accept.
	maxDepth  = 200
	wireBytes = 2
)

// Limit returns a request of some type without the spans that exceed MaxParts or the budget, and counts those in the
// budget. It returns req itself if that is far from the limits, which takes no look at most spans. Malformed messages
// are left for the decoder to reject.
func (m *Message) Limit(req []byte, b *Budget) []byte {
	if len(req) <= fewPartsBytes {
		return req
	}
	l := limiter{budget: b, keys: map[uint64]struct{}{}, fitsBudget: int64(len(req)) <= b.left/maxExpansion}
	if l.isFarBelow(req, m) {
		return req
	}
	clear(l.keys)
	l.copyEnvelope(req, m, "")
	return l.out
}

// limiter is the state of one call of Limit.
type limiter struct {
	budget *Budget
	keys   map[uint64]struct{} // hashes of the keys that are paid for
	added  []uint64            // to keys by the last sizeOf

	fitsBudget  bool // the request is too short to exceed it, so only its large fields matter
	estimate    int64
	untilSample int // bytes

	out []byte
}

// isFarBelow adds an envelope to the estimate, and reports whether that stays within half of the budget and no span
// has too many parts.
func (l *limiter) isFarBelow(b []byte, m *Message) bool {
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		if next < 0 {
			break
		}
		bytes := next - i
		i = next
		inner := m.of(f.Num)
		if inner == nil || l.fitsBudget && bytes <= fewPartsBytes {
			continue
		}
		l.estimate += inner.cost
		if inner.role == envelope {
			if !l.isFarBelow(f.Data, inner) {
				return false
			}
			continue
		}
		l.untilSample -= bytes
		if l.untilSample < 0 {
			l.untilSample = sampleBytes/2 + rand.IntN(sampleBytes) // a fixed distance could miss a periodic pattern
			s := l.sizeOf(f.Data, inner)
			if s.Parts > MaxParts {
				return false
			}
			l.estimate += (s.Cost - inner.cost) * int64(max(sampleBytes, bytes)) / int64(bytes)
		}
	}
	return l.estimate <= l.budget.left/2
}

// copyEnvelope writes an envelope with the spans that fit, and reports whether it is needed. refusal is why an envelope
// around it does not fit, or "".
func (l *limiter) copyEnvelope(b []byte, m *Message, refusal string) (needed bool) {
	own := l.sizeOf(b, m)
	refusal = cmp.Or(refusal, l.budget.Refusal(own))
	ownKeys := l.added
	l.added = nil
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		if next < 0 {
			l.out = append(l.out, b[i:]...)
			return true
		}
		switch inner := m.of(f.Num); {
		case inner == nil || inner.role < span:
			l.out = append(l.out, b[i:next]...)
		case f.Wire != wireBytes:
			l.out = append(l.out, b[i:]...)
			return true
		case inner.role == envelope:
			needed = l.copyInner(f, inner, refusal) || needed
		case refusal != "":
			l.budget.Drop(refusal, 1)
		case l.budget.Admit(len(f.Data), l.sizeOf(f.Data, inner)):
			l.out = append(l.out, b[i:next]...)
			needed = true
		default:
			l.forget(l.added)
		}
		i = next
	}
	if needed {
		l.budget.Spend(own)
	} else {
		l.forget(ownKeys)
	}
	return needed
}

// copyInner is copyEnvelope for a field, which it leaves out if it is not needed.
func (l *limiter) copyInner(f trace.Field, m *Message, refusal string) (needed bool) {
	before := len(l.out)
	l.out = append(l.out, byte(f.Num<<3|wireBytes), 0)
	if !l.copyEnvelope(f.Data, m, refusal) {
		l.out = l.out[:before]
		return false
	}
	l.out = trace.CloseField(l.out, before+2)
	return true
}

func (l *limiter) forget(keys []uint64) {
	for _, key := range keys {
		delete(l.keys, key)
	}
}

// sizeOf measures a message without the spans and envelopes in it. It stops soon after MaxParts.
func (l *limiter) sizeOf(b []byte, m *Message) (s Size) {
	l.added = l.added[:0]
	l.measure(b, m, 0, &s)
	return s
}

func (l *limiter) measure(b []byte, m *Message, depth int, s *Size) {
	s.Cost += m.cost
	if m.role == part {
		s.Parts++
	}
	if depth > maxDepth {
		s.Parts += len(b) / minPartBytes
		return
	}
	for i := 0; i < len(b) && s.Parts <= MaxParts; {
		f, next := trace.NextField(b, i)
		if next < 0 {
			return
		}
		i = next
		if inner := m.of(f.Num); inner != nil && inner.role < span {
			l.measure(f.Data, inner, depth+1, s)
		} else if f.Num == 1 && m.keyCost > 0 && l.isNew(xxhash.Sum64(f.Data)+uint64(m.keyCost)) {
			s.Cost += m.keyCost
		}
	}
}

// isNew reports whether a key is not paid for yet, and notes it.
func (l *limiter) isNew(key uint64) bool {
	if _, ok := l.keys[key]; ok {
		return false
	}
	l.keys[key] = struct{}{}
	l.added = append(l.added, key)
	return true
}
