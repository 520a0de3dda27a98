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

// namesOf returns the name of a span, and that under which a part without a service finds it.
func namesOf(s *zipkin.SpanModel) [2]spanOfService {
	return [2]spanOfService{{s.TraceID, s.ID, s.LocalEndpoint.ServiceName}, {s.TraceID, s.ID, noService}}
}

// completeKinds completes the parts that have the start of their span, but no kind. It leaves those that may belong to
// spans of several kinds, such as a client's and a server's.
func completeKinds(spans []*zipkin.SpanModel) {
	isPart := func(s *zipkin.SpanModel) bool { return s.Kind == noKind && !isUnset(s.Timestamp) }
	kinds := map[spanOfService]zipkin.Kind{} // "" until one is found, and noKind for several
	for _, s := range spans {
		if isPart(s) {
			kinds[namesOf(s)[0]] = ""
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
	for _, s := range slices.Backward(spans) {
		for _, name := range namesOf(s) {
			kind, wanted := kinds[name]
			if !wanted || s.Kind == noKind {
				continue
			}
			kinds[name], wholes[started{name, s.Timestamp.UnixNano()}] = s.Kind, s
			if kind != "" && kind != s.Kind {
				kinds[name] = noKind
			}
		}
	}
	for _, part := range spans {
		name := namesOf(part)[0]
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
	for _, s := range slices.Backward(spans) {
		if !isUnset(s.Timestamp) {
			for _, name := range namesOf(s) {
				timed[side{name, s.Shared}] = s
			}
		}
	}
	for _, part := range spans {
		whole := timed[side{namesOf(part)[0], part.Shared}]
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
