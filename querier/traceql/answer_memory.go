package traceql

import "unsafe"

// bytesOf returns the memory of a slice. more, if not nil, returns the memory that an element refers to.
func bytesOf[T any](list []T, more func(*T) int64) int64 {
	var one T
	n := int64(cap(list)) * int64(unsafe.Sizeof(one))
	for i := 0; more != nil && i < len(list); i++ {
		n += more(&list[i])
	}
	return n
}

func (v *Value) bytes() int64     { return int64(len(v.S)) + bytesOf(v.A, (*Value).bytes) }
func (a *Attribute) bytes() int64 { return a.Value.bytes() }

// MemoryUsed estimates the memory of the answer in bytes.
func (a *SearchAnswer) MemoryUsed() int64 {
	return bytesOf(a.Traces, func(t *TraceMatch) int64 { return bytesOf(t.Services, nil) + SpansetBytes(t.Spansets) })
}

// SpansetBytes estimates the memory of spansets in bytes.
func SpansetBytes(sets []Spanset) int64 {
	return bytesOf(sets, func(set *Spanset) int64 {
		return bytesOf(set.Attributes, (*Attribute).bytes) + bytesOf(set.Spans, func(s *SpanMatch) int64 {
			return int64(len(s.Name)) + bytesOf(s.Attributes, (*Attribute).bytes)
		})
	})
}

// MemoryUsed estimates the memory of the answer in bytes.
func (a *MetricsAnswer) MemoryUsed() int64 {
	return bytesOf(a.Series, func(s *Series) int64 {
		return bytesOf(s.Labels, (*Attribute).bytes) + bytesOf(s.Points, nil) +
			bytesOf(s.Exemplars, func(e *Exemplar) int64 { return bytesOf(e.Labels, (*Attribute).bytes) })
	})
}

// MemoryUsed estimates the memory of the answer in bytes.
func (a *TagNamesAnswer) MemoryUsed() int64 {
	return bytesOf(a.Scopes, func(s *ScopeNames) int64 {
		return bytesOf(s.Names, func(name *string) int64 { return int64(len(*name)) })
	})
}

// MemoryUsed estimates the memory of the answer in bytes.
func (a *TagValuesAnswer) MemoryUsed() int64 { return bytesOf(a.Values, (*Value).bytes) }
