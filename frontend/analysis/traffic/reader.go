package traffic

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Rules are a tenant's settings for roles and outcomes. The zero value has the defaults.
type Rules struct {
	Derived  *derived.Rules
	Roles    []limits.RoleRule
	Outcomes []limits.OutcomeRule
	// Dismissals change no count. They are for package instrumentation.
	Dismissals []limits.Dismissal
	// Exact has older blocks scanned for their facts, so that an upgrade makes no step in the counts.
	Exact bool
	// Recall is how far a Reader looks back before its time range, for a service that may be down, and for an operation
	// that looks like a stream or has no codes. With 0 it does not.
	Recall time.Duration
}

const maxRecall = 24 * time.Hour

// Affordable returns Recall, but at most an hour for a user who is restricted to namespaces. Spans are scanned for such a
// user, so it limits the reads that most pages make.
func (r Rules) Affordable(ctx context.Context) time.Duration {
	if redact.FromContext(ctx) != nil {
		return min(r.Recall, time.Hour)
	}
	return r.Recall
}

// RulesOf returns the current rules of a tenant.
func RulesOf(l *limits.Source, id tenant.ID) Rules {
	own := l.Of(id)
	recall := min(maxRecall, cmp.Or(own.Query.MaxMetricsRange, maxRecall))
	return Rules{
		Derived: l.Derived(id), Roles: own.Metrics.RoleRules(), Outcomes: own.Metrics.OutcomeRules(), Dismissals: own.Metrics.Dismissals(), Recall: recall,
	}
}

// Reader is a rollups.Source whose series have a Role, and name a sidecar like its application.
//
// A Reader serves one page or one analysis, of one tenant, user and environment. What it must know of a whole service,
// it decides once for its time range, so that all its answers agree. It is safe for concurrent use.
type Reader struct {
	source   rollups.Source
	rules    Rules
	from, to rollups.Minute

	mu sync.Mutex
	// names has all service names of the time range. It is nil until they are needed.
	names map[string]bool
	// surveyed has the service names whose spans in the time range are in totals.
	surveyed map[string]bool
	// totals has the series of each name and namespace as they are stored, with one point.
	totals map[rollups.Node][]rollups.Series
	// owners has the service of each sidecar, and members the keys of totals by the names of their services.
	owners  map[rollups.Node]rollups.Node
	members map[string][]rollups.Node
	// owned has the same keys by their owners, and meshNamed the first sidecar with each name other than its owner's.
	owned     map[rollups.Node][]rollups.Node
	meshNamed map[string]rollups.Node
	habits    map[rollups.Node]*habits
	// hasServed says of the services that look like jobs whether they served calls within Rules.Recall.
	hasServed map[rollups.Node]bool
	// earlier has the totals within Rules.Recall, for the owners that need them.
	earlier map[rollups.Node][]rollups.Series
	// guessedUntil is the end of the last step that had guessed facts, and outdatedUntil the same for outdated ones.
	guessedUntil, outdatedUntil rollups.Minute
	// gets and bytes count the reads from blocks that the next answer reports. On cold caches, a survey makes most of them.
	gets, bytes int64
}

// NewReader returns a reader for the minutes [from, to). It can also read other minutes.
func NewReader(source rollups.Source, rules Rules, from, to rollups.Minute) *Reader {
	return &Reader{
		source: source, rules: rules, from: from, to: max(to, from+1),
		surveyed: map[string]bool{}, totals: map[rollups.Node][]rollups.Series{}, owners: map[rollups.Node]rollups.Node{},
		members: map[string][]rollups.Node{}, habits: map[rollups.Node]*habits{}, hasServed: map[rollups.Node]bool{},
		owned: map[rollups.Node][]rollups.Node{}, meshNamed: map[string]rollups.Node{},
		earlier: map[rollups.Node][]rollups.Series{},
	}
}

