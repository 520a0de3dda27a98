package clewapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/listing"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/tenant"
)

// subject is what the parameters of a request name: a service, an operation or a dependency, or the part of one that
// belongs to another. The conditions for a dependency are too long for a URL, so clients cannot send them.
type subject struct {
	// service is nil if the request names none. reader has made it, for window.
	service *traffic.Profile
	reader  *traffic.Reader
	window  servicemap.Window
	// role is empty if the request names none, or if the operation has no other.
	role derived.Role
	// outcome is empty if the request names none. Only calls and withOutcome select by it.
	outcome derived.Outcome
	// overrules is set if the outcome is that of the spans of any service.
	overrules *traffic.Overrules
	// operation has TraceQL conditions. It is empty if the request names none.
	operation []string
	// kind is the span kind among those conditions, or empty.
	kind string
	// dependency has no name if the request names none.
	dependency rollups.Node
	// byVersion is set if the route also selects a version, for which the service's proxies must be known.
	byVersion bool
}

// subjectOf reads service, serviceNamespace, role, outcome, operation, kind, incoming, dependency and dependencyKind.
func (a *api) subjectOf(ctx context.Context, t tenant.ID, v url.Values, byVersion bool, out *answer) (s subject, err error) {
	s.byVersion = byVersion
	if s.role, err = roleParam(v); err != nil {
		return s, err
	}
	if s.outcome, err = outcomeParam(v); err != nil {
		return s, err
	}
	incoming, err := frontend.BoolParam(v, "incoming")
	switch {
	case err != nil:
		return s, err
	case incoming && cmp.Or(s.role, derived.RoleRequest) != derived.RoleRequest:
		return s, frontend.BadParam("incoming", "selects requests, so leave it out with the role %s", s.role)
	case incoming && v.Get("service") != "":
		s.role = derived.RoleRequest
	case incoming: // only the totals of a service tell more
		s.operation = append(s.operation, traffic.And(traffic.AnyIncoming, traffic.ExceptProbes))
	}
	if err := s.readOperation(v); err != nil {
		return s, err
	}
	if s.dependency, err = dependencyParam(v); err != nil {
		return s, err
	}
	if err := a.findService(ctx, t, v, &s, out); err != nil || s.role == "" || !v.Has("operation") {
		return s, err
	}
	// Without the role, a query needs no facts, which older blocks have only in their spans.
	series, isWhole, err := s.readSeries(ctx, t, v, s.window.WithBefore(), out)
	if isWhole && len(series) > 0 && !slices.ContainsFunc(series, func(o rollups.Series) bool { return o.Role != s.role }) {
		s.role = ""
	}
	return s, out.unlessRefused(err, "the operation's roles are not known")
}

func roleParam(v url.Values) (derived.Role, error) {
	role := derived.Role(wordParam(v, "role"))
	if role != "" && !slices.Contains(derived.Roles, role) {
		return "", frontend.BadParam("role", "%.40q: want request, probe, wait, repeat or none", role)
	}
	return role, nil
}

// outcomeParam reads outcome, and the flag failed, which is short for one.
func outcomeParam(v url.Values) (derived.Outcome, error) {
	outcome := derived.Outcome(wordParam(v, "outcome"))
	failed, err := frontend.BoolParam(v, "failed")
	switch {
	case err != nil:
		return "", err
	case outcome != "" && !slices.Contains(derived.Outcomes, outcome):
		return "", frontend.BadParam("outcome", "%.40q: want ok, failed, refused or cancelled", outcome)
	case failed && cmp.Or(outcome, derived.OutcomeFailed) != derived.OutcomeFailed:
		return "", frontend.BadParam("failed", "selects failures, so leave it out with the outcome %s", outcome)
	case failed:
		return derived.OutcomeFailed, nil
	}
	return outcome, nil
}

// withOutcome returns the condition for the spans that count with the subject's outcome, or none if it has no outcome.
func (s subject) withOutcome() []string {
	switch {
	case s.outcome == "":
		return nil
	case s.overrules != nil:
		return []string{s.overrules.Outcome(s.outcome)}
	case s.service == nil:
		return []string{derived.OutcomeCondition(s.outcome)}
	}
	return []string{s.service.Outcome(s.outcome)}
}

