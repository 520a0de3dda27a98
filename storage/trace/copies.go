package trace

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Encoded is a span on the wire with its resource and its scope, as Identity takes them.
type Encoded struct{ Resource, Scope, Span []byte }

// AppendTo appends the span to OTLP TracesData.
func (e Encoded) AppendTo(tracesData []byte) []byte {
	scope := len(e.Scope) + fieldSize(len(e.Span))
	b := append(appendHeader(tracesData, 1, len(e.Resource)+fieldSize(scope)), e.Resource...)
	b = append(appendHeader(b, 2, scope), e.Scope...)
	return appendMessageField(b, 2, e.Span)
}

// SpanKey is equal for the copies of a span: spans with the same trace, span ID, kind, service and start. A sender
// makes copies when it reports a span at its start and at its end, sends it in parts, or retries it by another route.
// They count as the one span that MergeCopies returns.
//
// The key of a log record is 0. Different records may agree in all of these fields, so only Identity finds their
// duplicates.
type SpanKey uint64

// Key returns the key of a span of t.
func (t *Trace) Key(s *Span) SpanKey { return s.key(t.ID, t.Service(s)) }

func (s *Span) key(of ID, service string) SpanKey {
	if s.isRecord(of) {
		return 0
	}
	var space [128]byte
	b := append(append(space[:0], of[:]...), s.ID[:]...)
	b = binary.BigEndian.AppendUint64(b, s.Start)
	b = binary.BigEndian.AppendUint32(b, uint32(s.Kind))
	return SpanKey(max(xxhash.Sum64(append(b, service...)), 1))
}

// isRecord recognizes a span that stores a log record, without knowing its tenant. The first half of its ID is a position
// in a request. The second half is that of RecordHash.
func (s *Span) isRecord(of ID) bool {
	const kindInternal, maxPosition = 1, 1 << 24
	position := binary.BigEndian.Uint32(s.ID[:])
	return s.Kind == kindInternal && position < maxPosition && slices.Contains(recordNames[:], string(s.name)) &&
		binary.BigEndian.Uint32(s.ID[4:]) == uint32(RecordHash(of, s.Parent, s.Start))
}

// recordNames are the values of record.Kind.
var recordNames = [...]string{"exception", "message", "event", "log"}

// lasted orders the copies of a span by their ends. It is the duration, unless the end has wrapped around.
func (s *Span) lasted() int64 { return Duration(s.Start, max(s.Start, s.End)) }

// RecordHash is the hash of a log record's trace, span and time.
func RecordHash(of ID, span SpanID, at uint64) uint64 {
	var key [32]byte
	copy(key[:], of[:])
	copy(key[16:], span[:])
	binary.LittleEndian.PutUint64(key[24:], at)
	return xxhash.Sum64(key[:])
}

// Copies returns the groups of two or more copies in a list, as ascending indexes. It fails if a span is malformed.
func Copies(list []Encoded) (groups [][]int, err error) {
	var keys []SpanKey // in the order of the list
	byKey := map[SpanKey][]int{}
	for i, e := range list {
		var p pendingSpan
		if err := p.read(e.Span); err != nil {
			return nil, err
		}
		if key := p.key(p.trace, ServiceNameFromResource(e.Resource)); key != 0 {
			if byKey[key] = append(byKey[key], i); len(byKey[key]) == 2 {
				keys = append(keys, key)
			}
		}
	}
	for _, key := range keys {
		groups = append(groups, byKey[key])
	}
	return groups, nil
}

// sameSpanHash is the hash for SameSpan.
func sameSpanHash(service string, span []byte) (hash [32]byte, err error) {
	var p pendingSpan
	if err := p.read(span); err != nil {
		return hash, err
	}
	binary.BigEndian.PutUint64(hash[:], uint64(p.key(p.trace, service)))
	binary.BigEndian.PutUint64(hash[8:], uint64(p.lasted()))
	return hash, nil
}

// KeyAndDuration reads a hash for SameSpan.
func KeyAndDuration(hash [32]byte) (SpanKey, int64) {
	return SpanKey(binary.BigEndian.Uint64(hash[:])), int64(binary.BigEndian.Uint64(hash[8:]))
}
