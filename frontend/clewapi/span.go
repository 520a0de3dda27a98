package clewapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/errorgroups"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// maxTriedPeers is how many of a service's dependencies a span is compared with. Each takes a search in its trace.
const maxTriedPeers = 50

// spanAnswer says under which names the pages count a span.
type spanAnswer struct {
	answer
	Operation namedOperation `json:"operation"`
	// Role is what most such spans of the service count as.
	Role derived.Role `json:"role"`
	// OtherEnvironment is the span's environment, or "<none>", if the request selects another.
	OtherEnvironment string `json:"otherEnvironment,omitempty"`
	// Dependency is what the span calls, or the queue whose messages it consumes.
	Dependency *namedDependency `json:"dependency,omitempty"`
	// Groups has the IDs of its error groups, and Handled those of the exceptions that it logged in a successful request.
	Groups  []string `json:"groups,omitempty"`
	Handled []string `json:"handled,omitempty"`
}

// storedSpan finds one span by its IDs.
type storedSpan struct {
	reader    spans.Reader
	selection spans.Selection
	is        string // its TraceQL condition
	fields    string // what find selects
}

// find returns the span if it meets a condition, or else nil.
func (s storedSpan) find(ctx context.Context, condition string) (*spans.Span, error) {
	s.selection.Query = filterOf(s.is, condition) + " | select(" + s.fields + ")"
	found, err := s.reader.First(ctx, s.selection)
	if err != nil || len(found.Traces) == 0 {
		return nil, err
	}
	return new(spans.Of(&found.Traces[0].Spansets[0].Spans[0])), nil
}

// span returns the service, operation, dependency and error groups of a span in a time range. Like a lookup by ID, it
// covers all environments.
func (a *api) span(r *http.Request, t tenant.ID) (answerer, error) {
	ctx, v, out := frontend.AllEnvironments(r.Context()), r.URL.Query(), &spanAnswer{}
	id, err := trace.ParseID(v.Get("trace"))
	if err != nil {
		return nil, frontend.BadParam("trace", "%.80q: want a trace ID in hexadecimal digits", v.Get("trace"))
	}
	spanID, err := spanIDParam(v, "span")
	if err != nil {
		return nil, err
	}
	w, _, err := a.window(v, t, 0)
	if err != nil {
		return nil, err
	}
	stored := storedSpan{
		reader:    spans.Reader{Source: a.q, Tenant: t, OnRead: out.addCompleteness},
		selection: spans.Selection{Within: storage.TimeRange{Start: uint64(w.From.Time().UnixNano()), End: uint64(w.To.Time().UnixNano())}, Sample: spans.ByID([]trace.ID{id}), Page: 1},
		is:        fmt.Sprintf("trace:id = %q && span:id = %q", id, spanID),
		fields:    "resource.service.name, resource.service.namespace, span:operation, span:environment, kind, span:class",
	}
	s, err := stored.find(ctx, "true")
	if err != nil {
		return nil, err
	}
	if s == nil {
		return nil, frontend.NotFoundError(&out.completeness)
	}
	sender := rollups.Node{Name: cmp.Or(s.Service, trace.UnknownService), Namespace: s.Namespace}
	reader := a.readRoles(t, w, &out.answer)
	if err := reader.Survey(ctx, t, sender.Name); err != nil {
		return nil, err
	}
	all, err := busiest(ctx, reader, t, w, rollups.Request{By: rollups.ByService | rollups.ByNamespace}, &out.answer)
	if err != nil {
		return nil, err
	}
	services := namespacesOf(all)
	owner := reader.Owner(sender)
	service := services.Service(owner.Name, owner.Namespace)
	out.Role = reader.Profile(service).RoleOf(sender, s.Operation, int32(s.Kind), derived.Class(s.AsText("span:class")))
	out.Operation = namedOperation{service.Name, service.Qualifier(), s.Operation, traffic.KindName(int32(s.Kind))}
	if _, selected := frontend.EnvironmentOf(r.Context()); selected {
		e, err := frontend.SelectedSpans(r.Context())
		if err != nil {
			return nil, err
		}
		if own := s.AsText("span:environment"); !e.Includes(own, sender.Name) {
			out.OtherEnvironment = cmp.Or(own, derived.NoEnvironment)
		}
	}
	start := time.Unix(0, int64(s.Start))
	if s.Kind == ptrace.SpanKindClient || s.Kind == ptrace.SpanKindProducer || s.Kind == ptrace.SpanKindConsumer {
		out.Dependency, err = a.dependencyOf(ctx, stored, start, services, out)
		if err != nil {
			return nil, err
		}
	}
	req := errorgroups.Request{Rules: a.fe.Derived(t), Start: start, End: start.Add(time.Millisecond), Service: s.Service, Part: stored.is, Traces: stored.selection.Sample}
	_, req.MaxTraces = a.fe.SearchLimits(t)
	if req.Overrules, err = reader.Overrules(ctx, t, sender.Name); err != nil {
		return nil, err
	}
	reader.AddUnanswered(req.Overrules)
	errors, err := errorgroups.Find(ctx, a.q, t, req)
	if err != nil {
		return nil, err
	}
	out.addCompleteness(&errors.Completeness)
	out.Groups, out.Handled = groupIDs(errors.Groups), groupIDs(errors.Handled)
	return out, nil
}

// dependencyOf compares a span with the dependencies that its service had in the minute of its start.
func (a *api) dependencyOf(ctx context.Context, s storedSpan, start time.Time, services traffic.Namespaces, out *spanAnswer) (*namedDependency, error) {
	req := rollups.Request{Subject: rollups.Edges, By: rollups.ByClient | rollups.ByServer, Services: []string{out.Operation.Service}}
	edges, err := busiest(ctx, out.reader, s.reader.Tenant, servicemap.WholeMinutes(start, start.Add(1), a.now()), req, &out.answer)
	if err != nil {
		return nil, err
	}
	nodes := dependenciesOf(edges, services)
	for _, n := range nodes[:min(len(nodes), maxTriedPeers)] {
		condition := spanfilter.Naming(n)
		if n.Kind == rollups.Queue {
			condition = fmt.Sprintf("(%s || %s)", condition, spanfilter.Consumers(n))
		}
		found, err := s.find(ctx, condition)
		if err != nil || found != nil {
			return &namedDependency{n.Name, n.Kind.String()}, err
		}
	}
	return nil, nil
}

func groupIDs(groups []*errorgroups.Group) (ids []string) {
	for _, g := range groups {
		ids = append(ids, g.ID)
	}
	return ids
}
