package engine

import (
	"unsafe"

	"github.com/clewtrace/clew/querier/traceql"
)

// MemoryUsed estimates what the query has gathered takes.
func (m *Metrics) MemoryUsed() (n int64) {
	for _, c := range m.counts {
		n += c.memoryUsed()
	}
	return n
}

// memoryUsed has those values that the counter has met first: so each counts once in a query.
func (c *compareCounter) memoryUsed() (n int64) {
	for _, of := range c.fields {
		of.keepsValues()
		n += int64(c.fieldBytes(&of.field) + 8*(cap(of.counts)+cap(of.seen)) + of.valueBytes)
	}
	n += 4 * int64(cap(c.sums))
	for _, t := range c.tables {
		n += int64(cap(t.values))*int64(unsafe.Sizeof(groupValue{})) + 8*int64(len(t.byGroup))
	}
	return n
}

// MemoryUsed estimates what the values take.
func (v *Values) MemoryUsed() int64 {
	return v.texts.bytes + int64(len(v.others))*int64(unsafe.Sizeof(traceql.Value{}))
}
