package columns

import (
	"github.com/clewtrace/clew/internal/prefetch"
	"github.com/clewtrace/clew/storage/trace"
)

// lookups holds the pending hash table lookups of recent rows: the codes of their values, and their
// traces. Each lookup follows two or three pointers that miss the CPU cache. Lookups are therefore batched
// and run in steps, and each step prefetches the memory of the next. Append completes all of them before
// it returns.
type lookups struct {
	values    []valueLookup
	slots     []*uint32   // row slots that hold an index in values until the code is known
	templates []*template // templates that have open entries
	traces    []traceLookup
}

// valueLookup is an attribute value whose code is pending. data points into the request.
type valueLookup struct {
	data []byte
	dict *Dict
	attr uint32
	hash uint32
	code uint32 // only a guess until findValues runs
}

// traceLookup is the pending trace of the rows from first up to the first row of the next traceLookup.
type traceLookup struct {
	id    trace.ID
	hash  uint32
	first uint32
}

// maxLookups limits the pending slots and traces, so that their memory stays in the L1 cache.
const maxLookups = 96

func (l *lookups) full() bool { return len(l.slots)+len(l.traces) >= maxLookups }

// lookUpValue queues a value for lookup, and returns its index in lookups.values.
func (s *Set) lookUpValue(attr uint32, data []byte) uint32 {
	l, dict := &s.dec.lookups, &s.attrs[attr].Dict
	prefetch.Value(dict)
	l.values = append(l.values, valueLookup{data: data, dict: dict, attr: attr, hash: s.keys.hash(data)})
	return uint32(len(l.values) - 1)
}

// lookUpTrace queues the lookup of the next row's trace.
func (s *Set) lookUpTrace(id *trace.ID) {
	l := &s.dec.lookups
	if n := len(l.traces); n > 0 && l.traces[n-1].id == *id {
		return
	}
	hash := uint32(hashID(id))
	prefetch.Value(home(s.traces.slots, hash))
	l.traces = append(l.traces, traceLookup{*id, hash, s.nrows})
}

// finishLookups runs the pending lookups, which completes all rows and templates.
func (s *Set) finishLookups() {
	l := &s.dec.lookups
	for i := range l.values {
		if v := &l.values[i]; !v.dict.unhashed {
			prefetch.Value(home(v.dict.tab.slots, v.hash))
		}
	}
	for i := range l.traces {
		if t := guess(s.traces.slots, l.traces[i].hash); t != none {
			prefetch.Value(s.traces.at(t))
		}
	}
	for i := range l.values {
		v := &l.values[i]
		if v.code = guess(v.dict.tab.slots, v.hash); v.code != none {
			prefetch.Value(&v.dict.tab.values[v.code])
		}
	}
	s.findTraces()
	for i := range l.values {
		if v := &l.values[i]; v.code != none {
			prefetch.Slice(v.dict.Value(v.code))
		}
	}
	s.findValues()
}

// findTraces links the pending rows to their traces.
func (s *Set) findTraces() {
	d := &s.dec
	waiting := d.lookups.traces
	d.lookups.traces = waiting[:0]
	for i := range waiting {
		w, end := &waiting[i], s.nrows
		if i+1 < len(waiting) {
			end = waiting[i+1].first
		}
		t := s.traces.intern(&w.id)
		for r := w.first; r < end; r++ {
			s.link(r, t)
		}
	}
}

// findValues assigns codes to the pending values in arrival order.
func (s *Set) findValues() {
	l := &s.dec.lookups
	for i := range l.values {
		v := &l.values[i]
		if v.code == none || string(v.dict.Value(v.code)) != string(v.data) {
			var check bool
			if v.code, check = v.dict.add(v.data, v.hash); check && 2*uint64(v.dict.Len()) > s.AttrCount(v.attr) {
				v.dict.stopHashing()
			}
		}
		v.data = nil
	}
	for _, slot := range l.slots {
		*slot = l.values[*slot].code
	}
	for _, t := range l.templates {
		for i := range t.entries {
			if n := &t.entries[i]; n.open {
				n.first, n.open = l.values[n.first].code, false
				n.last = n.first
			}
		}
		t.open = false
	}
	l.values, l.slots, l.templates = l.values[:0], l.slots[:0], l.templates[:0]
}
