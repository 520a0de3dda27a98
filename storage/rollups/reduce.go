package rollups

import (
	"encoding/binary"
	"math"
	"sync"

	"github.com/clewtrace/clew/storage/derived"
)

// Reduce returns the sum of some Packed in a view, which must not be finer than theirs. The result equals that
// of a Table, but Reduce holds the points of only one series at a time, and decodes no key. A large fleet has
// thousands of series in each block.
func Reduce(v View, list ...Packed) Packed {
	groups, entries := groupEntries(&v, list)
	if len(groups) == 0 {
		return nil
	}
	buffer := reduceBuffers.Get().(*[]byte)
	defer reduceBuffers.Put(buffer)
	r := &reduction{entries: entries, sum: newSeriesSum(&v), out: packer{out: (*buffer)[:0]}}
	if v.IncomingSuffice {
		r.addIncomingFirst(groups)
	} else {
		for _, g := range groups {
			r.add(g, nil)
			r.finish()
		}
	}
	*buffer = r.out.out
	return append(make(Packed, 0, len(*buffer)), *buffer...) // caches count the capacity
}

// reduceBuffers holds the results while they grow.
var reduceBuffers = sync.Pool{New: func() any { return new([]byte) }}

// groupEntries groups the entries that a view wants by their key in it.
func groupEntries(v *View, list []Packed) (groups []entryGroup, entries []linkedEntry) {
	n := 0
	for _, p := range list {
		for range p.Entries {
			n++
		}
	}
	if len(v.Services) == 0 {
		entries = make([]linkedEntry, 0, n)
	}
	var key []byte
	byKey, keys := map[string]int{}, newKeyReducer(v)
	for _, p := range list {
		for e := range p.Entries {
			var wanted bool
			if key, wanted = keys.reduce(key[:0], e); !wanted {
				continue
			}
			if at, known := byKey[string(key)]; known {
				entries[groups[at].last].next, groups[at].last = len(entries), len(entries)
			} else {
				text := string(key)
				byKey[text], groups = len(groups), append(groups, entryGroup{text, len(entries), len(entries)})
			}
			entries = append(entries, linkedEntry{Entry: e})
		}
	}
	return groups, entries
}

// reduction is the state of Reduce.
type reduction struct {
	entries []linkedEntry
	sum     *seriesSum
	extra   *merger // for the rare series with fractions; nil until one comes
	out     packer
}

// add adds up a group, except for some sorted steps. finish must follow.
func (r *reduction) add(g entryGroup, omit []Minute) {
	r.out.key = append(r.out.key[:0], g.key...)
	if (Entry{key: r.out.key}).IsExtra() {
		r.addExtra(g)
		return
	}
	for at := g.first; ; at = r.entries[at].next {
		r.sum.add(r.entries[at].Entry, omit)
		if at == g.last {
			return
		}
	}
}

func (r *reduction) addExtra(g entryGroup) {
	if r.extra == nil {
		r.extra = &merger{table: Table{view: *r.sum.view}}
	}
	m := r.extra
	sum := m.table.scratchRow(weightedKey{weight: extraWeight}, &m.points)
	for at := g.first; ; at = r.entries[at].next {
		sum.addEntry(r.entries[at].Entry, &m.one, 1, nil)
		if at == g.last {
			break
		}
	}
	m.sorted = sum.sorted(m.sorted[:0])
	r.out.entry(m.sorted)
}

func (r *reduction) finish() {
	r.out.points = r.sum.finish(r.out.points[:0])
	if len(r.out.points) > 0 {
		r.out.out = appendText(appendText(r.out.out, r.out.key), r.out.points)
	}
}

// addIncomingFirst adds all groups as Request.IncomingSuffice allows.
func (r *reduction) addIncomingFirst(groups []entryGroup) {
	served := map[[2]string][]Minute{} // steps with incoming spans, by service and namespace
	others := map[int][2]string{}
	for n, g := range groups {
		k := Entry{key: []byte(g.key)}.Key()
		service := [2]string{k.Service, k.Namespace}
		suffices, yields := k.precedence(r.sum.view.By)
		if yields {
			others[n] = service
			continue
		}
		r.add(g, nil)
		if suffices && len(r.sum.steps) > len(served[service]) {
			served[service] = r.sum.stepsWithCalls()
		}
		r.finish()
	}
	for n, g := range groups {
		if service, ok := others[n]; ok {
			r.add(g, served[service])
			r.finish()
		}
	}
}

