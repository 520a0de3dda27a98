package jaegerapi

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// writeErrorV3 writes an error response in the format of the v3 API.
func writeErrorV3(w http.ResponseWriter, msg string, code int) {
	setHeaders(w, nil)
	w.WriteHeader(code)
	e := encoder{jsonenc.New(w)}
	e.Object()
	e.Key("error")
	e.Object()
	e.Key("httpCode")
	e.Int(int64(code))
	e.Key("message")
	e.Str(msg)
	e.EndObject()
	e.EndObject()
	e.Close()
}

// beginV3 starts an object with one member, whose value comes next; endV3 ends it.
func beginV3(w http.ResponseWriter, c *storage.Completeness, member string) encoder {
	setHeaders(w, c)
	e := encoder{jsonenc.New(w)}
	e.Object()
	e.Key(member)
	return e
}

func (e encoder) endV3() {
	e.EndObject()
	e.Close()
}

func (a *api) v3Services(w http.ResponseWriter, r *http.Request) error {
	list, c, err := a.q.Services(r.Context(), frontend.TenantOf(r))
	if err != nil {
		return err
	}
	e := beginV3(w, &c, "services")
	e.strings(list)
	e.endV3()
	return nil
}

func (a *api) v3Operations(w http.ResponseWriter, r *http.Request) error {
	v := r.URL.Query()
	service := v.Get("service")
	if service == "" {
		return frontend.BadParam("service", "is required")
	}
	ops, c, err := a.q.Operations(r.Context(), frontend.TenantOf(r), service)
	if err != nil {
		return err
	}
	_, kind := v3Param(v, "spanKind", "span_kind")
	// Over HTTP, Jaeger reports operations without a kind as internal, because its UI requires a kind.
	e := beginV3(w, &c, "operations")
	e.operations(listOperations(ops, strings.ToLower(kind), "internal"))
	e.endV3()
	return nil
}

func (a *api) v3Summaries(w http.ResponseWriter, r *http.Request) error {
	req, err := a.searchRequest(r)
	if err != nil {
		return err
	}
	found, next, c, err := a.searchPage(r.Context(), frontend.TenantOf(r), req)
	if err != nil {
		return err
	}
	e := beginV3(w, &c, "summaries")
	e.Array()
	for i := range found {
		e.summary(&found[i])
	}
	e.EndArray()
	e.nextPageToken(next)
	e.endV3()
	return nil
}

// nextPageToken writes the token unless it is empty.
func (e encoder) nextPageToken(token string) {
	if token != "" {
		e.Key("nextPageToken")
		e.Str(token)
	}
}

// summary writes a trace summary. Clients require 32-digit IDs, and times as strings.
func (e encoder) summary(s *storage.Summary) {
	count := func(key string, n int) {
		if n != 0 {
			e.Key(key)
			e.Int(int64(n))
		}
	}
	e.Object()
	e.Key("traceId")
	e.Str(s.ID.String())
	if s.HasRoot {
		e.Key("rootServiceName")
		e.Str(s.RootService)
		e.Key("rootOperationName")
		e.Str(s.RootName)
	}
	e.Key("minStartTimeUnixNano")
	e.UintString(s.Start)
	e.Key("maxEndTimeUnixNano")
	e.UintString(s.End)
	count("spanCount", s.Spans)
	count("errorSpanCount", s.Errors)
	count("orphanSpanCount", s.Orphans)
	e.Key("services")
	e.Array()
	for _, svc := range s.Services {
		e.Object()
		e.Key("name")
		e.Str(svc.Name)
		count("spanCount", svc.Spans)
		count("errorSpanCount", svc.Errors)
		e.EndObject()
	}
	e.EndArray()
	e.EndObject()
}

func (a *api) v3Trace(w http.ResponseWriter, r *http.Request) error {
	id, raw, err := v3ByID(r)
	if err != nil {
		return err
	}
	t, c, err := a.q.Trace(r.Context(), frontend.TenantOf(r), id, storage.TimeRange{})
	if err != nil {
		return err
	}
	return a.v3Answer(w, r, []*trace.Trace{t}, raw, &c)
}

func (a *api) v3Traces(w http.ResponseWriter, r *http.Request) error {
	req, err := a.searchRequest(r)
	if err == nil && req.page.size != 0 {
		err = errTracesHaveNoPages
	}
	if err != nil {
		return err
	}
	whole, _, c, err := a.find(r.Context(), frontend.TenantOf(r), req)
	if err != nil {
		return err
	}
	return a.v3Answer(w, r, whole, req.raw, &c)
}

// v3Answer writes traces as one OTLP JSON document under "result": IDs in
// hexadecimal, enums as numbers.
func (a *api) v3Answer(w http.ResponseWriter, r *http.Request, traces []*trace.Trace, raw bool, c *storage.Completeness) error {
	if !slices.ContainsFunc(traces, func(t *trace.Trace) bool { return t != nil }) {
		err := frontend.NotFoundError(c)
		if c.Complete() {
			err = &frontend.Error{Code: http.StatusNotFound, Msg: "No traces found"}
		}
		frontend.SetCompleteness(w.Header(), c)
		return err
	}
	e := beginV3(w, c, "result")
	e.Object()
	e.Key("resourceSpans")
	e.Array()
	for _, t := range traces {
		if t == nil {
			continue
		}
		if !raw {
			t = t.Unshare()
		}
		for part := range t.Parts() {
			e.Raw(resourceSpansJSON(part))
		}
	}
	e.EndArray()
	e.EndObject()
	e.endV3()
	return nil
}

// resourceSpansJSON returns the members of the list "resourceSpans" of a trace.
func resourceSpansJSON(t *trace.Trace) []byte {
	b, err := (&ptrace.JSONMarshaler{}).MarshalTraces(trace.Decode(t))
	list, ok := bytes.CutPrefix(b, []byte(`{"resourceSpans":[`))
	if err != nil || !ok { // cannot happen: it writes to memory, and a trace has spans
		panic(fmt.Errorf("OTLP JSON begins with %.40q: %w", b, err))
	}
	return validtext.JSON(bytes.TrimSuffix(list, []byte("]}")))
}
