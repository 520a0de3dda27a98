package index

import (
	"encoding/binary"
	"math"
	"strings"
)

// TraceSection is SectionTraces with its numbers still encoded. Searches need only rows and times
// (DecodeTimes). The remaining details are for summaries and are decoded on demand.
type TraceSection struct {
	base                            uint64
	rows, starts, durations         []byte
	roots, orphans, services, texts []byte
}

// OpenTraces splits SectionTraces into its parts and sets t.Normal and t.Strings. t.IDs must be set.
func OpenTraces(p *Parser, t *TraceTable) (d TraceSection) {
	n, normal := p.Uvarint(), p.Uvarint()
	d.base = p.Uvarint()
	if n != uint64(len(t.IDs)) || normal > n {
		p.Fail()
		return d
	}
	t.Normal = int(normal)
	t.Strings = make([]string, p.Count(1))
	for i := range t.Strings {
		t.Strings[i] = strings.Clone(p.string()) // otherwise they would retain the whole section
	}
	for _, b := range []*[]byte{&d.rows, &d.starts, &d.durations, &d.roots, &d.orphans, &d.services, &d.texts} {
		*b = p.bytes()
	}
	return d
}

// uvarintAt reads a varint at b[i]. next is negative if b is corrupt. Most values take one byte.
func uvarintAt(b []byte, i int) (v uint64, next int) {
	if uint(i) < uint(len(b)) && b[i] < 0x80 {
		return uint64(b[i]), i + 1
	}
	if i < 0 || i > len(b) {
		return 0, -1
	}
	v, n := binary.Uvarint(b[i:])
	if n <= 0 || v > math.MaxUint32 {
		return 0, -1
	}
	return v, i + n
}

// DecodeTimes fills FirstRow, Start and End, and reports whether they are valid.
func (d *TraceSection) DecodeTimes(t *TraceTable) bool {
	starts, ok := parsePlanes(d.starts, len(t.IDs))
	ends, also := parsePlanes(d.durations, len(t.IDs))
	if !ok || !also {
		return false
	}
	t.Start, t.End, t.FirstRow = starts, ends, make([]uint32, len(t.IDs)+1)
	first, at, count := uint64(0), 0, uint64(0)
	for i := range starts {
		starts[i] = d.base + uint64(unzigzag(starts[i]))
		ends[i] = starts[i] + uint64(unzigzag(ends[i]))
		t.FirstRow[i] = uint32(first)
		if count, at = uvarintAt(d.rows, at); at < 0 || count == 0 {
			return false
		}
		if first += count; first > uint64(NoRow) {
			return false
		}
	}
	t.FirstRow[len(t.IDs)] = uint32(first)
	return at == len(d.rows)
}

// decodeDetails fills the fields that DecodeTimes does not, and reports whether they are valid.
func (d *TraceSection) decodeDetails(t *TraceTable) bool {
	n := len(t.IDs)
	t.Root, t.Orphans = make([]uint32, n), make([]uint32, n)
	t.RootService, t.RootName = make([]uint32, n), make([]uint32, n)
	t.SvcFirst = make([]uint32, n+1)
	t.Services = make([]TraceService, 0, max(len(d.services)-n, 0)/3)
	c := d.Iterate(t)
	for i := range n {
		t.SvcFirst[i] = uint32(len(t.Services))
		e, ok := c.Next(t.Services)
		if !ok {
			return false
		}
		t.Root[i], t.RootService[i], t.RootName[i], t.Orphans[i], t.Services = e.Root, e.rootService, e.rootName, e.orphans, e.Services
	}
	t.SvcFirst[n] = uint32(len(t.Services))
	return c.End()
}

// TraceIterator reads the details of a TraceSection, one trace after the other.
type TraceIterator struct {
	d *TraceSection
	t *TraceTable // after DecodeTimes
	TracePosition
}

// TracePosition holds the offsets of one trace in the parts of a TraceSection.
type TracePosition struct{ Trace, root, orphans, services, text int }

// Iterate returns an iterator that is positioned at the first trace.
func (d *TraceSection) Iterate(t *TraceTable) TraceIterator { return TraceIterator{d: d, t: t} }

// End reports whether the iterator has consumed the whole section.
func (w *TraceIterator) End() bool {
	return w.root == len(w.d.roots) && w.orphans == len(w.d.orphans) && w.text == len(w.d.texts) && w.services == len(w.d.services)
}

// TraceDetails holds the fields of one trace that DecodeTimes does not decode. See TraceTable.
type TraceDetails struct {
	Root, rootService, rootName, orphans uint32
	Services                             []TraceService
}

// Next reads the next trace and appends its services to services. ok is false if the trace is corrupt.
func (w *TraceIterator) Next(services []TraceService) (e TraceDetails, ok bool) {
	d, t := w.d, w.t
	texts := uint64(len(t.Strings))
	e.Root, e.Services = NoRow, services
	root, at := uvarintAt(d.roots, w.root)
	w.root = at
	if root > 0 {
		var service, name uint64
		service, w.text = uvarintAt(d.texts, w.text)
		name, w.text = uvarintAt(d.texts, w.text)
		e.Root, e.rootService, e.rootName = t.FirstRow[w.Trace]+uint32(root-1), uint32(service), uint32(name)
		if service >= texts || name >= texts || root > uint64(t.FirstRow[w.Trace+1]-t.FirstRow[w.Trace]) {
			return e, false
		}
	}
	orphans, at := uvarintAt(d.orphans, w.orphans)
	e.orphans, w.orphans = uint32(orphans), at
	n, at := uvarintAt(d.services, w.services)
	if w.root < 0 || w.orphans < 0 || w.text < 0 || at < 0 || n > uint64(len(d.services)-at)/3 {
		return e, false
	}
	for range n {
		var v, spans, errors uint64
		v, at = uvarintAt(d.services, at)
		spans, at = uvarintAt(d.services, at)
		errors, at = uvarintAt(d.services, at)
		if v >= texts || at < 0 {
			return e, false
		}
		e.Services = append(e.Services, TraceService{uint32(v), uint32(spans), uint32(errors)})
	}
	w.services = at
	w.Trace++
	return e, true
}
