package rollups

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/clewtrace/clew/internal/grow"
	"github.com/clewtrace/clew/storage/derived"
)

// Packed is the serialized content of a Table. It takes a tenth of the memory and has no pointers. Caches,
// blocks and stored corrections keep this form, and storage/FORMAT.md specifies it. It is a sequence of
// entries, each a length-prefixed key followed by length-prefixed points. Several entries may have the
// same key, so the concatenation of two Packed is their sum.
type Packed []byte

// Pack serializes the table, which must not be used again.
func (t *Table) Pack() Packed {
	t.flush()
	var p packer
	var s *scratchPoints
	if t.logs {
		s = new(scratchPoints)
	}
	for _, r := range t.rows {
		p.row(r.withLogged(s))
	}
	t.rows, t.byPacked = nil, nil
	return slices.Clone(p.out)
}

type packer struct {
	out, key, points, histogram []byte
	sorted                      []*Point
	extra                       bool // the row is that of extraWeight
}

func (p *packer) row(r *row) {
	p.sorted = r.sorted(p.sorted[:0])
	p.series(&r.key, p.sorted)
}

// series appends an entry. The points must be trimmed, and in time order.
func (p *packer) series(k *weightedKey, points []*Point) {
	p.key = k.appendTo(p.key[:0])
	p.entry(points)
}

// entry is series for the key in p.key.
func (p *packer) entry(points []*Point) {
	if len(points) == 0 {
		return
	}
	p.points, p.extra = p.points[:0], Entry{key: p.key}.IsExtra()
	last := Minute(0)
	for _, point := range points {
		p.points = binary.AppendUvarint(p.points, uint64(point.Minute-last))
		for _, n := range [...]float64{point.Calls, point.Errors, point.httpErrors, point.Sampled} {
			p.points = p.appendCount(p.points, n)
		}
		p.durations(&point.Durations)
		if !point.Durations.empty() && point.ClientDurations.equal(&point.Durations) {
			p.points = append(p.points, sameHistogram)
		} else {
			p.durations(&point.ClientDurations)
		}
		last = point.Minute
	}
	p.out = grow.Doubling(p.out, len(p.key)+len(p.points)+2*binary.MaxVarintLen64)
	p.out = appendText(appendText(p.out, p.key), p.points)
}

// appendCount reverses the bytes of a number that may have a fraction, so that round numbers are short.
func (p *packer) appendCount(b []byte, n float64) []byte {
	if p.extra {
		return binary.AppendUvarint(b, bits.ReverseBytes64(math.Float64bits(n)))
	}
	return binary.AppendVarint(b, int64(n))
}

// sameHistogram replaces the length of a client's histogram that equals the server's. No histogram has
// this length.
const sameHistogram = 1

func (p *packer) durations(h *Histogram) {
	b := p.histogram[:0]
	if !h.empty() {
		b = appendNumbers(b, int64(h.SumHigh), int64(h.SumLow))
	}
	next := Bucket(0)
	for _, c := range h.Counts {
		if skipped := uint64(c.Bucket-next) << 1; c.Count == 1 {
			b = binary.AppendUvarint(b, skipped)
		} else {
			b = p.appendCount(binary.AppendUvarint(b, skipped|1), c.Count)
		}
		next = c.Bucket + 1
	}
	p.points, p.histogram = appendText(p.points, b), b
}

func appendText[T ~string | ~[]byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// appendNumbers encodes the numbers as signed, so that the negative numbers of corrections are short too.
func appendNumbers(b []byte, list ...int64) []byte {
	for _, n := range list {
		b = binary.AppendVarint(b, n)
	}
	return b
}

// appendTo puts the weight first, where Table.add finds it without decoding the rest.
func (k *weightedKey) appendTo(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, math.Float64bits(k.weight))
	for _, text := range k.texts() {
		b = appendText(b, *text)
	}
	numbers := k.numbers()
	end := keyEnd[string]{k.Environment, k.Stage, k.Facts, k.Revision}
	return end.appendTo(appendNumbers(b, numbers[:]...))
}

// keyEnd has the fields that a packed key may lack: two of format 5, and two of format 6.
type keyEnd[T string | []byte] struct {
	environment T
	stage       derived.Stage
	facts       derived.Facts
	revision    T
}

