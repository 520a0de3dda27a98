package trace

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/internal/protofield"
)

// MergeCopies returns the span that counts for those copies of a list that group names. same has the ones among them
// that equal it by Identity, and can stand for it.
//
// The result has every field and attribute that any copy has, in the span, its resource and its scope. Where copies
// differ, the one that ends last counts, and among those the value with the greater canonical form. It has the events
// and links of all copies, each as often as one copy has it, and the events in the order of their times. Maps are merged
// like attributes, and take the place of any other value. A status message is dropped with its code (mergeStatus).
//
// If the copies differ in their namespace, or only some have one, the result has a list of all (mixedNamespaces).
//
// The result depends only on the set of copies, even if some of them were merged before. For that it records the
// duration of each copy that it has taken a value from, if that is shorter than its own (borrowedField).
func MergeCopies(list []Encoded, group []int) (merged Encoded, same []int, err error) {
	ids := make([][32]byte, len(group))
	for k, i := range group {
		if ids[k], err = Identity(list[i].Resource, list[i].Scope, list[i].Span); err != nil {
			return merged, nil, err
		}
	}
	if !slices.ContainsFunc(ids, func(id [32]byte) bool { return id != ids[0] }) {
		return list[group[0]], group, nil
	}
	m := copyMerger{borrowed: map[uint64]int64{}}
	var resources, scopes, spans [][]byte
	for _, i := range group {
		if err := m.add(list[i].Span); err != nil {
			return merged, nil, err
		}
		resources, scopes, spans = append(resources, list[i].Resource), append(scopes, list[i].Scope), append(spans, list[i].Span)
	}
	m.namespaces = mixedNamespaces(resources)
	merged = Encoded{m.merge(resourceSpansMessage, resources), m.merge(scopeSpansMessage, scopes), m.merge(spanMessage, spans)}
	merged.Span = m.appendBorrowed(merged.Span)
	id, err := Identity(merged.Resource, merged.Scope, merged.Span)
	for k, i := range group {
		if ids[k] == id {
			same = append(same, i)
		}
	}
	return merged, same, err
}

// borrowedField is a field of merged spans that OTLP does not know. storage/FORMAT.md specifies it.
const borrowedField, borrowedEntryBytes = 2026, 16

// copyMerger merges the messages of some copies.
type copyMerger struct {
	copies   []mergedCopy
	duration int64            // the longest
	borrowed map[uint64]int64 // of the result; see mergedCopy
	// namespaces is the attribute of the result's resource, or nil if it is merged like any other.
	namespaces []byte
}

// mergedCopy says how recent the values of a copy are.
type mergedCopy struct {
	duration int64
	// borrowed has, by the hash of its place, the duration of each value that is from a shorter copy.
	borrowed map[uint64]int64
}

func (m *copyMerger) add(span []byte) error {
	var p pendingSpan
	if err := p.read(span); err != nil {
		return err
	}
	c := mergedCopy{p.lasted(), map[uint64]int64{}}
	EachOccurrence(span, borrowedField, func(b []byte) {
		for ; len(b) >= borrowedEntryBytes; b = b[borrowedEntryBytes:] {
			c.borrowed[binary.LittleEndian.Uint64(b)] = int64(min(binary.LittleEndian.Uint64(b[8:]), uint64(c.duration)))
		}
	})
	m.copies, m.duration = append(m.copies, c), max(m.duration, c.duration)
	return nil
}

func (m *copyMerger) appendBorrowed(span []byte) []byte {
	if len(m.borrowed) == 0 {
		return span
	}
	var entries []byte
	for _, hash := range slices.Sorted(maps.Keys(m.borrowed)) {
		entries = binary.LittleEndian.AppendUint64(entries, hash)
		entries = binary.LittleEndian.AppendUint64(entries, uint64(m.borrowed[hash]))
	}
	return protofield.AppendBytes(span, borrowedField, entries)
}

// place is the part of a message that one copy decides: a field, or the attributes with one key. For lists and unknown
// fields, it is all elements with one canonical form.
type place struct {
	num uint32 // unknownField for all unknown fields
	key string
}

const unknownField = maxField + 1

func (p place) compare(o place) int {
	return cmp.Or(cmp.Compare(p.num, o.num), cmp.Compare(p.key, o.key))
}

func (p place) hash(in *message) uint64 {
	return xxhash.Sum64(append(append([]byte(in.name), byte(p.num)), p.key...))
}

// placed is what one copy has in a place.
type placed struct {
	fields []byte
	// rank decides between copies. It is a duration, or for the elements of a list their number.
	rank      int64
	canonical []byte
}

// isAfter reports whether v takes the place of o. Of two encodings of one value, the smaller stands.
func (v *placed) isAfter(o *placed) bool {
	return cmp.Or(cmp.Compare(v.rank, o.rank), bytes.Compare(v.canonical, o.canonical), bytes.Compare(o.fields, v.fields)) > 0
}

