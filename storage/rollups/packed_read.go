package rollups

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/clewtrace/clew/storage/derived"
)

// Reading a Packed never panics. It stops where the bytes are malformed, and Valid says whether they are.

// Entry is one key of a Packed, with its points.
type Entry struct{ key, points []byte }

const weightBytes = 8

// Entries yields the entries.
func (p Packed) Entries(yield func(Entry) bool) { p.entries(yield) }

func (p Packed) entries(yield func(Entry) bool) (complete bool) {
	for u := (unpacker{left: p}); len(u.left) > 0; {
		if e := (Entry{u.text(), u.text()}); u.bad || len(e.key) < weightBytes || !yield(e) {
			return false
		}
	}
	return true
}

// Weight returns the weight of each of the entry's spans. It is 1 in a view that is not weighted.
func (e Entry) Weight() float64 { return math.Float64frombits(binary.LittleEndian.Uint64(e.key)) }

// IsExtra reports whether the entry has no spans of its own. Its counts are then what the weights add to
// spans that count once in another entry, and its Weight is 0.
func (e Entry) IsExtra() bool { return e.Weight() == extraWeight }

// HasExtra reports whether any entry IsExtra.
func (p Packed) HasExtra() bool {
	return !p.entries(func(e Entry) bool { return !e.IsExtra() })
}

// HasMinute reports whether the minute of any point passes a test.
func (p Packed) HasMinute(passes func(Minute) bool) bool {
	for e := range p.Entries {
		for point := range e.Briefs {
			if passes(point.Minute) {
				return true
			}
		}
	}
	return false
}

// Key returns the entry's key.
func (e Entry) Key() Key {
	k, _ := e.decodeKey()
	return k
}

func (e Entry) decodeKey() (k Key, ok bool) {
	u := unpacker{left: e.key[weightBytes:]}
	for _, text := range k.texts() {
		*text = string(u.text())
	}
	k.Kind, k.Status, k.State = int32(u.signed()), int32(u.signed()), State(u.signed())
	k.Client.Kind, k.Server.Kind = NodeKind(u.signed()), NodeKind(u.signed())
	end := u.keyEnd()
	k.Environment = string(end.environment)
	k.Stage = end.stage
	k.Facts = end.facts
	k.Revision = string(end.revision)
	return k, !u.bad && len(u.left) == 0
}

// ByMinute yields each point of an entry as an entry of its own, which is valid during the call. It decodes no
// histogram.
func (e Entry) ByMinute(yield func(Minute, Entry) bool) {
	var r pointReader
	var point []byte
	r.start(e)
	for rest := e.points; r.next(); rest = r.u.left {
		_, skipped := binary.Uvarint(rest)
		point = append(binary.AppendUvarint(point[:0], uint64(r.Minute)), rest[skipped:len(rest)-len(r.u.left)]...)
		if !yield(r.Minute, Entry{e.key, point}) {
			return
		}
	}
}

// With appends an entry.
func (p Packed) With(e Entry) Packed { return appendText(appendText(p, e.key), e.points) }

// keyEnd reverses keyEnd.appendTo.
func (u *unpacker) keyEnd() (k keyEnd[[]byte]) {
	if len(u.left) > 0 {
		k.environment = u.text()
		k.stage = derived.Stage(u.signed())
	}
	if len(u.left) > 0 {
		k.facts = derived.Facts(u.number())
		k.revision = u.text()
	}
	return k
}

// Reader reads the points of entries. It reuses its memory for each point.
type Reader struct{ one pointReader }

// Points yields the points of an entry in time order, without their histograms.
func (r *Reader) Points(e Entry) func(yield func(*Point) bool) {
	return func(yield func(*Point) bool) {
		for r.one.start(e); r.one.next() && yield(&r.one.Point); {
		}
	}
}

// Durations returns the histogram of the current point.
func (r *Reader) Durations() *Histogram {
	r.one.histograms(true)
	return &r.one.Durations
}

