package traffic

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Environment is the spans that name an environment, and those of its sidecars that name none.
type Environment struct {
	Name string
	// Sidecars has the sorted service names of the latter.
	Sidecars []string
	// leftOut has the sorted names of the other sidecars without an environment whose applications run in this one.
	leftOut []string
}

// Environment finds the sidecars of an environment. One belongs to it if, apart from strays, its application runs nowhere
// else and has no second sidecar without an environment. The source of the reader must cover all environments.
func (r *Reader) Environment(ctx context.Context, id tenant.ID, name string) (Environment, error) {
	e := Environment{Name: name}
	if name == "" {
		return e, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	q := &reading{Reader: r, ctx: ctx, tenant: id}
	req := q.wholeRange(ByService | ByReason)
	req.Environment = new("")
	// The list of services asks like this, so live spans are counted once for both.
	req.Percentiles = true
	req.IncomingSuffice = true
	bare, err := q.read(req)
	if err != nil {
		return e, err
	}
	proxies := slices.DeleteFunc(bare.Series, func(s rollups.Series) bool { return !s.Facts.Has(derived.Proxy) })
	places, err := q.placesOfApplications(proxies)
	if err != nil {
		return e, err
	}
	applicationOf := func(proxy string) string {
		if places[proxy] != nil {
			return proxy
		}
		base, _, _ := splitMeshName(proxy)
		return base
	}
	sidecars := Spreads{}
	for _, s := range proxies {
		sidecars.Add(applicationOf(s.Service), s.Service, s.Total().Calls)
	}
	for application, own := range sidecars {
		in := places[application]
		main, hasMain := own.Home()
		if hasMain && in.IsHome(name) {
			e.Sidecars = append(e.Sidecars, main)
		} else if in[name] > 0 {
			e.leftOut = slices.AppendSeq(e.leftOut, maps.Keys(own))
		}
	}
	slices.Sort(e.Sidecars)
	slices.Sort(e.leftOut)
	return e, nil
}

// Caveat says that sidecars which may belong to e are left out. It is empty if there are none.
func (e Environment) Caveat() string {
	if len(e.leftOut) == 0 {
		return ""
	}
	return fmt.Sprintf("sidecars that name no environment and may serve several, such as %q, are left out, with the requests that only they have seen", e.leftOut[0])
}

// placesOfApplications says where the applications run that some proxies may belong to. One that is down has only strays,
// so it is where it was before.
func (q *reading) placesOfApplications(proxies []rollups.Series) (Spreads, error) {
	found := Spreads{}
	const by = ByService | ByReason | rollups.ByEnvironment
	if err := q.addPlaces(found, proxies, q.wholeRange(by)); err != nil || q.rules.Recall == 0 {
		return found, err
	}
	var down []rollups.Series
	for _, proxy := range groupBy(proxies, func(s rollups.Series) string { return s.Service }) {
		var total rollups.Point
		for _, s := range proxy {
			total.Add(&s.Points[0])
		}
		base, _, _ := splitMeshName(proxy[0].Service)
		spans := cmp.Or(found[proxy[0].Service].total(), found[base].total())
		if areStrays(spans, total.Calls) && total.Errors > total.Calls/2 {
			down = append(down, proxy[0])
		}
	}
	return found, q.addPlaces(found, down, q.earlierRange(by, q.rules.Recall))
}

func (q *reading) addPlaces(to Spreads, proxies []rollups.Series, req *rollups.Request) error {
	if len(proxies) == 0 {
		return nil
	}
	for name := range namesIn(proxies) {
		base, _, _ := splitMeshName(name)
		req.Services = append(req.Services, name, base)
	}
	slices.Sort(req.Services)
	req.Services = slices.Compact(req.Services)
	a, err := q.source.Rollups(q.ctx, q.tenant, req)
	if err != nil {
		return err
	}
	for _, s := range a.Series {
		mayBeProxy := s.Facts.Has(derived.Proxy) || s.Facts.Has(derived.Guessed) && s.Environment == ""
		if mayBeProxy || s.Environment == derived.UnknownEnvironment {
			continue
		}
		to.Add(s.Service, s.Environment, s.Total().Calls)
	}
	return nil
}

// Includes reports whether the spans that have an environment and a service name belong to e.
func (e Environment) Includes(environment, service string) bool {
	_, isSidecar := slices.BinarySearch(e.Sidecars, service)
	return environment == e.Name || environment == "" && isSidecar
}

// Condition is Includes in TraceQL.
func (e Environment) Condition() traceql.FieldExpr {
	var all *traceql.Filter
	condition := all.InEnvironment(e.Name).Expr
	service := &traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}
	for _, pattern := range patternsOf(e.Sidecars) {
		named := &traceql.Binary{Op: traceql.OpRegex, L: service, R: &traceql.Literal{Value: traceql.Value{Type: traceql.String, S: pattern}}}
		condition = &traceql.Binary{Op: traceql.OpOr, L: condition, R: (&traceql.Filter{Expr: named}).InEnvironment("").Expr}
	}
	return condition
}

// patternsOf returns regular expressions that together match some names. It leaves out a name that TraceQL would refuse.
func patternsOf(names []string) (patterns []string) {
	most := traceql.DefaultLimits.Regex
	for _, name := range names {
		quoted := regexp.QuoteMeta(strings.ToValidUTF8(name, "\uFFFD"))
		if last := len(patterns) - 1; last >= 0 && len(patterns[last])+len(quoted) < most {
			patterns[last] += "|" + quoted
		} else if len(quoted) <= most {
			patterns = append(patterns, quoted)
		}
	}
	return patterns
}

// Restrict returns a query that sees only the spans of e.
func (e Environment) Restrict(q *traceql.Query) *traceql.Query {
	if len(e.Sidecars) == 0 {
		return q.InEnvironment(e.Name)
	}
	return q.Within(e.Condition())
}

// Source returns the part of a source that belongs to e. It ignores Request.Environment.
func (e Environment) Source(all rollups.Source) rollups.Source { return environmentSource{e, all} }

type environmentSource struct {
	Environment
	all rollups.Source
}

// Rollups reads twice, because grouping by environment would miss a rare one.
func (e environmentSource) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	own := *req
	own.Environment = &e.Name
	a, err := e.all.Rollups(ctx, id, &own)
	if err != nil || len(e.Sidecars) == 0 || req.Exemplars > 0 {
		return a, err
	}
	bare := *req
	bare.Environment = new("")
	bare.By |= rollups.ByService
	if req.Subject == rollups.Edges {
		bare.By = req.By | rollups.ByClient | rollups.ByServer
	}
	more, err := e.all.Rollups(ctx, id, &bare)
	if err != nil {
		return nil, err
	}
	for _, s := range more.Series {
		if e.Includes("", SenderOf(&s.Key, req.Subject)) {
			s.Environment = e.Name
			a.Series = append(a.Series, s)
		}
	}
	a.Series = Regroup(a.Series, req.By)
	a.Completeness = storage.MergeCompleteness(&a.Completeness, &more.Completeness)
	return a, nil
}

// SenderOf returns the service whose span gives a series its environment.
func SenderOf(k *rollups.Key, subject rollups.Subject) string {
	switch {
	case subject == rollups.Operations:
		return k.Service
	case k.Client.Kind == rollups.Service:
		return k.Client.Name
	}
	return k.Server.Name
}

// EnvironmentKey is where a context has the environment that package frontend restricts its queries to.
type EnvironmentKey struct{}

// AllEnvironments returns a context whose queries are not restricted.
func AllEnvironments(ctx context.Context) context.Context {
	return context.WithValue(ctx, EnvironmentKey{}, nil)
}
