package tempoapi

import (
	"encoding/binary"
	"math"
	"net/http"
	"net/url"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// fetchTrace returns the requested trace, or nil if it does not exist. It sets the headers that describe the trace.
func (a *api) fetchTrace(w http.ResponseWriter, r *http.Request, v url.Values) (*trace.Trace, storage.Completeness, error) {
	t, c, err := a.queryTrace(r, v)
	frontend.SetCompleteness(w.Header(), &c)
	if err == nil && t == nil && !c.Complete() {
		err = frontend.NotFoundError(&c) // the trace may be in a source that could not be read
	}
	if err != nil {
		return nil, c, err
	}
	a.fe.LargeTraceWarning(w.Header(), frontend.TenantOf(r), t)
	return t, c, nil
}

func (a *api) queryTrace(r *http.Request, v url.Values) (t *trace.Trace, c storage.Completeness, err error) {
	id, err := trace.ParseID(r.PathValue("id"))
	if err != nil {
		return nil, c, frontend.BadParam("traceID", "%s", err)
	}
	if _, _, err := rangeParams(v); err != nil { // validated but ignored: the whole trace is returned
		return nil, c, err
	}
	return a.q.Trace(r.Context(), frontend.TenantOf(r), id, storage.TimeRange{})
}

func (a *api) traceV1(w http.ResponseWriter, r *http.Request) error {
	t, _, err := a.fetchTrace(w, r, r.URL.Query())
	if err != nil {
		return err
	}
	if t != nil {
		t = t.Unshare()
	}
	w.Header().Set("Vary", "Accept")
	switch {
	case t == nil:
		w.WriteHeader(http.StatusNotFound)
	case wantsProto(r):
		w.Header().Set("Content-Type", typeProto)
		_, _ = t.WriteTo(w) // fails only if the client disconnected
	default:
		w.Header().Set("Content-Type", typeJSON)
		e := encoder{jsonenc.New(w)}
		e.Object()
		e.Key("batches")
		e.batches(t)
		e.EndObject()
		e.Close()
	}
	return nil
}

// filteredMessage reports that a filter has left spans out.
const filteredMessage = "the trace has more spans than q selects"

func joinClauses(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

// traceV2 returns an empty trace with status 200 if the trace does not exist.
func (a *api) traceV2(w http.ResponseWriter, r *http.Request) error {
	v, err := parameters(r)
	var f *filter
	if err == nil {
		f, err = readFilter(v)
	}
	if err != nil {
		return err
	}
	whole, c, err := a.fetchTrace(w, r, v)
	if err != nil {
		return err
	}
	t, less, err := f.apply(derived.NewContext(r.Context(), a.fe.Derived(frontend.TenantOf(r))), whole)
	if err != nil {
		return err
	}
	partial := frontend.IncompleteMessage(&c)
	if less {
		partial = joinClauses(filteredMessage, partial)
	}
	w.Header().Set("Vary", "Accept")
	if wantsProto(r) {
		w.Header().Set("Content-Type", typeProto)
		writeResponseV2(w, t, c.Bytes, partial)
		return nil
	}
	if wantsLLM(r) {
		answer := &llmTrace{trace: t, inspected: c.Bytes, partial: partial}
		limit, err := countParam(v, "max_spans", 0, math.MaxInt32)
		if err == nil && limit > 0 && t != nil {
			err = a.summarize(r, answer, whole.Unshare(), limit)
		}
		if err != nil {
			return err
		}
		w.Header().Set("Content-Type", typeLLM+"+json")
		writeLLM(w, answer)
		return nil
	}
	w.Header().Set("Content-Type", typeJSON)
	e := encoder{jsonenc.New(w)}
	e.Object()
	e.Key("trace")
	e.Object()
	if t != nil && len(t.Spans) > 0 {
		e.Key("resourceSpans")
		e.resourceSpans(t)
	}
	e.EndObject()
	e.Key("metrics")
	e.Object()
	if c.Bytes > 0 {
		e.Key("inspectedBytes")
		e.UintString(uint64(c.Bytes))
	}
	e.EndObject()
	if partial != "" {
		e.Key("status")
		e.Str("PARTIAL")
		e.Key("message")
		e.Str(partial)
	}
	e.EndObject()
	e.Close()
	return nil
}

// writeResponseV2 writes a TraceByIDResponse: trace = 1, metrics = 2 with inspectedBytes = 1,
// status = 3, message = 4. The trace is there even if it is empty.
func writeResponseV2(w http.ResponseWriter, t *trace.Trace, inspected int64, partial string) {
	if t == nil {
		t = &trace.Trace{}
	}
	w.Write(binary.AppendUvarint([]byte{1<<3 | 2}, uint64(t.WireSize())))
	_, _ = t.WriteTo(w) // fails only if the client disconnected
	var metrics []byte
	if inspected > 0 {
		metrics = binary.AppendUvarint([]byte{1 << 3}, uint64(inspected))
	}
	b := append([]byte{2<<3 | 2, byte(len(metrics))}, metrics...)
	if partial != "" {
		b = append(b, 3<<3, 1)
		b = append(binary.AppendUvarint(append(b, 4<<3|2), uint64(len(partial))), partial...)
	}
	w.Write(b)
}
