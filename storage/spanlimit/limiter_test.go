package spanlimit

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func field(number protowire.Number, content ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(content...))
}

func empty(number protowire.Number, n int) []byte { return bytes.Repeat(field(number), n) }

func spanWith(content ...[]byte) []byte {
	return field(2, field(1, bytes.Repeat([]byte{1}, 16)), field(2, bytes.Repeat([]byte{1}, 8)), slices.Concat(content...))
}

func request(spans ...[]byte) []byte { return field(1, field(2, spans...)) }

func text(key, value string) []byte {
	return field(9, field(1, []byte(key)), field(2, field(1, []byte(value))))
}

var usual = spanWith(text("http.request.method", "GET"), text("url.path", "/cart"))

func TestPartsOfOneSpan(t *testing.T) {
	inSpan := func(content []byte) []byte { return request(spanWith(content)) }
	for name, with := range map[string]func(parts int) []byte{
		"attributes":          func(n int) []byte { return inSpan(empty(9, n)) },
		"events":              func(n int) []byte { return inSpan(empty(11, n)) },
		"links":               func(n int) []byte { return inSpan(empty(13, n)) },
		"attributes of event": func(n int) []byte { return inSpan(field(11, empty(3, n-1))) },
		"attributes of link":  func(n int) []byte { return inSpan(field(13, empty(4, n-1))) },
		"array":               func(n int) []byte { return inSpan(field(9, field(2, field(5, empty(1, n-1))))) },
		"map in array":        func(n int) []byte { return inSpan(field(9, field(2, field(5, field(1, field(6, empty(1, n-2))))))) },
		"all together":        func(n int) []byte { return inSpan(slices.Concat(empty(9, n-2), field(11), field(13))) },
		"resource":            func(n int) []byte { return field(1, field(2, usual), field(1, empty(1, n))) },
		"scope":               func(n int) []byte { return request(field(1, empty(3, n)), usual) },
	} {
		b := NewBudget(0)
		req := slices.Concat(request(usual), with(100_000), request(usual))
		if got := Traces.Limit(req, &b); !bytes.Equal(got, req) || b.Dropped != nil {
			t.Errorf("%s at the limit: dropped %v", name, b.Dropped)
		}
		b = NewBudget(1 << 40)
		got := Traces.Limit(slices.Concat(request(usual), with(100_001), request(usual)), &b)
		if !bytes.Equal(got, bytes.Repeat(request(usual), 2)) || !maps.Equal(b.Dropped, map[string]int{"too_many_parts": 1}) {
			t.Errorf("%s above the limit: %d bytes are left, dropped %v", name, len(got), b.Dropped)
		}
	}
}

func TestBudgetOfRequest(t *testing.T) {
	var manyKeys []byte
	for i := range 2000 {
		var attributes []byte
		for k := range 250 {
			attributes = append(attributes, text(fmt.Sprint("user.", i, ".", k), "")...)
		}
		manyKeys = append(manyKeys, spanWith(attributes)...)
	}
	for name, c := range map[string]struct {
		before []byte
		reason string
	}{
		"spans just under the limit": {request(bytes.Repeat(spanWith(empty(9, 99_000)), 20)), "request_too_large"},
		"different keys":             {request(manyKeys), "request_too_large"},
		"empty spans":                {request(empty(2, 2_000_000)), "invalid_trace_id"},
		"empty scopes":               {field(1, empty(2, 2_000_000)), ""},
		"empty resources":            {empty(1, 2_000_000), ""},
	} {
		b := NewBudget(32 << 20)
		got := Traces.Limit(slices.Concat(c.before, request(usual)), &b)
		if len(got) > len(c.before)/5 || !bytes.HasSuffix(got, request(usual)) || c.reason != "" && b.Dropped[c.reason] == 0 {
			t.Errorf("%s: %d of %d bytes are left, dropped %v", name, len(got), len(c.before), b.Dropped)
		}
	}
}

// usualRequest has spans with 15 attributes.
func usualRequest(spans int) []byte {
	var attributes []byte
	for k := range 15 {
		attributes = append(attributes, text(fmt.Sprint("attribute.", k), "value")...)
	}
	return request(bytes.Repeat(spanWith(attributes), spans))
}

func TestUsualRequestsPass(t *testing.T) {
	req := usualRequest(40_000)
	b := NewBudget(8 * int64(len(req)))
	if got := Traces.Limit(req, &b); !bytes.Equal(got, req) || b.Dropped != nil {
		t.Errorf("dropped %v", b.Dropped)
	}
	req = usualRequest(8192)
	b = NewBudget(128 << 20)
	if got := Traces.Limit(req, &b); &got[0] != &req[0] {
		t.Error("a batch of the Collector is copied")
	}
}

func TestMalformedRequestStaysMalformed(t *testing.T) {
	b := NewBudget(0)
	cut := []byte{1<<3 | 2, 100, 1}
	if got := Traces.Limit(slices.Concat(request(spanWith(empty(9, 200_000))), cut), &b); !bytes.Equal(got, cut) {
		t.Errorf("%d bytes are left", len(got))
	}
}

func BenchmarkLimit(b *testing.B) {
	req := usualRequest(8192)
	for b.Loop() {
		budget := NewBudget(1 << 30)
		Traces.Limit(req, &budget)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/8192, "ns/span")
}
