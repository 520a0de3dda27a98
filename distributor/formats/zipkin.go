package formats

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv2"
	zipkin "github.com/openzipkin/zipkin-go/model"
	"github.com/openzipkin/zipkin-go/proto/zipkin_proto3"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/distributor/lenient"
)

var (
	// ZipkinJSON reads a list of spans of Zipkin's API in JSON, of v2 or v1.
	ZipkinJSON = inChunks(translator("Zipkin spans in JSON", decodeZipkin))

	// ZipkinProto reads a ListOfSpans of Zipkin's API v2.
	ZipkinProto = translator("Zipkin spans in protobuf", func(req []byte, report *lenient.Report) (ptrace.Traces, error) {
		if err := listOfSpans.check(req); err != nil {
			return ptrace.Traces{}, err
		}
		spans, err := zipkin_proto3.ParseSpans(req, false)
		if err != nil {
			if req = withLongIDs(req); req == nil {
				return ptrace.Traces{}, err
			}
			if spans, err = zipkin_proto3.ParseSpans(req, false); err != nil {
				return ptrace.Traces{}, err
			}
		}
		return fromZipkin(spans, report)
	})
)

// listOfSpans describes the nested messages of a ListOfSpans.
var listOfSpans = message{1: {8: {}, 9: {}, 10: {}, 11: {}}}

// withLongIDs pads 8-byte trace IDs to 16 bytes, because Zipkin allows them but its Go library does not.
// It returns nil if there are none.
func withLongIDs(req []byte) []byte {
	var list zipkin_proto3.ListOfSpans
	if err := proto.Unmarshal(req, &list); err != nil {
		return nil
	}
	found := false
	for _, s := range list.Spans {
		if len(s.TraceId) == 8 {
			s.TraceId, found = append(make([]byte, 8, 16), s.TraceId...), true
		}
	}
	if !found {
		return nil
	}
	out, err := proto.Marshal(&list)
	if err != nil {
		return nil
	}
	return out
}

// fromZipkin translates spans of the v2 model.
func fromZipkin(spans []*zipkin.SpanModel, report *lenient.Report) (ptrace.Traces, error) {
	out := ptrace.NewTraces()
	var usual, odd []*zipkin.SpanModel
	spans = slices.DeleteFunc(spans, func(s *zipkin.SpanModel) bool { return s == nil })
	spans = withinMaxTags(spans, report, func(s *zipkin.SpanModel) int { return len(s.Tags) })
	for _, s := range spans {
		respell(s, report)
	}
	completeParts(spans)
	for _, s := range spans {
		if isUnset(s.Timestamp) {
			s.Timestamp, s.Tags[noStart] = time.Unix(0, 0), "true"
		}
		if wouldBeCut(s) {
			odd = append(odd, s)
		} else {
			usual = append(usual, s)
		}
	}
	for _, group := range bySource(usual) {
		if td, err := new(zipkinv2.ToTranslator).ToTraces(group); err == nil {
			td.ResourceSpans().MoveAndAppendTo(out.ResourceSpans())
		} else {
			odd = append(odd, group...)
		}
	}
	for _, s := range odd {
		td, err := withEscapedTags(s)
		if err != nil {
			return out, err
		}
		td.ResourceSpans().MoveAndAppendTo(out.ResourceSpans())
	}
	for _, rs := range out.ResourceSpans().All() {
		rs.Resource().Attributes().RemoveIf(func(_ string, v pcommon.Value) bool { return v.Str() == noService })
	}
	dateSpans(out)
	sortTags(out)
	return out, nil
}

// sortTags orders attributes by their keys. The translator takes them from maps, so equal resources would differ, and
// nearly every span would have a layout of its own, which takes time and space in a block.
func sortTags(td ptrace.Traces) {
	type attribute struct {
		key   string
		value pcommon.Value
	}
	var list []attribute
	sortMap := func(m pcommon.Map) {
		if m.Len() < 2 {
			return
		}
		list = list[:0]
		unsorted := pcommon.NewMap()
		m.MoveTo(unsorted)
		for k, v := range unsorted.All() {
			list = append(list, attribute{k, v})
		}
		slices.SortFunc(list, func(a, b attribute) int { return strings.Compare(a.key, b.key) })
		m.EnsureCapacity(len(list))
		for _, a := range list {
			a.value.MoveTo(m.PutEmpty(a.key))
		}
	}
	for _, rs := range td.ResourceSpans().All() {
		sortMap(rs.Resource().Attributes())
	}
	eachSpan(td, func(s ptrace.Span) {
		sortMap(s.Attributes())
		for _, e := range s.Events().All() {
			sortMap(e.Attributes())
		}
	})
}

