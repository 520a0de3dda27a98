package index

import (
	"math/bits"

	"github.com/clewtrace/clew/storage/trace"
)

// TraceEncoder builds the two sections of the trace table, one trace at a time. It keeps them in encoded
// form, because a block may have as many traces as spans.
type TraceEncoder struct {
	IDs               []byte
	N, normal         int
	base              uint64 // start of the first trace; all starts are deltas from it
	start, duration   []uint64
	rows, root        Encoder
	orphans, services Encoder
	rootText          Encoder
	strings           []string
	number            map[string]uint32
}

// TraceEntry is one trace for TraceEncoder.
type TraceEntry struct {
	ID          trace.ID
	Rows        uint32
	Start, End  uint64
	Root        uint32 // offset of the root from the first row, or NoRow
	RootService uint32 // RootService and RootName come from TraceEncoder.Text
	RootName    uint32
	Orphans     uint32
	Services    []TraceService // sorted by name
	OutOfWindow bool           // out-of-window traces come last
}

// Text interns a string and returns its number.
func (e *TraceEncoder) Text(s string) uint32 {
	if n, ok := e.number[s]; ok {
		return n
	}
	if e.number == nil {
		e.number = map[string]uint32{}
	}
	n := uint32(len(e.strings))
	e.strings = append(e.strings, s)
	e.number[s] = n
	return n
}

// Add adds a trace, in the order of the block.
func (e *TraceEncoder) Add(t *TraceEntry) {
	if e.N == 0 {
		e.base = t.Start
	}
	e.IDs = append(e.IDs, t.ID[:]...)
	e.N++
	if !t.OutOfWindow {
		e.normal++
	}
	e.rows.Uvarint(uint64(t.Rows))
	e.start = append(e.start, zigzag(int64(t.Start-e.base)))
	e.duration = append(e.duration, zigzag(int64(t.End-t.Start)))
	e.root.Uvarint(uint64(t.Root + 1)) // NoRow becomes 0
	e.orphans.Uvarint(uint64(t.Orphans))
	if t.Root != NoRow {
		e.rootText.Uvarint(uint64(t.RootService))
		e.rootText.Uvarint(uint64(t.RootName))
	}
	e.services.Uvarint(uint64(len(t.Services)))
	for _, s := range t.Services {
		e.services.Uvarint(uint64(s.Service))
		e.services.Uvarint(uint64(s.Spans))
		e.services.Uvarint(uint64(s.Errors))
	}
}

// Finish encodes SectionTraces. The IDs field is SectionTraceIDs and needs no encoding.
//
//	count | normal | base | strings: count, per string its bytes |
//	then each behind its length: rows, starts - base (planes), ends - starts
//	(planes), 1 + offset of the root, orphans, services (count, per service:
//	string, spans, errors), service and name of roots
func (e *TraceEncoder) Finish() []byte {
	var out Encoder
	out.Uvarint(uint64(e.N))
	out.Uvarint(uint64(e.normal))
	out.Uvarint(e.base)
	out.Uvarint(uint64(len(e.strings)))
	for _, s := range e.strings {
		out.string(s)
	}
	out.section(&e.rows)
	out.bytes(appendPlanes(nil, e.start))
	out.bytes(appendPlanes(nil, e.duration))
	for _, s := range []*Encoder{&e.root, &e.orphans, &e.services, &e.rootText} {
		out.section(s)
	}
	return out.B
}

func zigzag(v int64) uint64   { return uint64(v<<1) ^ uint64(v>>63) }
func unzigzag(v uint64) int64 { return int64(v>>1) ^ -int64(v&1) }

// appendPlanes encodes numbers as byte planes: the width in bytes, then the lowest byte of every number,
// then the second byte of every number, and so on. This compresses better than consecutive numbers.
func appendPlanes(dst []byte, v []uint64) []byte {
	all := uint64(0)
	for _, x := range v {
		all |= x
	}
	width := (bits.Len64(all) + 7) / 8
	dst = append(dst, byte(width))
	for k := range width {
		for _, x := range v {
			dst = append(dst, byte(x>>(8*k)))
		}
	}
	return dst
}

func parsePlanes(b []byte, n int) ([]uint64, bool) {
	if !arePlanes(b, n) {
		return nil, false
	}
	out := make([]uint64, n)
	readPlanes(out, b[1:], n, 0)
	return out, true
}

func parseTraceIDs(p *Parser, t *TraceTable) {
	if len(p.B)%16 != 0 {
		p.Fail()
		return
	}
	b := p.Raw(len(p.B))
	t.IDs = make([]trace.ID, len(b)/16)
	for i := range t.IDs {
		t.IDs[i] = trace.ID(b[16*i:])
	}
}