// merge merges one message of each copy.
func (m *copyMerger) merge(of *message, messages [][]byte) []byte {
	best := map[place]*placed{}
	if num := slices.Index(of.kinds[:], single); num >= 0 { // the resource, the scope or the status
		inner := make([][]byte, len(messages))
		for n, b := range messages {
			EachOccurrence(b, uint32(num), func(data []byte) { inner[n] = append(inner[n], data...) })
		}
		var merged []byte
		if of.subs[num] == statusMessage {
			merged = m.mergeStatus(inner)
		} else {
			merged = m.merge(of.subs[num], inner)
		}
		best[place{num: uint32(num)}] = &placed{fields: appendMessageField(nil, byte(num), merged), rank: m.duration}
	}
	return m.mergePlaces(of, messages, best, func(at place) uint64 { return at.hash(of) }, 0)
}

// mergePlaces is merge for the places other than those that best has. hashOf names a place among all of the span.
func (m *copyMerger) mergePlaces(of *message, messages [][]byte, best map[place]*placed, hashOf func(place) uint64, depth int) (out []byte) {
	mapsAt := map[place][][]byte{} // the KeyValueList of each copy
	for n, b := range messages {
		for at, v := range placesOf(of, b) {
			if entries, ok := of.mapIn(at, v); ok && depth < maxDepth {
				if mapsAt[at] == nil {
					mapsAt[at] = make([][]byte, len(messages))
				}
				mapsAt[at][n] = entries
				continue
			}
			if !of.isList(at) {
				v.rank = m.copies[n].durationOf(hashOf(at))
			}
			v.canonical, _ = canonical(nil, v.fields, of, 0) // the fields were read before
			if len(v.canonical) > 0 && (best[at] == nil || v.isAfter(best[at])) {
				best[at] = v
			}
		}
	}
	for at, lists := range mapsAt {
		outer := binary.LittleEndian.AppendUint64(nil, hashOf(at))
		hashOfEntry := func(entry place) uint64 { return xxhash.Sum64(append(slices.Clip(outer), entry.key...)) }
		value := appendMessageField(nil, mapField, m.mergePlaces(keyValueList, lists, map[place]*placed{}, hashOfEntry, depth+1))
		attribute := appendMessageField(appendMessageField(nil, 1, []byte(at.key)), 2, value)
		best[at] = &placed{fields: appendMessageField(nil, byte(at.num), attribute), rank: m.duration}
	}
	if of == resourceMessage && m.namespaces != nil {
		best[place{1, namespaceKey}] = &placed{fields: m.namespaces, rank: m.duration}
	}
	for _, at := range slices.SortedFunc(maps.Keys(best), place.compare) {
		v := best[at]
		out = append(out, v.fields...)
		if !of.isList(at) && v.rank < m.duration {
			m.borrowed[hashOf(at)] = v.rank
		}
	}
	return out
}

func (c *mergedCopy) durationOf(place uint64) int64 {
	if d, ok := c.borrowed[place]; ok {
		return d
	}
	return c.duration
}

func (m *message) isList(at place) bool { return at.num == unknownField || m.kinds[at.num] == list }

// mapField is the field of an AnyValue that has a map.
const mapField = 6

// mapIn returns the KeyValueList in a place, if that has one attribute with nothing but its key and a well-formed map.
func (m *message) mapIn(at place, v *placed) (entries []byte, ok bool) {
	if at.num == unknownField || m.kinds[at.num] != multiset || v.rank != 1 {
		return nil, false
	}
	attribute, _ := NextField(v.fields, 0)
	var values [][]byte
	for i := 0; i < len(attribute.Data); {
		var f Field
		if f, i = NextField(attribute.Data, i); i < 0 || f.Wire != 2 || f.Num > 2 {
			return nil, false
		}
		if f.Num == 2 {
			values = append(values, f.Data)
		}
	}
	if len(values) != 1 || len(values[0]) == 0 {
		return nil, false
	}
	f, end := NextField(values[0], 0)
	if end != len(values[0]) || f.Num != mapField || f.Wire != 2 {
		return nil, false
	}
	for i := 0; i < len(f.Data); {
		if _, i = NextField(f.Data, i); i < 0 {
			return nil, false
		}
	}
	return f.Data, true
}

// placesOf divides a message into its places, up to where it is damaged. The rank of each is its number of fields. It
// leaves out the resource, the scope, the status and borrowedField.
func placesOf(of *message, b []byte) map[place]*placed {
	out := map[place]*placed{}
	for i := 0; i < len(b); {
		f, next := NextField(b, i)
		if next < 0 {
			break
		}
		field, at, kind := b[i:next], place{num: f.Num}, unknown
		i = next
		if f.Num <= maxField {
			kind = of.kinds[f.Num]
		}
		switch {
		case kind == skipped, of == spanMessage && f.Num == borrowedField:
			continue
		case kind == unknown || f.Wire != wireOf[kind]:
			at = place{unknownField, string(field)}
		case kind == single:
			continue
		case kind == multiset:
			at.key = string(keyOf(f.Data))
		case kind == list: // the canonical form of an event begins with its time
			at.key = string(appendMessage(nil, f.Data, of.subs[f.Num], 0))
		}
		if out[at] == nil {
			out[at] = new(placed)
		}
		out[at].fields, out[at].rank = append(out[at].fields, field...), out[at].rank+1
	}
	return out
}