// Fork returns a reader of a source with the same spans. It knows what r knows now, and from then on learns by itself. A
// reader answers its requests in turn, so concurrent ones need forks.
func (r *Reader) Fork(source rollups.Source) *Reader {
	r.mu.Lock()
	defer r.mu.Unlock()
	return &Reader{
		source: source, rules: r.rules, from: r.from, to: r.to, names: r.names,
		surveyed: maps.Clone(r.surveyed), totals: maps.Clone(r.totals), owners: maps.Clone(r.owners),
		members: CloneLists(r.members), habits: maps.Clone(r.habits), hasServed: maps.Clone(r.hasServed),
		owned: CloneLists(r.owned), meshNamed: maps.Clone(r.meshNamed), earlier: CloneLists(r.earlier),
		guessedUntil: r.guessedUntil, outdatedUntil: r.outdatedUntil,
	}
}

// CloneLists returns a copy of a map, whose lists can be appended to without changing those of m.
func CloneLists[K comparable, V any](m map[K][]V) map[K][]V {
	clone := make(map[K][]V, len(m))
	for k, list := range m {
		clone[k] = slices.Clip(list)
	}
	return clone
}

// Rollups implements rollups.Source, without exemplars. Request.Services may name a service or its sidecar.
//
// Operations keep all their spans, and one may have series of several roles. An edge has the role of a probe, of a
// wait, or else of a request. Edges between a service and its own sidecar are left out.
//
// If Request.Attributes has the resource's service.version, the mesh's revision stands in for a missing one. Where only
// the sidecars know the version, their spans are the requests, and those of the application are the repeats.
func (r *Reader) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	return r.answer(ctx, id, req, nil)
}

// answer is Rollups. first, if not nil, answers the storedRequest.
func (r *Reader) answer(ctx context.Context, id tenant.ID, req *rollups.Request, first *rollups.Answer) (*rollups.Answer, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := &reading{Reader: r, ctx: ctx, tenant: id, first: first}
	stored := *req
	var err error
	if stored.Services, err = q.withSidecars(req.Services); err != nil {
		return nil, err
	}
	read := q.operations
	if req.Subject == rollups.Edges {
		read = q.edges
	}
	a, err := read(stored)
	if err != nil {
		return nil, err
	}
	a.Series = Regroup(a.Series, req.By)
	a.Completeness.AddFailed(q.failed)
	a.Completeness.Gets, a.Completeness.Bytes = r.gets, r.bytes
	r.gets, r.bytes = 0, 0
	return a, nil
}

// Caveat says for which time the answers so far may have wrong roles. It is empty if there is none.
func (r *Reader) Caveat() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	const layout = "2006-01-02 15:04 UTC"
	switch {
	case r.guessedUntil != 0:
		until := max(r.guessedUntil, r.outdatedUntil).Time().UTC().Format(layout)
		return fmt.Sprintf("some spans before %s were counted by an earlier release, so their probes, waits and repeats may count as requests", until)
	case r.outdatedUntil != 0:
		until := r.outdatedUntil.Time().UTC().Format(layout)
		return fmt.Sprintf("some spans before %s were counted by another release, which may have read their requests and outcomes differently", until)
	}
	return ""
}

// operations returns series that have their roles, and at least the fields of a request.
func (q *reading) operations(req rollups.Request) (*rollups.Answer, error) {
	a, err := q.storedOperations(req)
	if err != nil {
		return nil, err
	}
	if err := q.learnFrom(&req, a.Series); err != nil {
		return nil, err
	}
	parts, err := q.failDropped(req, q.resolve(a.Series, req.Attributes))
	if err != nil {
		return nil, err
	}
	a.Series = make([]rollups.Series, len(parts))
	for i, p := range parts {
		a.Series[i] = p.Series
	}
	return a, nil
}

