package write

import "slices"

// Each column chunk has a local dictionary, which holds the values of a global dictionary that the chunk
// uses. The functions in this file put the global codes of these values into m.local and return the local
// code of each value. The result is valid until the next call.

// sortedDictionary is the largest dictionary that is sorted. Sorted dictionaries have the same order in
// every row group.
const sortedDictionary = 4096

// fill grows m.remap to hold n global codes.
func (m *chunkWriter) fill(n int) {
	if len(m.remap) < n {
		m.remap = make([]uint32, n)
	}
}

// renumberSparse renumbers codes below n, where n is small enough to iterate over. The local dictionary is
// sorted.
func (m *chunkWriter) renumberSparse(codes []uint32, n int) []uint32 {
	m.fill(n)
	remap := m.remap[:n]
	defer clear(remap)
	for _, c := range codes {
		remap[c] = 1
	}
	m.local = m.local[:0]
	for c, used := range remap {
		if used != 0 {
			remap[c] = uint32(len(m.local))
			m.local = append(m.local, uint32(c))
		}
	}
	if int(m.local[len(m.local)-1]) == len(m.local)-1 { // the codes have no gaps, so they do not change
		return codes
	}
	m.codes = translated(m.codes, codes, remap)
	return m.codes
}

// numberMany renumbers codes below n, for any n.
func (m *chunkWriter) numberMany(codes []uint32, n int) []uint32 {
	m.fill(n)
	m.local, m.codes = resized(m.local, len(codes)), resized(m.codes, len(codes))
	remap, local, out, distinct := m.remap, m.local, m.codes, uint32(0)
	for i, c := range codes {
		code := remap[c]
		local[distinct] = c // kept only if c is new; this avoids an unpredictable branch
		if code == 0 {
			code = distinct + 1
		}
		distinct = max(distinct, code)
		remap[c], out[i] = code, code-1
	}
	m.local = local[:distinct]
	if distinct <= sortedDictionary && !plain(len(m.local), len(codes)) {
		slices.Sort(m.local)
		for i, c := range m.local {
			remap[c] = uint32(i)
		}
		m.codes = translated(m.codes, codes, remap)
	}
	for _, c := range m.local {
		remap[c] = 0
	}
	return m.codes
}

// resized returns a slice of n undefined elements. It reuses s if s is large enough.
func resized[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }

// translated returns table[n] for each n in numbers. It reuses dst if dst is large enough.
func translated[T int32 | uint32](dst, numbers []uint32, table []T) []uint32 {
	dst = resized(dst, len(numbers))
	for i, n := range numbers {
		dst[i] = uint32(table[n])
	}
	return dst
}
