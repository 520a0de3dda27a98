package write

import "slices"

// A column chunk has a dictionary of its own, the local one, of the values that it uses of a
// global one. The functions here put their global codes into m.local, and return the local code of
// each value, which is valid until the next call.

// sortedDictionary is up to which size dictionaries are sorted: they have the same order in every
// row group.
const sortedDictionary = 4096

// fill makes room for n global codes.
func (m *chunkWriter) fill(n int) {
	if len(m.remap) < n {
		m.remap = make([]uint32, n)
	}
}

// renumberSparse is for codes below an n that is small enough to go through them all. The dictionary is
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
	if int(m.local[len(m.local)-1]) == len(m.local)-1 { // none is left out
		return codes
	}
	m.codes = translated(m.codes, codes, remap)
	return m.codes
}

// numberMany is for codes below any n.
func (m *chunkWriter) numberMany(codes []uint32, n int) []uint32 {
	m.fill(n)
	m.local, m.codes = resized(m.local, len(codes)), resized(m.codes, len(codes))
	remap, local, out, distinct := m.remap, m.local, m.codes, uint32(0)
	for i, c := range codes {
		code := remap[c]
		local[distinct] = c // stays if it is new: no branch, which could not be predicted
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