// precedence says whether the spans of a key suffice for Request.IncomingSuffice, or may be left out for those that do.
func (k *Key) precedence(by Fields) (suffices, yields bool) {
	if by&ByFacts == 0 {
		return IsIncoming(k.Kind), !IsIncoming(k.Kind)
	}
	class := derived.ClassOf(k.Facts, k.Kind, k.State&NoParent == 0)
	return class == derived.ClassCall || class == derived.ClassMessage, class == derived.ClassOther && !k.Facts.Has(derived.CallsOwnHost|derived.Late)
}

// entryGroup is the entries that have the same key in a view, as a list of linkedEntry.
type entryGroup struct {
	key         string
	first, last int
}

type linkedEntry struct {
	Entry
	next int
}

// keyReducer does for packed keys what Table.weightedRow does for a Key.
type keyReducer struct {
	view     *View
	services map[string]bool // nil: all
	// texts and numbers say which parts of a packed key are kept.
	texts [keyTexts]bool
	masks [keyNumbers]int64
}

// The number of texts in a packed key, and the positions of those that name services.
const keyTexts, serviceText, clientText, serverText = 10, 0, 5, 7

// The number of numbers in a packed key, and the positions of three.
const keyNumbers, kindNumber, stateNumber, serverKindNumber = 5, 0, 2, 4

func newKeyReducer(v *View) *keyReducer {
	r := &keyReducer{view: v, services: serviceSet(v.Services)}
	full := Key{Kind: 1, Status: 1, State: 1, Client: Node{Kind: 1}, Server: Node{Kind: 1}}
	for _, text := range full.texts() {
		*text = "kept"
	}
	kept := full.Only(v.By)
	for i, text := range kept.texts() {
		r.texts[i] = *text != ""
	}
	for i, n := range kept.numbers() {
		if n != 0 {
			r.masks[i] = -1
		}
	}
	r.masks[stateNumber] = int64(v.By.states())
	return r
}

// reduce appends the key of an entry in the view. wanted is false if the view excludes the entry.
func (r *keyReducer) reduce(b []byte, e Entry) (_ []byte, wanted bool) {
	weight := e.Weight()
	if !r.view.Weighted {
		if weight = 1; e.IsExtra() {
			return b, false
		}
	}
	var texts [keyTexts][]byte
	u := unpacker{left: e.key[weightBytes:]}
	for i := range texts {
		if texts[i] = u.text(); i == serviceText && r.services != nil && len(texts[i]) > 0 && !r.services[string(texts[i])] {
			return b, false
		}
	}
	if r.services != nil && len(texts[serviceText]) == 0 && !r.services[string(texts[clientText])] && !r.services[string(texts[serverText])] {
		return b, false
	}
	var numbers [keyNumbers]int64
	for i, mask := range r.masks {
		numbers[i] = u.signed() & mask
	}
	if r.view.NoOutgoing && isCaller(int32(numbers[kindNumber])) {
		return b, false
	}
	end := u.keyEnd()
	if r.view.OneEnvironment && string(end.environment) != r.view.Environment {
		return b, false
	}
	if r.view.By&ByEnvironment == 0 {
		end.environment = nil
	}
	if r.view.By&ByStage == 0 && end.stage != derived.NoStage {
		end.stage = derived.NoStage
		texts[serverText] = nil
		numbers[serverKindNumber] = 0
	}
	if r.view.By&ByFacts == 0 {
		end.facts = 0
		end.revision = nil
	}
	b = binary.LittleEndian.AppendUint64(b, math.Float64bits(weight))
	for i, text := range texts {
		if !r.texts[i] {
			text = nil
		}
		b = appendText(b, text)
	}
	return end.appendTo(appendNumbers(b, numbers[:]...)), true
}

// Negated returns the counts with the opposite sign. They must have been counted in the view v.
func (p Packed) Negated(v View) Packed {
	t := NewTable(v)
	t.Subtract(p)
	return t.Pack()
}
