package index

import "slices"

// Texts are some byte strings. They stand by their numbers in a list that the chunks of a block share: a day of
// blocks has millions, and as slices each would be followed whenever garbage is collected.
type Texts struct {
	all     [][]byte
	numbers []uint32
}

// NewTexts returns n of them.
func NewTexts(n int, text func(i int) []byte) *Texts {
	t := &Texts{make([][]byte, n), make([]uint32, n)}
	for i := range n {
		t.all[i], t.numbers[i] = text(i), uint32(i)
	}
	return t
}

// Len is how many they are; a nil *Texts has none.
func (t *Texts) Len() int {
	if t == nil {
		return 0
	}
	return len(t.numbers)
}

// At returns one. Do not write.
func (t *Texts) At(i int) []byte { return t.all[t.numbers[i]] }

// Each yields them in their order.
func (t *Texts) Each(yield func([]byte) bool) {
	t.Any(func(text []byte) bool { return !yield(text) })
}

// Any reports whether one fits.
func (t *Texts) Any(fits func([]byte) bool) bool {
	return slices.ContainsFunc(t.numbers, func(n uint32) bool { return fits(t.all[n]) })
}
