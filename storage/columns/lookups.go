package columns

import (
	"github.com/clewtrace/clew/storage/prefetch"
	"github.com/clewtrace/clew/storage/trace"
)

// lookups is what the last rows still lack: the codes of their values, and their traces. Each of these is
// found through two or three places in memory that no cache has. So they are looked up for many rows
// together, step by step, and each step asks for the memory of the next. Append leaves none open.
type lookups struct {
	values    []valueLookup
	slots     []*uint32   // of rows; each has a place in values where its code belongs
	templates []*template // with open entries
	traces    []traceLookup
}

// valueLookup is a value of an attribute. data lies in the request.
type valueLookup struct {
	data []byte
	dict *Dict
	attr uint32
	hash uint32
	code uint32 // a guess, until it is found
}

// traceLookup is the trace of the rows from one on, up to the first of the next traceLookup.
type traceLookup struct {
	id    trace.ID
	hash  uint32
	first uint32
}

// maxLookups is how many slots and traces wait together: so few that their memory stays in the nearest cache.
const maxLookups = 96

func (l *lookups) full() bool { return len(l.slots)+len(l.traces) >= maxLookups }

// lookUpValue returns the place of a new value in lookups.values.
func (s *Set) lookUpValue(attr uint32, data []byte) uint32 {
	l, dict := &s.dec.lookups, &s.attrs[attr].Dict
	prefetch.Value(dict)
	l.values = append(l.values, valueLookup{data: data, dict: dict, attr: attr, hash: s.keys.hash(data)})
	return uint32(len(l.values) - 1)
}

// lookUpTrace notes the trace of the next row.
func (s *Set) lookUpTrace(id *trace.ID) {
	l := &s.dec.lookups
	if n := len(l.traces); n > 0 && l.traces[n-1].id == *id {
		return
	}
	hash := uint32(hashID(id))
	prefetch.Value(home(s.traces.slots, hash))
	l.traces = append(l.traces, traceLookup{*id, hash, s.nrows})
}

// finishLookups completes all rows and templates.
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

// findTraces links the rows that wait to their traces.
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

// findValues gives the values that wait their codes, in the order in which they came.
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