// Brief is the part of a point that counts of spans need. It is several times faster to read than a Point.
type Brief struct {
	Minute    Minute
	extra     bool
	Calls     float64
	durations []byte
}

// Briefs yields the points of an entry in time order.
func (e Entry) Briefs(yield func(Brief) bool) {
	p := Brief{extra: e.IsExtra()}
	for left := e.points; len(left) > 0; {
		if size := shortPointSize(left); size > 0 && !p.extra {
			p.Minute += Minute(left[0])
			p.Calls = float64(left[1] >> 1)
			p.durations = left[shortHead : size-1]
			left = left[size:]
		} else {
			u := unpacker{left: left, extra: p.extra}
			p.Minute += Minute(u.number())
			p.Calls = u.count()
			for range 3 {
				u.number()
			}
			p.durations, _ = u.histograms()
			if u.bad {
				return
			}
			left = u.left
		}
		if !yield(p) {
			return
		}
	}
}

// Buckets returns the histogram of a point. It is valid until the next call.
func (r *Reader) Buckets(p Brief) []BucketCount {
	if !r.one.Durations.decode(p.durations, p.extra) {
		return nil
	}
	return r.one.Durations.Counts
}

// Most points are short: the minute, the four counts and the length of the histogram have one byte each, no count is
// negative, and the client's histogram is empty or the same. shortHead is the number of bytes before the histogram.
const shortHead = 6

// shortPointSize returns the size of the point with which b begins, or 0 if that is not short.
func shortPointSize(b []byte) int {
	const longOrNegative = 0x80_81_81_81_81_80
	if len(b) < 8 || binary.LittleEndian.Uint64(b)&longOrNegative != 0 {
		return 0
	}
	client := shortHead + int(b[shortHead-1])
	if client >= len(b) || b[client] > sameHistogram {
		return 0
	}
	return client + 1
}

// Valid reports whether untrusted bytes are well-formed.
func (p Packed) Valid() bool {
	var one pointReader
	return p.entries(func(e Entry) bool {
		for one.start(e); one.next(); {
			one.histograms(true)
		}
		_, ok := e.decodeKey()
		return ok && !one.u.bad && (e.Weight() >= 1 && e.Weight() <= 1<<56 || e.IsExtra())
	})
}

// pointReader decodes one point at a time, and its histograms only on demand.
type pointReader struct {
	Point
	u              unpacker
	minute         Minute
	server, client []byte
}

func (r *pointReader) start(e Entry) { r.u, r.minute = unpacker{left: e.points, extra: e.IsExtra()}, 0 }

func (r *pointReader) next() bool { return r.nextMoved(nil) }

// seek skips the points that move rejects, and reports whether any is left. move may be nil.
func (r *pointReader) seek(move func(Minute) (Minute, bool)) bool {
	for u := r.u; move != nil && len(u.left) > 0; r.u = u {
		m := r.minute + Minute(u.number())
		if _, wanted := move(m); wanted {
			break
		}
		r.minute = m
		u.skipPoint()
	}
	return len(r.u.left) > 0
}

// nextMoved reads the next point that move accepts, and gives it the minute that move returns. move may be nil.
func (r *pointReader) nextMoved(move func(Minute) (Minute, bool)) bool {
	for u := &r.u; len(u.left) > 0; u.skipPoint() {
		r.minute += Minute(u.number())
		m, wanted := r.minute, true
		if move != nil {
			m, wanted = move(m)
		}
		if wanted {
			return r.read(m)
		}
	}
	return false
}

// skipPoint skips what pointReader.read reads.
func (u *unpacker) skipPoint() {
	// A request for the last minutes skips most points of a block. Nearly all their numbers have one byte.
	if b := u.left; len(b) > 4 && (b[0]|b[1]|b[2]|b[3]|b[4])&0x80 == 0 {
		client := 5 + int(b[4])
		if client < len(b) && b[client] <= sameHistogram { // it is empty, or the same
			u.left = b[client+1:]
			return
		}
	}
	for range 4 {
		u.number()
	}
	u.histograms()
}