// isUnset reports whether a time was missing: in JSON it is then zero, in protobuf 1970.
func isUnset(t time.Time) bool { return t.IsZero() || t.UnixNano() == 0 }

// noService stands for a missing service name during translation. Without a name, the
// translator drops the tags that belong to the resource.
const noService = "\x00no service"

// respell writes the kind and the status in the only spellings that the translator knows.
func respell(s *zipkin.SpanModel, report *lenient.Report) {
	if s.Tags == nil {
		s.Tags = map[string]string{}
	}
	kind := report.Kind(string(s.Kind))
	if kind == ptrace.SpanKindUnspecified {
		kind = report.Kind(s.Tags[kindTag])
		delete(s.Tags, kindTag)
	}
	if s.Kind = zipkin.Kind(strings.ToUpper(kind.String())); kind == ptrace.SpanKindInternal {
		s.Tags[kindTag] = "internal"
	}
	if code, ok := s.Tags[statusTag]; ok {
		s.Tags[statusTag] = report.Status(code).String()
	}
	if s.LocalEndpoint == nil {
		s.LocalEndpoint = new(zipkin.Endpoint)
	}
	if s.LocalEndpoint.ServiceName == "" {
		s.LocalEndpoint.ServiceName = noService
	}
}

// wouldBeCut reports whether the translator would silently drop text from a span: the text after an
// annotation's only |, or a tag that is named like a link but is not one.
func wouldBeCut(s *zipkin.SpanModel) bool {
	link, ok := s.Tags["otlp.link.0"]
	return ok && strings.Count(link, "|") < 4 ||
		slices.ContainsFunc(s.Annotations, func(a zipkin.Annotation) bool { return strings.Count(a.Value, "|") == 1 })
}

// bySource groups spans that have equal resource and scope tags. The translator takes these tags from a
// service's first span and drops them from the others.
func bySource(spans []*zipkin.SpanModel) [][]*zipkin.SpanModel {
	var out [][]*zipkin.SpanModel
	groups := map[string]int{}
	var from []byte
	for _, s := range spans {
		from = appendSource(from[:0], s.Tags)
		i, ok := groups[string(from)]
		if !ok {
			i = len(out)
			groups[string(from)], out = i, append(out, nil)
		}
		out[i] = append(out[i], s)
	}
	return out
}

// isOfSource reports whether a tag may belong to a resource or a scope.
func isOfSource(tag string) bool {
	first, rest, dotted := strings.Cut(tag, ".")
	switch first {
	case "aws", "cloud", "container", "deployment", "device", "faas", "host", "k8s", "opencensus", "os", "process", "service",
		"telemetry", "webengine":
		return dotted
	case "otel":
		return strings.HasPrefix(rest, "library.") || strings.HasPrefix(rest, "scope.")
	}
	return first == "otlp" && strings.HasPrefix(rest, "service.")
}

// appendSource appends a text that is equal for spans with equal tags of resources and scopes.
func appendSource(b []byte, tags map[string]string) []byte {
	keys := make([]string, 0, 32)
	for k := range tags {
		if isOfSource(k) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	for _, k := range keys {
		b = append(append(b, k...), 0)
		b = append(append(b, tags[k]...), 0)
	}
	return b
}

// withEscapedTags translates a span that the translator may reject. The translator parses annotations with
// several | as events from the Collector's Zipkin exporter, and otlp.link tags as its links. If that fails
// or loses text, they are kept as plain text.
func withEscapedTags(s *zipkin.SpanModel) (ptrace.Traces, error) {
	translate := func() (ptrace.Traces, error) {
		return new(zipkinv2.ToTranslator).ToTraces([]*zipkin.SpanModel{s})
	}
	if td, err := translate(); err == nil && !wouldBeCut(s) {
		return td, nil
	}
	notes, links := s.Annotations, map[string]string{}
	s.Annotations, s.Tags = nil, maps.Clone(s.Tags)
	maps.DeleteFunc(s.Tags, func(k, v string) bool {
		is := strings.HasPrefix(k, "otlp.link.")
		if is {
			links[k] = v
		}
		return is
	})
	td, err := translate()
	if err != nil {
		return td, err
	}
	span := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
	for _, n := range notes {
		e := span.Events().AppendEmpty()
		e.SetTimestamp(pcommon.NewTimestampFromTime(n.Timestamp))
		e.SetName(n.Value)
	}
	for k, v := range links {
		span.Attributes().PutStr(k, v)
	}
	return td, nil
}