func wordParam(v url.Values, name string) string {
	return strings.ToLower(strings.TrimSpace(v.Get(name)))
}

// callOutcomeAt returns the condition that edges count the call that a span makes with the subject's outcome. caller may be nil.
func (s subject) callOutcomeAt(caller *traffic.Profile) string {
	switch {
	case caller != nil:
		return caller.CallOutcome(s.outcome)
	case s.overrules != nil:
		return s.overrules.CallOutcome(s.outcome)
	}
	return spanfilter.HasCallOutcome(s.outcome)
}

// findService sets the service, the reader and the window of a subject that has its role and its outcome.
func (a *api) findService(ctx context.Context, t tenant.ID, v url.Values, s *subject, out *answer) (err error) {
	if s.window, _, err = a.window(v, t, 0); err != nil {
		return err
	}
	s.reader = a.newReader(t, s.window)
	if s.role != "" {
		out.reader = s.reader
	}
	if v.Get("service") != "" {
		s.service, err = profileOf(ctx, s.reader, t, serviceOf(v), s.role != "" || s.outcome != "" || s.byVersion)
		err = out.unlessRefused(err, "the service's sidecars and roles are not known")
	} else if s.role != "" {
		err = frontend.BadParam("role", "depends on the other spans of a service: give service too")
	} else if s.outcome != "" {
		err = s.readOverrules(ctx, t, out)
	}
	return err
}

func (s *subject) readOverrules(ctx context.Context, t tenant.ID, out *answer) error {
	all, err := s.reader.Overrules(ctx, t)
	s.overrules = &all
	return out.unlessRefused(err, traffic.LacksOverrules)
}

// profileOf returns the profile of a service. Without withRoles, it may know only the names of its spans.
func profileOf(ctx context.Context, reader *traffic.Reader, t tenant.ID, service traffic.Service, withRoles bool) (_ *traffic.Profile, err error) {
	if withRoles || service.Ambiguous {
		err = reader.Survey(ctx, t, service.Name)
	} else {
		err = reader.FindSidecars(ctx, t, service.Name)
	}
	return reader.Profile(service), err
}

// lacksFolded is what an answer says if it has counted an operation beside rollups.OtherOperations.
const lacksFolded = "the service has too many operations to count each, so some calls of an operation may be counted under " + rollups.OtherOperations

// errFolded reports that the rollups may lack some spans of an operation.
var errFolded = errors.New(lacksFolded)

func isFolded(s rollups.Series) bool { return s.Operation == rollups.OtherOperations }

// readSeries returns the result of named for the totals of the service, in all roles.
func (s subject) readSeries(ctx context.Context, t tenant.ID, v url.Values, w servicemap.Window, out *answer) (_ []rollups.Series, isWhole bool, err error) {
	series, err := readTotals(ctx, s.reader, t, w, rollups.Request{By: traffic.ByOperation | traffic.ByReason, Services: []string{s.service.Service.Name}}, out)
	series, isWhole = s.named(v, series)
	return series, isWhole, err
}

// named keeps the series of the service's operations that a request names. Unless isWhole is set, some spans of those may
// be counted under rollups.OtherOperations instead.
func (s subject) named(v url.Values, series []rollups.Series) (_ []rollups.Series, isWhole bool) {
	series = slices.DeleteFunc(ofOneService(s.service.Service, series), func(o rollups.Series) bool {
		return s.kind != "" && traffic.KindName(o.Kind) != s.kind
	})
	if !v.Has("operation") {
		return series, true
	}
	operation := v.Get("operation")
	isWhole = operation == rollups.OtherOperations || !slices.ContainsFunc(series, isFolded)
	return slices.DeleteFunc(series, func(o rollups.Series) bool { return o.Operation != operation }), isWhole
}

