package traceql

import (
	"errors"
	"fmt"
	"sync/atomic"
	"unsafe"

	"github.com/clewtrace/clew/internal/setting"
)

// Memory is a budget for the spans in the answer to one search. It is safe for concurrent
// use.
type Memory struct {
	most setting.Bytes
	held atomic.Int64
}

// NewMemory returns an unused budget of the given size. 0 means no limit.
func NewMemory(most setting.Bytes) *Memory { return &Memory{most: most} }

// MemoryError reports that the answer to a search would use too much memory.
type MemoryError struct{ *RequestError }

// Unwrap returns the underlying *RequestError.
func (e *MemoryError) Unwrap() error { return e.RequestError }

// IsMemoryError reports whether err is a MemoryError.
func IsMemoryError(err error) bool { return errors.As(err, new(*MemoryError)) }

// Take charges the budget for spansets that are kept for the answer. Once the budget is exceeded, every
// call returns an error. Strings are not counted, because many spans share them.
func (m *Memory) Take(sets []Spanset) error {
	attributes, spans := 0, 0
	for i := range sets {
		attributes, spans = attributes+cap(sets[i].Attributes), spans+cap(sets[i].Spans)
		for k := range sets[i].Spans {
			attributes += cap(sets[i].Spans[k].Attributes)
		}
	}
	held := m.held.Add(int64(attributes)*int64(unsafe.Sizeof(Attribute{})) + int64(spans)*int64(unsafe.Sizeof(SpanMatch{})) + int64(cap(sets))*int64(unsafe.Sizeof(Spanset{})))
	if m.most == 0 || held <= int64(m.most) {
		return nil
	}
	return &MemoryError{&RequestError{Field: "q", Reason: fmt.Sprintf("the spans in the answer would take more than %s of memory (querier.max_memory_bytes); ask for fewer traces (limit), or for fewer spans of each (spss)", m.most)}}
}