// read reads the rest of a point after its minute.
func (r *pointReader) read(m Minute) bool {
	u := &r.u
	r.Minute = m
	r.Calls = u.count()
	r.Errors = u.count()
	r.httpErrors = u.count()
	r.Sampled = u.count()
	r.Extrapolated = 0
	r.ExtrapolatedErrors = 0
	r.Durations.reset()
	r.ClientDurations.reset()
	r.server, r.client = u.histograms()
	return !u.bad
}

// histograms returns the encoded histograms with which a point ends.
func (u *unpacker) histograms() (server, client []byte) {
	server = u.text()
	if len(u.left) > 0 && u.left[0] == sameHistogram {
		u.left = u.left[1:]
		return server, server
	}
	return server, u.text()
}

func (r *pointReader) histograms(fine bool) {
	if !r.Durations.decode(r.server, r.u.extra) || !r.ClientDurations.decode(r.client, r.u.extra) {
		r.u, r.Durations, r.ClientDurations = unpacker{bad: true}, Histogram{}, Histogram{}
	}
	if !fine {
		r.Durations.Coarsen()
		r.ClientDurations.Coarsen()
	}
}

// reset empties the histogram, and keeps its memory.
func (h *Histogram) reset() {
	h.Counts = h.Counts[:0]
	h.SumHigh = 0
	h.SumLow = 0
}

// decode replaces the histogram, and reports whether the bytes are well-formed.
func (h *Histogram) decode(b []byte, extra bool) bool {
	if h.Counts = h.Counts[:0]; len(b) == 0 {
		return true
	}
	u := unpacker{left: b, extra: extra}
	h.SumHigh, h.SumLow = uint64(u.signed()), uint64(u.signed())
	// Long dashboards spend most of their time in this loop. It reads numbers of one byte itself, and keeps
	// its slices in local variables, which need no write barriers.
	counts, left, at, next := h.Counts, u.left, 0, uint64(0)
	for ; at < len(left) && next <= uint64(len(bounds)); next++ {
		head := uint64(left[at])
		after := uint64(0x80)
		if at+1 < len(left) && !extra {
			after = uint64(left[at+1])
		}
		hasCount := head & 1 // a branch on it would often be mispredicted
		after &= -hasCount
		count := float64(int64(1 - hasCount + after>>1))
		if head&0x80|after&0x81 == 0 {
			at += 1 + int(hasCount)
		} else {
			count = 1
			u.left = left[at:]
			if head = u.number(); head&1 != 0 {
				count = u.count()
			}
			at = len(left) - len(u.left)
		}
		next += head >> 1
		counts = append(counts, BucketCount{Bucket(next), count})
	}
	h.Counts = counts
	return !u.bad && next <= uint64(len(bounds))
}

// unpacker decodes numbers and texts. After an error, bad is set and nothing is left.
type unpacker struct {
	left  []byte
	bad   bool
	extra bool // see packer.appendCount
}

func (u *unpacker) number() uint64 {
	if b := u.left; len(b) > 0 && b[0] < 0x80 {
		u.left = b[1:]
		return uint64(b[0])
	}
	n, size := binary.Uvarint(u.left)
	if size <= 0 {
		*u = unpacker{bad: true}
		return 0
	}
	u.left = u.left[size:]
	return n
}

func (u *unpacker) signed() int64 {
	n := u.number()
	return int64(n>>1) ^ -int64(n&1)
}

func (u *unpacker) count() float64 {
	if !u.extra {
		return float64(u.signed())
	}
	if n := math.Float64frombits(bits.ReverseBytes64(u.number())); math.Abs(n) < 1<<120 {
		return n
	}
	*u = unpacker{bad: true}
	return 0
}

func (u *unpacker) text() (b []byte) {
	n := u.number()
	if n > uint64(len(u.left)) {
		*u = unpacker{bad: true}
		return nil
	}
	b, u.left = u.left[:n], u.left[n:]
	return b
}
