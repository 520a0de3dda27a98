package tempopb

import (
	"math"
	"math/bits"
	"strconv"

	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/querier/traceql"
)

// sampleWriter writes the points of series. Formatting numbers is most of the cost of a large answer in JSON. All series
// have the same times, and counts and quantiles have few distinct values, so it remembers their texts.
type sampleWriter struct {
	w             *writer
	times, values textMemo
	buf           []byte
}

func newSampleWriter(w *writer, series []traceql.Series) *sampleWriter {
	s := &sampleWriter{w: w}
	if w.json != nil {
		points := 0
		for i := range series {
			points += len(series[i].Points)
		}
		s.times = newTextMemo(points, appendTime)
		s.values = newTextMemo(points, appendValue)
	}
	return s
}

// samplesAtOnce is how many points are passed to the encoder together.
const samplesAtOnce = 64

// write writes the elements of a list of samples.
func (s *sampleWriter) write(points []traceql.Point) {
	for len(points) > 0 {
		if s.w.json == nil || points[0].Time == 0 {
			s.w.sample(points[0])
			points = points[1:]
			continue
		}
		b := s.buf[:0]
		for n := min(len(points), samplesAtOnce); n > 0 && points[0].Time != 0; n-- {
			b = s.times.append(b, uint64(points[0].Time))
			b = s.values.append(b, math.Float64bits(points[0].Value))
			points = points[1:]
		}
		s.w.json.Raw(b[:len(b)-len(",")])
		s.buf = b
	}
}

// sample defines a sample. In JSON, appendTime and appendValue write the same for a time that is not 0.
func (w *writer) sample(p traceql.Point) {
	m := w.open(2, "")
	w.int64(2, "timestampMs", p.Time)
	w.double(1, "value", p.Value)
	w.close(m)
}

func appendTime(b []byte, ms uint64) []byte {
	b = append(b, `{"timestampMs":"`...)
	return append(strconv.AppendInt(b, int64(ms), 10), '"')
}

func appendValue(b []byte, value uint64) []byte {
	if value != 0 {
		b = jsonenc.AppendFloat(append(b, `,"value":`...), math.Float64frombits(value))
	}
	return append(b, "},"...)
}

// textMemo has the latest text for each hash of a number.
type textMemo struct {
	slots  []memoSlot
	shift  int // turns a hash into a slot
	format func(b []byte, number uint64) []byte
}

type memoSlot struct {
	number uint64
	length uint8    // 0 if the slot is empty
	text   [39]byte // a time has at most 37 bytes, and a value 36
}

// newTextMemo returns a memo for some uses. It takes at most 192 KiB.
func newTextMemo(uses int, format func([]byte, uint64) []byte) textMemo {
	const maxBits = 12
	n := min(bits.Len(uint(uses/4)), maxBits)
	return textMemo{make([]memoSlot, 1<<n), 64 - n, format}
}

func (m *textMemo) append(b []byte, number uint64) []byte {
	const spread = 0x9e3779b97f4a7c15
	slot := &m.slots[(number^number>>32)*spread>>m.shift]
	if slot.number != number || slot.length == 0 {
		slot.number = number
		slot.length = uint8(len(m.format(slot.text[:0], number)))
	}
	return append(b, slot.text[:slot.length]...)
}
