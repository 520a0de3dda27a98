package tempopb

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/querier/traceql"
)

// noRoot stands where the service of a trace's root would, if it has none.
const noRoot = "<root span not yet received>"

// Search is a SearchResponse.
type Search struct {
	*traceql.SearchAnswer
	Extra Extra
}

func (s Search) write(w *writer) {
	w.list("traces")
	for i := range s.Traces {
		writeTrace(w, &s.Traces[i], s.Extra.Show)
		w.endElement()
	}
	w.endList()
	writeMetrics(w, 2, &s.Completeness)
	s.Extra.write(w, &s.Completeness)
}

// writeTrace writes a TraceSearchMetadata. Some clients read the spans of spanSet
// without looking whether there are any, so a set of none is left out.
func writeTrace(w *writer, t *traceql.TraceMatch, extra bool) {
	m := w.open(1, "")
	w.string(1, "traceID", t.ID.String())
	if t.HasRoot {
		w.string(2, "rootServiceName", t.RootService)
		w.string(3, "rootTraceName", t.RootName)
	} else {
		w.string(2, "rootServiceName", noRoot)
	}
	w.uint64(4, "startTimeUnixNano", t.Start)
	duration := t.End - min(t.Start, t.End) // a span may end before it starts
	w.uint32(5, "durationMs", int64(duration/uint64(time.Millisecond)))
	if extra && w.json != nil { // Tempo's message has no such field
		w.uint64(0, "durationNanos", duration)
	}
	first := true
	for i := range t.Spansets {
		if s := &t.Spansets[i]; len(s.Spans) > 0 {
			if first {
				writeSpanset(w, 6, "spanSet", s)
				w.list("spanSets")
				first = false
			}
			writeSpanset(w, 7, "", s)
		}
	}
	if !first {
		w.endList()
	}
	w.object("serviceStats")
	for _, s := range t.Services {
		entry, value := w.entry(8, s.Name)
		w.uint32(1, "spanCount", int64(s.Spans))
		w.uint32(2, "errorCount", int64(s.Errors))
		w.endEntry(entry, value)
	}
	w.endObject()
	w.close(m)
}

func writeSpanset(w *writer, num protowire.Number, name string, s *traceql.Spanset) {
	m := w.open(num, name)
	w.list("spans")
	for i := range s.Spans {
		x := &s.Spans[i]
		span := w.open(1, "")
		w.string(1, "spanID", x.ID.String())
		w.string(2, "name", x.Name)
		w.uint64(3, "startTimeUnixNano", x.Start)
		w.uint64(4, "durationNanos", x.End-min(x.Start, x.End))
		w.keyValues(5, "attributes", x.Attributes)
		w.close(span)
	}
	w.endList()
	w.uint32(2, "matched", int64(s.Matched))
	w.keyValues(3, "attributes", s.Attributes)
	w.close(m)
}
