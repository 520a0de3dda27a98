package index

import (
	"math"

	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/columns"
)

// histogram encodes the number of buckets, followed by the Exp delta and the count of each bucket.

func (e *Encoder) histogram(h Histogram) {
	e.Uvarint(uint64(len(h)))
	last := uint8(0)
	for _, b := range h {
		e.byte(b.Exp - last)
		e.Uvarint(uint64(b.Count))
		last = b.Exp
	}
}

// histogram appends to arena, so that small histograms share memory.
func (p *Parser) histogram(arena *[]Bucket) (h Histogram, sum uint64) {
	n := p.Count(2)
	if n > 64 {
		p.Fail()
		return nil, 0
	}
	if cap(*arena)-len(*arena) < n {
		*arena = make([]Bucket, 0, max(n, min(4096, len(p.B)/2)))
	}
	from := len(*arena)
	last := 0
	for i := range n {
		d := int(p.byte())
		if last += d; last > 63 || i > 0 && d == 0 {
			p.Fail()
			return nil, 0
		}
		b := Bucket{Exp: uint8(last), Count: p.Uint32v()}
		*arena = append(*arena, b)
		sum += uint64(b.Count)
	}
	return Histogram((*arena)[from:len(*arena):len(*arena)]), sum
}

// minutes encodes a rollup: the number of minutes, followed for each minute by its delta from the previous
// minute, the errors, the sum of durations and the histogram. The span count is the sum of the histogram's
// counts.
func (e *Encoder) minutes(list []MinuteStats) {
	e.Uvarint(uint64(len(list)))
	last := uint32(0)
	for i := range list {
		m := &list[i]
		e.Uvarint(uint64(m.Minute - last))
		e.Uvarint(uint64(m.Errors))
		e.Uvarint(m.DurationSum)
		e.histogram(m.Durations)
		last = m.Minute
	}
}

// minutes decodes a rollup. It allocates the histograms in arena.
func (p *Parser) minutes(arena *[]Bucket) []MinuteStats {
	out := make([]MinuteStats, p.Count(4))
	last := uint64(0)
	for j := range out {
		m := &out[j]
		d := p.Uvarint()
		if last += d; last > math.MaxUint32 || j > 0 && d == 0 {
			p.Fail()
			return nil
		}
		m.Minute, m.Errors, m.DurationSum = uint32(last), p.Uint32v(), p.Uvarint()
		var sum uint64
		m.Durations, sum = p.histogram(arena)
		if sum > math.MaxUint32 || p.bad {
			p.Fail()
			return nil
		}
		m.Spans = uint32(sum)
	}
	return out
}

// OperationEncoder builds SectionOperations from operations sorted by (service,
// name, kind).
//
//	services: count, per service its bytes | count | per operation: service,
//	name, kind, minutes
type OperationEncoder struct {
	n     int
	list  Encoder
	texts stringTable
}

// Add adds an operation.
func (e *OperationEncoder) Add(service, name string, kind int32, minutes []MinuteStats) {
	e.n++
	e.list.Uvarint(e.texts.number(service))
	e.list.string(name)
	e.list.varint(int64(kind))
	e.list.minutes(minutes)
}

// Finish returns the section.
func (e *OperationEncoder) Finish() []byte { return e.texts.before(e.n, &e.list) }

func parseOperations(p *Parser) []OperationStats {
	var arena []Bucket
	return parseOperationsWith(p, func() []MinuteStats { return p.minutes(&arena) })
}

// LastMinutes decodes SectionOperations, and reduces each rollup to its last minute, without counts. A large
// fleet has hundreds of thousands of minutes in a block, which a list of names does not need.
func LastMinutes(section []byte) ([]OperationStats, error) {
	p := &Parser{B: section}
	out := parseOperationsWith(p, p.lastMinute)
	if !p.End() {
		return nil, object.Corruptf("section %d", SectionOperations)
	}
	return out, nil
}

// lastMinute skips a rollup, and returns only its last minute.
func (p *Parser) lastMinute() []MinuteStats {
	last := uint32(0)
	if p.eachMinute(func(minute uint32, _ uint64) { last = minute }) == 0 {
		return nil
	}
	return []MinuteStats{{Minute: last}}
}

