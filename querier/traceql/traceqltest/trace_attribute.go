package traceqltest

import "github.com/clewtrace/clew/querier/traceql"

// ofTrace is the value of trace.KEY.
func (s *span) ofTrace(key string) traceql.Value {
	own := func(s *span) traceql.Value { return asText(s.attributes[traceql.ScopeSpan][key]) }
	firstWithin := func(left, right int64) traceql.Value {
		for _, other := range s.tree.spans {
			if v := own(other); v.Type != traceql.Nil && other.left >= left && other.right <= right {
				return v
			}
		}
		return traceql.Value{}
	}
	for above := s; above != nil; above = above.parent {
		if v := own(above); v.Type != traceql.Nil {
			return v
		}
	}
	for above := s; above != nil; above = above.parent {
		if v := firstWithin(above.left, above.right); v.Type != traceql.Nil {
			return v
		}
	}
	return firstWithin(1, 2*int64(len(s.tree.spans)))
}

func asText(v traceql.Value) traceql.Value {
	list := []traceql.Value{v}
	if v.Type == traceql.Array {
		list = v.A
	}
	var texts []traceql.Value
	for _, e := range list {
		if e.Type == traceql.String && e.S != "" || isNumber(e) || e.Type == traceql.Bool {
			texts = append(texts, text(e.Text()))
		}
	}
	if len(texts) > 1 {
		return traceql.Value{Type: traceql.Array, A: texts}
	}
	return append(texts, traceql.Value{})[0]
}
