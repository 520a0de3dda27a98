package index

import "slices"

// Texts is a list of byte strings, stored as indexes into a table that all chunks of a block share. A day
// of blocks has millions of these strings, and as slices the garbage collector would have to scan each
// one.
type Texts struct {
	all     [][]byte
	numbers []uint32
}

// NewTexts returns the list text(0), …, text(n-1).
func NewTexts(n int, text func(i int) []byte) *Texts {
	t := &Texts{make([][]byte, n), make([]uint32, n)}
	for i := range n {
		t.all[i], t.numbers[i] = text(i), uint32(i)
	}
	return t
}

// Len returns the number of strings. A nil *Texts has none.
func (t *Texts) Len() int {
	if t == nil {
		return 0
	}
	return len(t.numbers)
}

// At returns string i. The caller must not modify it.
func (t *Texts) At(i int) []byte { return t.all[t.numbers[i]] }

// Each yields the strings in order.
func (t *Texts) Each(yield func([]byte) bool) {
	t.Any(func(text []byte) bool { return !yield(text) })
}

// Any reports whether fits is true for any of the strings.
func (t *Texts) Any(fits func([]byte) bool) bool {
	return slices.ContainsFunc(t.numbers, func(n uint32) bool { return fits(t.all[n]) })
}