func parseTraces(p *Parser, t *TraceTable) {
	d := OpenTraces(p, t)
	if p.bad || !d.DecodeTimes(t) || !d.decodeDetails(t) {
		p.Fail()
	}
}

// HalfEdgeEncoder builds SectionHalfEdges.
//
//	strings: count, per string its bytes | count | behind its length: per half
//	edge parent u64 and span u64 as in their IDs, then: trace number as a
//	difference, server, kind<<1 | error, start, end - start
type HalfEdgeEncoder struct {
	n, last uint32
	ids     []byte
	list    Encoder
	texts   stringTable
}

// Add adds a half-edge. Traces come in the order of the block.
func (e *HalfEdgeEncoder) Add(traceNumber uint32, parent, span trace.SpanID, server string, kind int32, failed bool, start, end uint64) {
	e.n++
	e.ids = append(append(e.ids, parent[:]...), span[:]...)
	e.list.Uvarint(uint64(traceNumber - e.last))
	e.last = traceNumber
	e.list.Uvarint(e.texts.number(server))
	k := zigzag(int64(kind)) << 1
	if failed {
		k |= 1
	}
	e.list.Uvarint(k)
	e.list.Uvarint(start)
	e.list.varint(int64(end - start))
}

// Finish returns the section.
func (e *HalfEdgeEncoder) Finish() []byte {
	var out Encoder
	e.texts.append(&out)
	out.Uvarint(uint64(e.n))
	out.bytes(e.ids)
	out.Raw(e.list.B)
	return out.B
}

// ParseHalfEdges decodes SectionHalfEdges. ids holds the trace IDs of the block.
func ParseHalfEdges(p *Parser, ids []trace.ID) []HalfEdge {
	texts := parseStrings(p)
	n := p.Count(16)
	raw := p.bytes()
	if len(raw) != 16*n || n == 0 {
		if n > 0 || len(raw) > 0 {
			p.Fail()
		}
		return nil
	}
	out := make([]HalfEdge, n)
	at := uint64(0)
	for i := range out {
		h := &out[i]
		copy(h.Parent[:], raw[16*i:])
		copy(h.Span[:], raw[16*i+8:])
		at += p.Uvarint()
		server, kind := p.Uvarint(), p.Uvarint()
		h.Start = p.Uvarint()
		h.EndTime = h.Start + uint64(p.varint())
		k := unzigzag(kind >> 1)
		if at >= uint64(len(ids)) || server >= uint64(len(texts)) || int64(int32(k)) != k || p.bad {
			p.Fail()
			return nil
		}
		h.Trace, h.Server, h.Kind, h.Error = ids[at], texts[server], int32(k), kind&1 != 0
	}
	return out
}

// stringTable numbers strings in the order of their first use.
type stringTable struct {
	list Encoder
	byS  map[string]uint64
}

func (t *stringTable) number(s string) uint64 {
	if n, ok := t.byS[s]; ok {
		return n
	}
	if t.byS == nil {
		t.byS = map[string]uint64{}
	}
	n := uint64(len(t.byS))
	t.byS[s] = n
	t.list.string(s)
	return n
}

func (t *stringTable) append(e *Encoder) {
	e.Uvarint(uint64(len(t.byS)))
	e.Raw(t.list.B)
}

// before returns the encoded string table, followed by the count n and list.
func (t *stringTable) before(n int, list *Encoder) []byte {
	var out Encoder
	t.append(&out)
	out.Uvarint(uint64(n))
	out.Raw(list.B)
	return out.B
}

func parseStrings(p *Parser) []string {
	out := make([]string, p.Count(1))
	for i := range out {
		out[i] = p.string()
	}
	return out
}

// LinkedEntry is one entry of SectionLinked before encoding.
type LinkedEntry struct {
	Target trace.ID
	Trace  uint32 // number in the trace table
}

// AppendLinked encodes entries sorted by (target, trace ID): count | the
// targets, 16 bytes each | trace numbers.
func AppendLinked(e *Encoder, list []LinkedEntry) {
	e.Uvarint(uint64(len(list)))
	for i := range list {
		e.Raw(list[i].Target[:])
	}
	for i := range list {
		e.Uvarint(uint64(list[i].Trace))
	}
}

func parseLinked(p *Parser, ids []trace.ID) []Linked {
	n := p.Count(17)
	raw := p.Raw(16 * n)
	if n == 0 || raw == nil {
		return nil
	}
	out := make([]Linked, n)
	for i := range out {
		t := p.Uvarint()
		if t >= uint64(len(ids)) || p.bad {
			p.Fail()
			return nil
		}
		out[i] = Linked{Target: trace.ID(raw[16*i:]), Trace: ids[t]}
	}
	return out
}