// counts returns the rollups of the subject's stored spans. It returns nil without a service, or if a query is not that
// for all those spans. operation has the conditions by which the query selects an operation. The result may fail with errFolded.
func (s subject) counts(ctx context.Context, t tenant.ID, v url.Values, query string, operation []string, out *answer) listing.Counts {
	if s.service == nil || query != s.query(operation...) {
		return nil
	}
	return func(r rollups.Request) ([]rollups.Series, error) {
		r.By = traffic.ByService
		if v.Has("operation") {
			r.By = traffic.ByOperation
		}
		r.Services = []string{s.service.Service.Name}
		got, err := s.reader.Rollups(ctx, t, &r)
		if err != nil {
			return nil, err
		}
		out.addCompleteness(&got.Completeness)
		series, isWhole := s.named(v, got.Series)
		if !isWhole {
			return nil, errFolded
		}
		return slices.DeleteFunc(series, func(o rollups.Series) bool { return o.Role != cmp.Or(s.role, o.Role) }), nil
	}
}

func (s *subject) readOperation(v url.Values) error {
	if v.Has("operation") { // spans without a name have the empty one
		s.operation = append(s.operation, "span:operation = "+strconv.Quote(v.Get("operation")))
	}
	kind := wordParam(v, "kind")
	if kind != "" {
		if !slices.Contains([]string{"server", "client", "producer", "consumer", "internal", "unspecified"}, kind) {
			return frontend.BadParam("kind", "%.40q: want server, client, producer, consumer, internal or unspecified", kind)
		}
		s.kind = kind
		s.operation = append(s.operation, "kind = "+kind)
	}
	return nil
}

func dependencyParam(v url.Values) (node rollups.Node, err error) {
	if v.Get("dependency") == "" {
		return node, nil
	}
	node, ok := (&servicemap.Node{Name: v.Get("dependency"), Kind: v.Get("dependencyKind")}).Dependency()
	if !ok {
		return node, frontend.BadParam("dependencyKind", "%.40q: want database, cache, queue or external", v.Get("dependencyKind"))
	}
	_, err = traceql.Parse(filterOf(spanfilter.Naming(node)))
	if err != nil {
		return node, frontend.BadParam("dependency", "%.40q cannot be searched for: %v", node.Name, err)
	}
	return node, nil
}

func serviceOf(v url.Values) traffic.Service {
	return traffic.Service{Name: v.Get("service"), Namespace: v.Get(namespaceParam), Ambiguous: v.Has(namespaceParam)}
}

// withinService returns the conditions beside the service. A dependency includes the spans that connect to it, because
// their time and their errors are its own.
func (s subject) withinService() []string {
	if s.dependency.Name == "" {
		return s.operation
	}
	return append(slices.Clone(s.operation), spanfilter.Naming(s.dependency))
}

// query returns the TraceQL for the spans of the subject's service and role that meet some conditions. It is empty if
// that is every span.
func (s subject) query(conditions ...string) string {
	switch {
	case s.service == nil:
		return filterOf(conditions...)
	case s.role == "":
		return filterOf(traffic.And(s.service.Spans(), traffic.And(conditions...)))
	}
	return s.service.Query(s.role, conditions...)
}

// calls returns the TraceQL for the spans that the pages count as the subject's calls. It is empty if the request names
// nothing.
func (s subject) calls(v url.Values) (string, error) {
	outcome := s.withOutcome()
	if s.dependency.Name != "" && s.outcome != "" {
		outcome = []string{s.callOutcomeAt(s.service)}
	}
	own := func(more ...string) string { return s.query(slices.Concat(s.operation, outcome, more)...) }
	switch side := v.Get("side"); {
	case s.dependency.Name == "" && s.role == derived.RoleProbe && len(s.operation) == 0:
		return own(s.service.ReceivedProbes()), nil
	case s.dependency.Name == "":
		return own(), nil
	case side == "consumers":
		return own(spanfilter.Consumers(s.dependency)), nil
	case side == "both":
		return own(fmt.Sprintf("(%s || %s)", spanfilter.Calls(s.dependency), spanfilter.Consumers(s.dependency))), nil
	case side != "":
		return "", frontend.BadParam("side", "%.40q: want consumers or both", side)
	case s.dependency.Kind == rollups.External:
		return traffic.Unanswered(own(spanfilter.Calls(s.dependency), traffic.ExceptProbes)), nil
	}
	return own(spanfilter.Calls(s.dependency)), nil
}