// EachMinute calls yield with the spans of each operation and minute in SectionOperations. It keeps no rollups.
func EachMinute(section []byte, yield func(minute uint32, spans uint64)) error {
	p := &Parser{B: section}
	parseOperationsWith(p, func() []MinuteStats {
		p.eachMinute(yield)
		return nil
	})
	if !p.End() {
		return object.Corruptf("section %d", SectionOperations)
	}
	return nil
}

// eachMinute skips a rollup. It calls yield for each minute, and returns their number.
func (p *Parser) eachMinute(yield func(minute uint32, spans uint64)) int {
	n := p.Count(4)
	b := p.B // a position in it is faster than the parser's methods
	at := 0
	minute := uint64(0)
	for j := range n {
		var delta, buckets, count, spans uint64
		delta, at = uvarintAt(b, at)
		at = skipUvarint(b, skipUvarint(b, at)) // the errors, and the sum of durations
		for buckets, at = uvarintAt(b, at); buckets > 0 && at >= 0; buckets-- {
			count, at = uvarintAt(b, at+1)
			spans += count
		}
		minute += delta
		isLater := j == 0 || delta > 0
		if at < 0 || !isLater || max(minute, spans) > math.MaxUint32 {
			p.Fail()
			return 0
		}
		yield(uint32(minute), spans)
	}
	p.B = b[at:]
	return n
}

// skipUvarint is uvarintAt without the number, which may have 64 bits.
func skipUvarint(b []byte, at int) (next int) {
	for ; uint(at) < uint(len(b)); at++ {
		if b[at] < 0x80 {
			return at + 1
		}
	}
	return -1
}

func parseOperationsWith(p *Parser, minutes func() []MinuteStats) []OperationStats {
	texts := parseStrings(p)
	out := make([]OperationStats, p.Count(4))
	for i := range out {
		o := &out[i]
		service := p.Uvarint()
		if service >= uint64(len(texts)) {
			p.Fail()
			return nil
		}
		o.Service, o.Name = texts[service], p.string()
		o.Kind = p.int32v()
		o.Minutes = minutes()
		if p.bad {
			return nil
		}
	}
	return out
}

func (p *Parser) int32v() int32 {
	v := p.varint()
	if int64(int32(v)) != v {
		p.Fail()
	}
	return int32(v)
}

// EdgeEncoder builds SectionEdges from edges sorted by (client, server, kind).
//
//	services: count, per service its bytes | count | per edge: client, server,
//	kind, minutes
type EdgeEncoder struct {
	n     int
	list  Encoder
	texts stringTable
}

// Add adds an edge.
func (e *EdgeEncoder) Add(client, server string, kind int32, minutes []MinuteStats) {
	e.n++
	e.list.Uvarint(e.texts.number(client))
	e.list.Uvarint(e.texts.number(server))
	e.list.varint(int64(kind))
	e.list.minutes(minutes)
}

// Finish returns the section.
func (e *EdgeEncoder) Finish() []byte { return e.texts.before(e.n, &e.list) }

func parseEdges(p *Parser) []Edge {
	texts := parseStrings(p)
	out := make([]Edge, p.Count(4))
	var arena []Bucket
	for i := range out {
		g := &out[i]
		client, server := p.Uvarint(), p.Uvarint()
		if client >= uint64(len(texts)) || server >= uint64(len(texts)) {
			p.Fail()
			return nil
		}
		g.Client, g.Server = texts[client], texts[server]
		g.Kind = p.int32v()
		g.Minutes = p.minutes(&arena)
		if p.bad {
			return nil
		}
	}
	return out
}

// AppendNames encodes names: count | per name: scope | type<<4, key, count.
func AppendNames(e *Encoder, names []AttrName) {
	e.Uvarint(uint64(len(names)))
	for i := range names {
		n := &names[i]
		e.byte(byte(n.Scope) | byte(n.Type)<<4)
		e.string(n.Key)
		e.Uvarint(n.Count)
	}
}

func parseNames(p *Parser) []AttrName {
	out := make([]AttrName, p.Count(3))
	for i := range out {
		tag := p.byte()
		out[i] = AttrName{Scope: AttrScope(tag & 15), Type: columns.ValueType(tag >> 4), Key: p.string(), Count: p.Uvarint()}
		if out[i].Scope > ScopeLink || out[i].Type > columns.Any {
			p.Fail()
			return nil
		}
	}
	return out
}