// appendTo omits the empty fields at the end.
func (k *keyEnd[T]) appendTo(b []byte) []byte {
	hasFacts := k.facts != 0 || len(k.revision) > 0
	if hasFacts || len(k.environment) > 0 || k.stage != derived.NoStage {
		b = appendNumbers(appendText(b, k.environment), int64(k.stage))
	}
	if hasFacts {
		b = appendText(binary.AppendUvarint(b, uint64(k.facts)), k.revision)
	}
	return b
}

// rekeyed returns the counts with changed keys. Several entries may then have the same key.
func (p Packed) rekeyed(change func(*Key)) (out Packed) {
	var key []byte
	for e := range p.Entries {
		k := weightedKey{e.Key(), e.Weight()}
		change(&k.Key)
		key = k.appendTo(key[:0])
		out = appendText(appendText(out, key), e.points)
	}
	return out
}

// Add adds packed counts, whose view must be at least as fine as the table's.
func (t *Table) Add(p Packed) { t.add(p, 1, nil) }

// Subtract undoes Add.
func (t *Table) Subtract(p Packed) { t.add(p, -1, nil) }

// AddMoved is like Add, but move can assign each point to another minute or skip it.
func (t *Table) AddMoved(p Packed, move func(Minute) (Minute, bool)) {
	t.add(p, 1, move)
	t.foldIfGrown()
}

func (t *Table) add(p Packed, sign float64, move func(Minute) (Minute, bool)) {
	if t.total && len(t.rows) == 0 { // a map that grows hashes its large keys again and again
		n := 0
		for range p.Entries {
			n++
		}
		t.rows, t.byPacked = make(map[weightedKey]*row, n), make(map[string]*row, n)
	}
	var one pointReader
	for e := range p.Entries {
		one.start(e)
		if !one.seek(move) { // decoding a key takes longer than skipping its points
			continue
		}
		if r := t.packedRow(e); r != nil {
			r.addRest(e, &one, sign, move)
		}
	}
}

func (r *row) addEntry(e Entry, one *pointReader, sign float64, move func(Minute) (Minute, bool)) {
	one.start(e)
	r.addRest(e, one, sign, move)
}

// addRest adds the points that a reader of an entry has left.
func (r *row) addRest(e Entry, one *pointReader, sign float64, move func(Minute) (Minute, bool)) {
	t, p, weight := r.table, &one.Point, 1.0
	if e.IsExtra() && !t.view.Weighted {
		return
	}
	if t.total && t.view.Weighted && !e.IsExtra() {
		weight = e.Weight()
	}
	weight *= 1 + t.moreTimes
	for one.nextMoved(move) {
		if t.view.Durations {
			one.histograms(t.view.Percentiles)
		}
		if !t.view.HTTPErrors {
			p.httpErrors = 0
		} else if t.total {
			p.Errors, p.httpErrors = p.Errors+p.httpErrors, 0
		}
		if sign != 1 || weight != 1 {
			p.scale(sign, weight)
		}
		if t.total && e.IsExtra() {
			p.Extrapolated, p.ExtrapolatedErrors = p.Calls, p.Errors
		}
		r.add(p)
	}
}

// scale multiplies the numbers of stored spans by a sign and by their weight.
func (p *Point) scale(sign, weight float64) {
	factor := sign * weight
	p.Extrapolated, p.ExtrapolatedErrors = (factor-sign)*p.Calls, (factor-sign)*p.Errors
	p.Calls, p.Errors, p.httpErrors, p.Sampled = factor*p.Calls, factor*p.Errors, factor*p.httpErrors, sign*p.Sampled
	p.Durations.scale(factor)
	p.ClientDurations.scale(factor)
}

// packedRow is like weightedRow, for a packed key, which is faster to look up.
func (t *Table) packedRow(e Entry) *row {
	key := e.key
	if !t.view.Weighted || t.total {
		key = key[weightBytes:]
	}
	r, ok := t.byPacked[string(key)]
	if !ok {
		if t.byPacked == nil {
			t.byPacked = map[string]*row{}
		}
		r = t.weightedRow(e.Key(), e.Weight())
		t.byPacked[string(key)] = r
		t.bytes += int64(len(key)) + 48
	}
	return r
}
