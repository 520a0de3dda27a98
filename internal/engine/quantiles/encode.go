package quantiles

import (
	"encoding/binary"
	"math"
	"slices"
)

// Processes exchange histograms in this form. The first byte is the number of few, whose bins follow, or one of these
// two. They are followed by the zeros as a float, the first bin, the number of counts, and the counts as bytes or
// floats. Bins and the number of counts take two bytes. All numbers are little-endian.
const (
	smallForm = 254
	largeForm = 255

	countsHeader = 8 + 2 + 2
)

var order = binary.LittleEndian

// Append encodes the histogram.
func (h *Histogram) Append(b []byte) []byte {
	c := h.many
	if c == nil {
		b = append(b, byte(h.n))
		for _, bin := range h.few[:h.n] {
			b = order.AppendUint16(b, uint16(bin))
		}
		return b
	}
	if c.large == nil {
		b = append(b, smallForm)
	} else {
		b = append(b, largeForm)
	}
	b = order.AppendUint64(b, math.Float64bits(c.zeros))
	b = order.AppendUint16(b, uint16(c.first))
	b = order.AppendUint16(b, uint16(c.end()-c.first))
	for _, n := range c.large {
		b = order.AppendUint64(b, math.Float64bits(n))
	}
	return append(b, c.small...)
}

// Decode reverses Append, and returns the bytes that follow. ok is false if they are no histogram.
func Decode(b []byte) (h Histogram, rest []byte, ok bool) {
	if len(b) == 0 {
		return h, nil, false
	}
	form := int(b[0])
	b = b[1:]
	if form >= smallForm {
		h.many, rest = decodeCounts(b, form == largeForm)
		return h, rest, h.many != nil
	}
	if form > maxFew || len(b) < 2*form {
		return h, nil, false
	}
	h.n = uint16(form)
	for i := range form {
		h.few[i] = Bin(order.Uint16(b[2*i:]))
	}
	return h, b[2*form:], slices.Max(h.few[:]) < bins
}

// decodeCounts returns nil if the bytes are invalid.
func decodeCounts(b []byte, isLarge bool) (c *counts, rest []byte) {
	if len(b) < countsHeader {
		return nil, nil
	}
	c = &counts{zeros: math.Float64frombits(order.Uint64(b)), first: int(order.Uint16(b[8:]))}
	n := int(order.Uint16(b[10:]))
	b = b[countsHeader:]
	size := n
	if isLarge {
		size = 8 * n
	}
	hasZeroBin := c.first == 0 && n > 0
	if hasZeroBin || c.first+n > bins || len(b) < size {
		return nil, nil
	}
	if !isLarge || n == 0 {
		c.small = slices.Clone(b[:n])
		return c, b[size:]
	}
	c.large = make([]float64, n)
	for i := range c.large {
		c.large[i] = math.Float64frombits(order.Uint64(b[8*i:]))
	}
	return c, b[size:]
}
