package otlpjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	resource "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// object is a JSON object whose values are not decoded yet.
type object map[string]json.RawMessage

// The fields of the objects around the spans. OTLP had the instrumentationLibrary names until 2022.
var (
	requestFields  = lenient.NewFields("the request", "resourceSpans")
	resourceFields = lenient.NewFields("resourceSpans", "resource", "schemaUrl", "scopeSpans", oldScopeSpans)
	scopeFields    = lenient.NewFields("scopeSpans", "scope", "instrumentationLibrary", "schemaUrl", "spans")
)

const oldScopeSpans = "instrumentationLibrarySpans"

// reader reads a request field by field.
type reader struct {
	Request
	saved    bool // the request is from a file
	kept     int  // spans
	oldNames bool // the request has oldScopeSpans
}

// read reads a request, or several that follow each other, as in a file of the Collector.
func read(body []byte, saved bool) (Request, error) {
	r := reader{saved: saved}
	var req collectortrace.ExportTraceServiceRequest
	docs, err := objectsOf(body)
	if err != nil {
		return Request{}, err
	}
	for _, doc := range docs {
		list, err := r.known(doc, requestFields).list("resourceSpans")
		if err != nil {
			return Request{}, err
		}
		for _, raw := range list {
			rs, err := r.resourceSpans(raw)
			if err != nil {
				return Request{}, fmt.Errorf("resourceSpans: %w", err)
			}
			req.ResourceSpans = append(req.ResourceSpans, rs)
		}
	}
	switch {
	case r.kept == 0 && r.WhyDropped != nil:
		return Request{}, r.WhyDropped // the fault is in how all spans are written
	case r.kept == 0:
		if r.Warning = whyEmpty(body); r.Warning != "" {
			r.Unread = lenient.Report{} // the warning explains the problem better
		}
	case r.oldNames:
		r.Warning = oldScopeSpans + " is called scopeSpans since OTLP 0.15: its spans were taken, but other backends drop them; update the SDK"
	}
	r.OTLP, err = proto.Marshal(&req)
	return r.Request, err
}

func (r *reader) known(o object, f *lenient.Fields) object { return lenient.Rename(o, f, &r.Unread) }

func (r *reader) resourceSpans(raw json.RawMessage) (*tracepb.ResourceSpans, error) {
	in, err := objectOf(raw)
	if err != nil {
		return nil, err
	}
	in = r.known(in, resourceFields)
	rs := &tracepb.ResourceSpans{Resource: new(resource.Resource)}
	if err := r.message(in, "resource", rs.Resource); err != nil {
		return nil, err
	}
	if rs.SchemaUrl, err = in.text("schemaUrl"); err != nil {
		return nil, err
	}
	for _, name := range []string{"scopeSpans", oldScopeSpans} {
		scopes, err := in.list(name)
		if err != nil {
			return nil, err
		}
		r.oldNames = r.oldNames || name == oldScopeSpans && len(scopes) > 0
		for _, raw := range scopes {
			ss, err := r.scopeSpans(raw)
			if err != nil {
				return nil, fmt.Errorf("scopeSpans: %w", err)
			}
			rs.ScopeSpans = append(rs.ScopeSpans, ss)
		}
	}
	return rs, nil
}

func (r *reader) scopeSpans(raw json.RawMessage) (*tracepb.ScopeSpans, error) {
	in, err := objectOf(raw)
	if err != nil {
		return nil, err
	}
	in = r.known(in, scopeFields)
	ss := &tracepb.ScopeSpans{Scope: new(common.InstrumentationScope)}
	for _, name := range []string{"instrumentationLibrary", "scope"} {
		if err := r.message(in, name, ss.Scope); err != nil {
			return nil, err
		}
	}
	if ss.SchemaUrl, err = in.text("schemaUrl"); err != nil {
		return nil, err
	}
	spans, err := in.list("spans")
	for _, raw := range spans {
		s := new(tracepb.Span)
		if err := r.decode(raw, s); err != nil {
			r.refuse(reasons.MalformedSpan, fmt.Errorf("span: %w", err))
			continue
		}
		r.Unread.CheckSpan(ptrace.SpanKind(s.Kind), ptrace.StatusCode(s.Status.GetCode()), s.StartTimeUnixNano, s.EndTimeUnixNano, timeUnit)
		ss.Spans = append(ss.Spans, s)
		r.kept++
	}
	return ss, err
}

// message reads a field into m, if it is there.
func (r *reader) message(o object, name string, m proto.Message) error {
	if isNull(o[name]) {
		return nil
	}
	if err := r.decode(o[name], m); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// objectsOf reads one object, or several that follow each other.
func objectsOf(body []byte) ([]object, error) {
	first, err := objectOf(body)
	if err == nil {
		return []object{first}, nil
	}
	var all []object
	for d := json.NewDecoder(bytes.NewReader(body)); ; {
		var o object
		if end := d.Decode(&o); errors.Is(end, io.EOF) && all != nil {
			return all, nil
		} else if end != nil || len(o) == 0 {
			return nil, err
		}
		all = append(all, o)
	}
}

func isNull(raw json.RawMessage) bool { return len(raw) == 0 || string(raw) == "null" }

// objectOf reads an object. Null is an empty one.
func objectOf(raw []byte) (object, error) {
	var o object
	err := json.Unmarshal(raw, &o)
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch {
	case errors.As(err, &syntax):
		return nil, fmt.Errorf("at byte %d: %w", syntax.Offset, err)
	case errors.As(err, &kind):
		return nil, fmt.Errorf("want an object, not %s", kind.Value)
	}
	return o, err
}

// list returns the elements of a list, without those that are null.
func (o object) list(name string) ([]json.RawMessage, error) {
	var all []json.RawMessage
	if !isNull(o[name]) && json.Unmarshal(o[name], &all) != nil {
		return nil, fmt.Errorf("%s: want a list", name)
	}
	return slices.DeleteFunc(all, isNull), nil
}

func (o object) text(name string) (s string, err error) {
	if !isNull(o[name]) && json.Unmarshal(o[name], &s) != nil {
		return "", fmt.Errorf("%s: want a string", name)
	}
	return s, nil
}
