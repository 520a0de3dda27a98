package tempopb

import "github.com/clewtrace/clew/querier/traceql"

// Range is a QueryRangeResponse: series over time.
type Range struct {
	*traceql.MetricsAnswer
	Extra Extra
}

func (r Range) write(w *writer) {
	samples := newSampleWriter(w, r.Series)
	w.list("series")
	for i := range r.Series {
		s := &r.Series[i]
		m := w.open(1, "")
		w.keyValues(1, "labels", s.Labels)
		if len(s.Points) > 0 {
			w.list("samples")
			samples.write(s.Points)
			w.endList()
		}
		writeExemplars(w, s.Exemplars)
		w.close(m)
		w.endElement()
	}
	w.endList()
	writeMetrics(w, 2, &r.Completeness)
	writeStatus(w, &r.Completeness)
	r.Extra.write(w, &r.Completeness)
}

func writeExemplars(w *writer, list []traceql.Exemplar) {
	if len(list) == 0 {
		return
	}
	w.list("exemplars")
	for i := range list {
		x := &list[i]
		m := w.open(4, "")
		w.keyValues(1, "labels", append([]traceql.Attribute{
			{Name: "trace:id", Value: traceql.Value{Type: traceql.String, S: x.Trace.String()}},
			{Name: "span:id", Value: traceql.Value{Type: traceql.String, S: x.Span.String()}},
		}, x.Labels...))
		w.double(2, "value", x.Value)
		w.int64(3, "timestampMs", x.Time)
		w.close(m)
	}
	w.endList()
}

// Instant is a QueryInstantResponse: one value for each series.
type Instant struct {
	*traceql.MetricsAnswer
	Extra Extra
}

// isErrorSeries reports whether a series is a note of compare(), which has labels and no value.
func isErrorSeries(s *traceql.Series) bool {
	return len(s.Labels) > 0 && s.Labels[0].Name == traceql.LabelError
}

func (r Instant) write(w *writer) {
	w.list("series")
	for i := range r.Series {
		s := &r.Series[i]
		if len(s.Points) == 0 && !isErrorSeries(s) {
			continue
		}
		m := w.open(1, "")
		w.keyValues(1, "labels", s.Labels)
		if len(s.Points) > 0 {
			w.double(2, "value", s.Points[len(s.Points)-1].Value)
		}
		w.close(m)
		w.endElement()
	}
	w.endList()
	writeMetrics(w, 2, &r.Completeness)
	writeStatus(w, &r.Completeness)
	r.Extra.write(w, &r.Completeness)
}
