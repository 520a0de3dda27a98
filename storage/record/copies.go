package record

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage/trace"
)

// A record that is sent again is usually stored as an equal span, which counts once like any duplicate. That fails if it
// has no time and gets that of its arrival, or if it shares its time and has another position in the second request.
// The second half of its ID is the same in both cases, so List can leave out the copy.

// instant identifies the records of one span and time. The time is 0 for those that have none.
type instant struct {
	trace trace.ID
	span  trace.SpanID
	time  uint64
}

// numbering gives the records of a request their span IDs.
type numbering struct {
	positions map[uint64]uint32    // by the hash of an instant
	repeats   map[[2]uint64]uint32 // by that, and the hash of the content
}

func (n *numbering) reset() {
	if n.positions == nil {
		n.positions, n.repeats = map[uint64]uint32{}, map[[2]uint64]uint32{}
	}
	clear(n.positions)
	clear(n.repeats)
}

// next returns the span ID of a record. Its first half counts the records of the instant, which keeps them apart and
// in their order. Its second half tells which repetition of an equal record this is. Neither depends on the content
// itself, or it would let somebody test guesses of a value that was dropped or redacted.
func (n *numbering) next(at instant, content []byte) (id trace.SpanID) {
	var key [32]byte
	copy(key[:], at.trace[:])
	copy(key[16:], at.span[:])
	binary.LittleEndian.PutUint64(key[24:], at.time)
	hash := xxhash.Sum64(key[:])
	equal := [2]uint64{hash, xxhash.Sum64(content)}
	n.positions[hash]++
	binary.BigEndian.PutUint32(id[:], n.positions[hash])
	binary.BigEndian.PutUint32(id[4:], uint32(hash)+n.repeats[equal])
	n.repeats[equal]++
	return id
}

// withoutTime returns the fields of a record's event after the first, which is its time.
func withoutTime(event []byte) []byte {
	_, next := trace.NextField(event, 0)
	return event[max(next, 0):]
}

// withoutCopies keeps the first copy of each record in a sorted list.
//
// A redaction can make different lines equal, so records are copies only if they came in different requests. Two records
// of an instant with the same position show that, and so do different times of arrival. The latter need a body, because
// lines without their texts often look alike.
func withoutCopies(list []Record) []Record {
	type identity struct {
		span           trace.SpanID
		repetition     [4]byte
		service, scope string
		content        uint64
	}
	firsts := map[instant]int{} // the number of records at position 1
	for i := range list {
		if r := &list[i]; binary.BigEndian.Uint32(r.id[:]) == 1 {
			firsts[instant{span: r.Span, time: r.Time}]++
		}
	}
	seenAt := map[identity]uint64{}
	kept := list[:0]
	for _, r := range list {
		key := identity{r.Span, [4]byte(r.id[4:]), r.Service, r.Scope, xxhash.Sum64(withoutTime(r.Event))}
		at, isSeen := seenAt[key]
		if isSeen && (at == r.Time && firsts[instant{span: r.Span, time: at}] > 1 || at != r.Time && r.hasBody) {
			continue
		}
		seenAt[key] = r.Time
		kept = append(kept, r)
	}
	return kept
}
