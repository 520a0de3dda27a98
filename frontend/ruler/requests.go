package ruler

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// A rule or an objective with the key requests reads the same rollups as any other, but through package traffic.

// habitsRange is the least time from which the habits of a service are learned. In a few minutes without calls, its
// background work would pass for its requests.
const habitsRange = time.Hour

// of returns the evaluator for the queries of a rule.
func (e *evaluator) of(rule *rulefile.Rule) *evaluator {
	if rule.Requests {
		return e.requests
	}
	return e
}

// callsOf returns the source for an objective.
func (e *evaluator) callsOf(id tenant.ID, i *objective.Indicator) objective.Source {
	if i.Requests {
		roles := e.withRoles()
		return requestsOf{spansOf{following{e.requests, roles, i.Operation}, id}, roles}
	}
	return spansOf{following{e, e.querier, i.Operation}, id}
}

// withRoles is a Querier whose series of rollups have roles, and whose errors are those that the pages count. Several
// series may have one key.
type withRoles struct {
	Querier
	evaluator *evaluator
}

func (e *evaluator) withRoles() withRoles { return withRoles{e.querier, e} }

// reader returns a reader for some minutes in an environment, or for nil in all. The context must select none.
func (q withRoles) reader(ctx context.Context, id tenant.ID, environment *string, from, to rollups.Minute) (_ *traffic.Reader, e traffic.Environment, err error) {
	longest := q.evaluator.longestRead(id)
	from = min(from, to-min(to, rollups.Minute(min(habitsRange, longest)/time.Minute)))
	rules := traffic.RulesOf(q.evaluator.ruler.o.Limits, id)
	rules.Exact = true // an alert cannot say that its roles were guessed
	all := traffic.NewReader(q.Querier, rules, from, to)
	if environment == nil {
		return all, e, nil
	}
	e, err = all.Environment(ctx, id, *environment)
	return traffic.NewReader(e.Source(q.Querier), rules, from, to), e, err
}

// liftEnvironment moves the environment of a rule from its context into a request, because its sidecars may lie outside.
func (q withRoles) liftEnvironment(ctx context.Context, req *rollups.Request) (context.Context, error) {
	name, selected := ctx.Value(ruleEnvironmentKey{}).(string)
	if !selected || name == derived.NoEnvironment {
		return ctx, nil
	}
	req.Environment = new(derived.EnvironmentNamed(name))
	return q.evaluator.ruler.o.InEnvironment(ctx, "")
}

// Rollups implements rollups.Source. A service that is asked for by the name of its sidecar has that name in the answer.
func (q withRoles) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	sent := *req
	sent.HTTPErrors = true
	if sent.By&(rollups.ByService|rollups.ByClient|rollups.ByServer) != 0 {
		sent.By |= rollups.ByNamespace
	}
	by := sent.By
	hasStatus := req.Subject == rollups.Operations && by&rollups.ByStatus != 0
	hasKind := req.Subject == rollups.Operations && by&rollups.ByKind != 0
	if hasStatus || hasKind { // the facts keep the durations of failures apart, and show the stand-ins
		sent.By |= traffic.ByReason
	}
	ctx, err := q.liftEnvironment(ctx, &sent)
	if err != nil {
		return nil, err
	}
	reader, _, err := q.reader(ctx, id, sent.Environment, req.From, req.To)
	if err != nil {
		return nil, err
	}
	a, err := reader.Rollups(ctx, id, &sent)
	if err != nil {
		return nil, err
	}
	for _, name := range req.Services {
		if owner := reader.Name(traffic.Service{Name: name}); !slices.Contains(req.Services, owner.Name) {
			renameService(a.Series, owner, name)
		}
	}
	if hasKind {
		giveStandInsTheirKind(a.Series)
	}
	if hasStatus {
		a.Series = statusByOutcome(a.Series, by)
	} else {
		a.Series = traffic.Regroup(a.Series, by)
	}
	return a, nil
}

// giveStandInsTheirKind keeps the failures that only an inner span records within a rule for the kind of the outer one.
func giveStandInsTheirKind(series []rollups.Series) {
	for i := range series {
		if s := &series[i]; s.Facts.Has(traffic.StandsIn) {
			s.Kind = derived.KindOf(s.Facts, s.Kind)
		}
	}
}

func renameService(series []rollups.Series, service traffic.Service, to string) {
	replace := func(name *string, namespace string) {
		if *name == service.Name && (!service.Ambiguous || namespace == service.Namespace) {
			*name = to
		}
	}
	for i := range series {
		s := &series[i]
		replace(&s.Service, s.Namespace)
		replace(&s.Client.Name, s.Client.Namespace)
		replace(&s.Server.Name, s.Server.Namespace)
	}
}

// statusByOutcome gives the error status to the calls that have failed, and to no others. It leaves only some fields in
// the keys. Where a series has both sorts of calls, as those of earlier formats do, each gets a share of its durations.
func statusByOutcome(series []rollups.Series, by rollups.Fields) (out []rollups.Series) {
	const errorStatus = int32(ptrace.StatusCodeError)
	for _, s := range series {
		failed := rollups.Series{Key: s.Only(by)}
		others := failed
		failed.Status = errorStatus
		if others.Status == errorStatus {
			others.Status = int32(ptrace.StatusCodeUnset)
		}
		for _, p := range s.Points {
			switch {
			case p.Errors <= 0:
				others.Points = append(others.Points, p)
			case p.Errors >= p.Calls:
				failed.Points = append(failed.Points, p)
			default:
				others.Points = append(others.Points, partOf(&p, p.Calls-p.Errors, 0))
				failed.Points = append(failed.Points, partOf(&p, p.Errors, p.Errors))
			}
		}
		out = append(out, others, failed)
	}
	return slices.DeleteFunc(out, func(s rollups.Series) bool { return len(s.Points) == 0 })
}

func partOf(p *rollups.Point, calls, errors float64) rollups.Point {
	part := p.Times(calls / p.Calls)
	part.Calls = calls
	part.Errors = errors
	part.ExtrapolatedErrors = p.ExtrapolatedErrors * errors / p.Errors
	return part
}

// onlyRequests is the Querier of alerting rules that count requests.
type onlyRequests struct{ withRoles }

// Rollups implements rollups.Source. A wait is a call of its peer and can fail, but it is no latency.
func (q onlyRequests) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	a, err := q.withRoles.Rollups(ctx, id, req)
	if err != nil {
		return nil, err
	}
	countsWaits := req.Subject == rollups.Edges && !req.Durations && !req.Percentiles
	a.Series = slices.DeleteFunc(a.Series, func(s rollups.Series) bool {
		return s.Role != derived.RoleRequest && (s.Role != derived.RoleWait || !countsWaits)
	})
	return a, nil
}

// requestsOf is the objective.Source of objectives that count requests.
type requestsOf struct {
	spansOf
	roles withRoles
}

// Select implements objective.Source.
func (s requestsOf) Select(ctx context.Context, service string, environment *string, from, to rollups.Minute, condition string, exceptFailed bool) (string, error) {
	reader, e, err := s.roles.reader(ctx, s.id, environment, from, to)
	if err != nil {
		return "", reasonOf(ctx, err)
	}
	if environment != nil {
		condition += fmt.Sprintf(" && (%s)", e.Condition())
	}
	if err := reader.Survey(ctx, s.id, service); err != nil {
		return "", reasonOf(ctx, err)
	}
	profile := reader.Profile(traffic.Service{Name: service})
	if exceptFailed {
		condition += " && !(" + profile.Failed() + ")"
	}
	return profile.Query(derived.RoleRequest, condition), nil
}
