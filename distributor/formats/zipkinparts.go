package formats

import (
	"slices"

	zipkin "github.com/openzipkin/zipkin-go/model"
)

// Zipkin lets a sender report a span in parts, which need only the IDs. Clew merges spans that also have the same kind,
// service and start, so a part gets those from the span in its request.

// noKind and internalKind are the kinds that Zipkin lacks, as respell writes them.
const noKind, internalKind zipkin.Kind = "UNSPECIFIED", "INTERNAL"

// completeParts makes the parts of a span copies of it. The spans must have been respelled.
func completeParts(spans []*zipkin.SpanModel) {
	completeKinds(spans)
	completeStarts(spans)
}

// spanOfService names the spans that a part may belong to. With noService, these are of any service.
type spanOfService struct {
	trace   zipkin.TraceID
	id      zipkin.ID
	service string
}

func nameOf(s *zipkin.SpanModel) spanOfService {
	return spanOfService{s.TraceID, s.ID, s.LocalEndpoint.ServiceName}
}

// eachName visits spans under their own name, and under that by which a part without a service finds them. It goes
// backward, so that the first of several stays in a map.
func eachName(spans []*zipkin.SpanModel, visit func(spanOfService, *zipkin.SpanModel)) {
	for _, s := range slices.Backward(spans) {
		visit(nameOf(s), s)
		visit(spanOfService{s.TraceID, s.ID, noService}, s)
	}
}

// completeKinds completes the parts that have the start of their span, but no kind. It leaves those that may belong to
// spans of several kinds, such as a client's and a server's.
func completeKinds(spans []*zipkin.SpanModel) {
	isPart := func(s *zipkin.SpanModel) bool { return s.Kind == noKind && !isUnset(s.Timestamp) }
	kinds := map[spanOfService]zipkin.Kind{} // "" until one is found, and noKind for several
	for _, s := range spans {
		if isPart(s) {
			kinds[nameOf(s)] = ""
		}
	}
	if len(kinds) == 0 {
		return
	}
	type started struct {
		spanOfService
		start int64
	}
	wholes := map[started]*zipkin.SpanModel{}
	eachName(spans, func(name spanOfService, s *zipkin.SpanModel) {
		kind, wanted := kinds[name]
		if !wanted || s.Kind == noKind {
			return
		}
		kinds[name], wholes[started{name, s.Timestamp.UnixNano()}] = s.Kind, s
		if kind != "" && kind != s.Kind {
			kinds[name] = noKind
		}
	})
	for _, part := range spans {
		name := nameOf(part)
		if whole := wholes[started{name, part.Timestamp.UnixNano()}]; whole != nil && isPart(part) && kinds[name] != noKind {
			complete(part, whole)
		}
	}
}

// completeStarts completes the parts without a time.
func completeStarts(spans []*zipkin.SpanModel) {
	if !slices.ContainsFunc(spans, func(s *zipkin.SpanModel) bool { return isUnset(s.Timestamp) }) {
		return
	}
	type side struct {
		spanOfService
		shared bool
	}
	timed := map[side]*zipkin.SpanModel{}
	eachName(spans, func(name spanOfService, s *zipkin.SpanModel) {
		if !isUnset(s.Timestamp) {
			timed[side{name, s.Shared}] = s
		}
	})
	for _, part := range spans {
		whole := timed[side{nameOf(part), part.Shared}]
		if whole != nil && isUnset(part.Timestamp) && (part.Kind == noKind || part.Kind == whole.Kind) {
			complete(part, whole)
		}
	}
}

// complete gives a part the start, kind and service of its span.
func complete(part, whole *zipkin.SpanModel) {
	part.Timestamp, part.Kind = whole.Timestamp, whole.Kind
	if whole.Kind == internalKind {
		part.Tags[kindTag] = whole.Tags[kindTag]
	}
	if part.LocalEndpoint.ServiceName == noService {
		part.LocalEndpoint = whole.LocalEndpoint
	}
}