// storedRequest adds to a request the fields on which all roles depend.
func storedRequest(req rollups.Request) rollups.Request {
	if req.Subject == rollups.Edges {
		req.By = req.By&^ByReason | byEnds | rollups.ByFacts
		return req
	}
	req.By |= ByService | ByReason
	req.IncomingSuffice = req.IncomingSuffice && req.By&rollups.ByOperation == 0
	return req
}

// storedOperations reads operations with all fields on which their roles depend.
func (q *reading) storedOperations(req rollups.Request) (*rollups.Answer, error) {
	req = storedRequest(req)
	a, err := q.read(&req)
	if err != nil {
		return nil, err
	}
	if req.By&rollups.ByOperation != 0 {
		return a, nil
	}
	req.Services = q.needOperations(a.Series)
	if len(req.Services) == 0 {
		return a, nil
	}
	req.By |= rollups.ByOperation
	req.IncomingSuffice = false
	detailed, err := q.read(&req)
	if err != nil {
		return nil, err
	}
	a.Series = slices.DeleteFunc(a.Series, func(s rollups.Series) bool {
		_, replaced := slices.BinarySearch(req.Services, s.Service)
		return replaced
	})
	a.Series = append(a.Series, detailed.Series...)
	return a, nil
}

// needOperations returns the sorted names of the services whose roles depend on operations.
func (r *Reader) needOperations(series []rollups.Series) []string {
	names := slices.Concat(besideOuterMessages(series, isDelivery), hasLayers(series), withConduct(series))
	for name, facts := range factsByName(series) {
		hasRules := r.mayOverrule(name) || r.mayChangeOutcomes(name) || r.hasOperationHabits(name)
		hidesGraphQL := facts.Has(derived.GraphQLOperation) && !facts.Has(derived.GraphQLPath)
		if hasRules || hidesGraphQL || facts.Has(derived.Late) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// hasOperationHabits reports whether a service is known to have operations whose spans may not show their role.
func (r *Reader) hasOperationHabits(name string) bool {
	return slices.ContainsFunc(r.members[name], func(n rollups.Node) bool {
		h := r.habits[r.owner(n)]
		return h != nil && (len(h.ownCalls) > 0 || len(h.streams) > 0 || len(h.late) > 0)
	})
}

func factsByName(series []rollups.Series) map[string]derived.Facts {
	facts := map[string]derived.Facts{}
	for i := range series {
		facts[series[i].Service] |= series[i].Facts
	}
	return facts
}

// WithoutRoles adds up the series that agree in some fields, whatever their roles. It reuses their memory.
func WithoutRoles(series []rollups.Series, by rollups.Fields) []rollups.Series {
	for i := range series {
		series[i].Role = ""
	}
	return Regroup(series, by)
}

// Regroup adds up the series that agree in their role and in some fields, and sorts them. It reuses their memory.
func Regroup(series []rollups.Series, by rollups.Fields) []rollups.Series {
	order := make([]*rollups.Series, 0, len(series))
	for i := range series {
		s := &series[i]
		s.Key = s.Only(by)
		if len(s.Points) > 0 {
			order = append(order, s)
		}
	}
	slices.SortStableFunc(order, func(a, b *rollups.Series) int { return a.Compare(&b.Key) })
	out := make([]rollups.Series, 0, len(order))
	for _, s := range order {
		if last := len(out) - 1; last >= 0 && out[last].Key == s.Key {
			out[last].Points = mergePoints(out[last].Points, s.Points)
		} else {
			out = append(out, *s)
		}
	}
	return out
}

// mergePoints adds up two lists of points that are in time order. It takes over their histograms.
func mergePoints(a, b []rollups.Point) []rollups.Point {
	out := make([]rollups.Point, 0, max(len(a), len(b)))
	for _, p := range a {
		for len(b) > 0 && b[0].Minute < p.Minute {
			out = append(out, b[0])
			b = b[1:]
		}
		if len(b) > 0 && b[0].Minute == p.Minute {
			p.Add(&b[0])
			b = b[1:]
		}
		out = append(out, p)
	}
	return append(out, b...)
}
