package promapi

import (
	"math"
	"net/http"
	"strconv"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/internal/engine/promeval"
)

// answer is a successful response.
type answer struct {
	promeval.Notes
	data func(*jsonenc.Encoder)
}

func begin(w http.ResponseWriter, code int) *jsonenc.Encoder {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(code)
	return jsonenc.New(w)
}

func (a *answer) write(w http.ResponseWriter) {
	frontend.SetCompleteness(w.Header(), &a.Completeness)
	if missing := frontend.IncompleteMessage(&a.Completeness); missing != "" {
		a.Warnings = append([]string{missing}, a.Warnings...) // clew query expects it first
	}
	e := begin(w, http.StatusOK)
	e.Object()
	e.Key("status")
	e.Str("success")
	e.Key("data")
	a.data(e)
	if len(a.Warnings) > 0 {
		e.Key("warnings")
		writeList(e, a.Warnings, (*jsonenc.Encoder).Str)
	}
	if len(a.Infos) > 0 {
		e.Key("infos")
		writeList(e, a.Infos, (*jsonenc.Encoder).Str)
	}
	e.EndObject()
	e.Close()
}

// errorTypes maps HTTP statuses to Prometheus's error types.
var errorTypes = map[int]string{
	http.StatusBadRequest: "bad_data", http.StatusUnsupportedMediaType: "bad_data", http.StatusUnprocessableEntity: "execution",
	http.StatusGatewayTimeout: "timeout", frontend.StatusClientGone: "canceled",
	http.StatusServiceUnavailable: "unavailable", http.StatusTooManyRequests: "unavailable",
}

func writeError(w http.ResponseWriter, code int, msg string) {
	kind, ok := errorTypes[code]
	if !ok {
		kind = "internal"
	}
	e := begin(w, code)
	writeTexts(e, "status", "error", "errorType", kind, "error", msg)
	e.Close()
}

// writeTexts writes an object from alternating keys and string values.
func writeTexts(e *jsonenc.Encoder, pairs ...string) {
	e.Object()
	for i := 0; i < len(pairs); i += 2 {
		e.Key(pairs[i])
		e.Str(pairs[i+1])
	}
	e.EndObject()
}

func writeList[T any](e *jsonenc.Encoder, list []T, write func(*jsonenc.Encoder, T)) {
	e.Array()
	for _, one := range list {
		write(e, one)
	}
	e.EndArray()
}

func writeLabels(e *jsonenc.Encoder, set labels.Labels) {
	e.Object()
	set.Range(func(l labels.Label) {
		e.Name(l.Name)
		e.Str(l.Value)
	})
	e.EndObject()
}

// writeValue writes a query result. resultType comes first, for clients with streaming parsers.
func writeValue(e *jsonenc.Encoder, v parser.Value) {
	var b []byte
	point := func(e *jsonenc.Encoder, p promql.FPoint) {
		b = append(appendValue(append(appendTime(append(b[:0], '['), p.T), ',', '"'), p.F), '"', ']')
		e.Raw(b)
	}
	native := func(e *jsonenc.Encoder, p promql.HPoint) {
		b = append(appendHistogram(append(appendTime(append(b[:0], '['), p.T), ','), p.H), ']')
		e.Raw(b)
	}
	metric := func(set labels.Labels) {
		e.Object()
		e.Key("metric")
		writeLabels(e, set)
	}
	e.Object()
	e.Key("resultType")
	e.Str(string(v.Type()))
	e.Key("result")
	switch v := v.(type) {
	case promql.Vector:
		writeList(e, v, func(e *jsonenc.Encoder, s promql.Sample) {
			if metric(s.Metric); s.H != nil {
				e.Key("histogram")
				native(e, promql.HPoint{T: s.T, H: s.H})
			} else {
				e.Key("value")
				point(e, promql.FPoint{T: s.T, F: s.F})
			}
			e.EndObject()
		})
	case promql.Matrix:
		writeList(e, v, func(e *jsonenc.Encoder, s promql.Series) {
			if metric(s.Metric); len(s.Floats) > 0 {
				e.Key("values")
				writeList(e, s.Floats, point)
			}
			if len(s.Histograms) > 0 {
				e.Key("histograms")
				writeList(e, s.Histograms, native)
			}
			e.EndObject()
		})
	case promql.Scalar:
		point(e, promql.FPoint{T: v.T, F: v.V})
	case promql.String:
		e.Array()
		e.Raw(appendTime(nil, v.T))
		e.Str(v.V)
		e.EndArray()
	}
	e.EndObject()
}

// boundaryRules has Prometheus's numbers for whether a bucket includes its lower and its upper bound.
var boundaryRules = map[[2]bool]byte{{false, true}: '0', {true, false}: '1', {false, false}: '2', {true, true}: '3'}

// appendHistogram appends a native histogram, without its empty buckets.
func appendHistogram(b []byte, h *histogram.FloatHistogram) []byte {
	b = appendValue(append(b, `{"count":"`...), h.Count)
	b = append(appendValue(append(b, `","sum":"`...), h.Sum), '"')
	first := true
	for it := h.AllBucketIterator(); it.Next(); {
		bucket := it.At()
		if bucket.Count == 0 {
			continue
		}
		if b = append(b, ','); first {
			b, first = append(b, `"buckets":[`...), false
		}
		b = append(b, '[', boundaryRules[[2]bool{bucket.LowerInclusive, bucket.UpperInclusive}])
		for _, v := range [...]float64{bucket.Lower, bucket.Upper, bucket.Count} {
			b = append(appendValue(append(b, ',', '"'), v), '"')
		}
		b = append(b, ']')
	}
	if !first {
		b = append(b, ']')
	}
	return append(b, '}')
}

// appendTime appends milliseconds as seconds.
func appendTime(b []byte, ms int64) []byte {
	if ms%1000 == 0 {
		return strconv.AppendInt(b, ms/1000, 10)
	}
	return strconv.AppendFloat(b, float64(ms)/1000, 'f', 3, 64)
}

func appendValue(b []byte, v float64) []byte {
	if size := math.Abs(v); size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.AppendFloat(b, v, 'e', -1, 64)
	}
	return strconv.AppendFloat(b, v, 'f', -1, 64)
}
