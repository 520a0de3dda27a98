package incidents

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// minCallerShare is the share of a service's calls from which the callers in another environment can explain a change
// of its traffic.
const minCallerShare = 0.2

// view is what the detection of one environment sees. It implements findings.Others.
type view struct {
	name string
	// own has the environments of each service that belongs to this one: several if its calls have moved. guests has
	// those of the services elsewhere that it calls or is called by, directly or not.
	own, guests map[string][]string
	// sums are the guests that add up unrelated deployments.
	sums []string
	// departed are the services whose spans in this environment belong to another now.
	departed []string
	// neighbours are the environments with which it has calls.
	neighbours map[string]bool
	// patrons are as layout.patronsOf returns them.
	patrons []string
	// lastCall is the end of the last step with a call, or zero if that is before the survey.
	lastCall time.Time

	source    paging.Everywhere
	temporary *lifetimes
	previews  map[way][]findings.Period
	sidecars  sidecars
}

// views returns one for each environment that has a service left, the busiest first.
func (l *layout) views(source paging.Everywhere) (all []*view) {
	byName := map[string]*view{}
	for _, name := range l.all.environments() {
		byName[name] = &view{name: name, own: map[string][]string{}, guests: map[string][]string{}, neighbours: map[string]bool{}, source: source, temporary: l.temporary}
		byName[name].sidecars = l.sidecars
		byName[name].previews = l.previews
		all = append(all, byName[name])
	}
	members := map[deployment][]string{} // by home, which is the first
	for _, of := range slices.SortedFunc(maps.Keys(l.all.calls), deployment.compare) {
		home := l.home(of)
		v := byName[home.environment]
		if home == of {
			members[home] = slices.Insert(members[home], 0, of.environment)
		} else {
			members[home] = append(members[home], of.environment)
			byName[of.environment].departed = append(byName[of.environment].departed, of.service)
		}
		v.own[of.service] = members[home]
		if last := l.recent.calls[of].last(); last >= 0 {
			v.lastCall = later(v.lastCall, l.recent.time(last+1))
		}
	}
	callees, callers := l.adjacent()
	for _, v := range all {
		v.addGuests(callees, members)
		v.addGuests(callers, members)
		v.patrons = l.patronsOf(v.name)
	}
	for k := range l.links {
		from := byName[k.caller.environment]
		to := byName[k.callee.environment]
		if from != nil && to != nil && from != to {
			from.neighbours[to.name] = true
			to.neighbours[from.name] = true
		}
	}
	return slices.DeleteFunc(all, func(v *view) bool { return len(v.own) == 0 })
}

// adjacent returns what each home calls, and those of its callers that matter to its traffic.
func (l *layout) adjacent() (callees, callers map[deployment][]deployment) {
	type origin struct {
		environment string
		callee      deployment
	}
	calls := map[origin]float64{}
	for k, n := range l.links {
		calls[origin{k.caller.environment, k.callee}] += n
	}
	callees = map[deployment][]deployment{}
	callers = map[deployment][]deployment{}
	for _, k := range slices.SortedFunc(maps.Keys(l.links), link.compare) {
		callees[k.caller] = append(callees[k.caller], k.callee)
		if calls[origin{k.caller.environment, k.callee}] >= minCallerShare*l.received[k.callee] {
			callers[k.callee] = append(callers[k.callee], k.caller)
		}
	}
	return callees, callers
}

// addGuests follows links in one direction. The detection knows services by name, so a guest cannot have that of an
// own service.
func (v *view) addGuests(next map[deployment][]deployment, members map[deployment][]string) {
	var todo []deployment
	for _, service := range slices.Sorted(maps.Keys(v.own)) {
		todo = append(todo, deployment{v.name, service})
	}
	seen := map[deployment]bool{}
	for ; len(todo) > 0; todo = todo[1:] {
		for _, guest := range next[todo[0]] {
			if seen[guest] || v.own[guest.service] != nil || members[guest] == nil {
				continue
			}
			seen[guest] = true
			todo = append(todo, guest)
			if known := v.guests[guest.service]; known != nil && !slices.Contains(known, guest.environment) {
				v.sums = append(v.sums, guest.service)
			}
			v.guests[guest.service] = union(v.guests[guest.service], members[guest])
		}
	}
}

// union returns the names of a list, followed by those that only another has.
func union(names, more []string) []string {
	names = slices.Clone(names)
	for _, name := range more {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// environmentsOf returns those in which the view has the spans of a service.
func (v *view) environmentsOf(service string) []string {
	switch {
	case v.own[service] != nil:
		return v.own[service]
	case v.guests[service] != nil || slices.Contains(v.departed, service):
		return v.guests[service]
	}
	return []string{v.name}
}

// names returns the environments of the own services.
func (v *view) names() []string {
	names := []string{v.name}
	for _, environments := range v.own {
		names = union(names, environments)
	}
	return names
}

// isPlain reports whether the view has exactly the spans of its environment.
func (v *view) isPlain() bool {
	return len(v.guests) == 0 && len(v.departed) == 0 && len(v.names()) == 1 && !v.sidecars.alters(v.name)
}

// concerns reports whether a finding is in the view's environments, or affects them.
func (v *view) concerns(f *findings.Finding) bool {
	return slices.ContainsFunc(v.names(), func(name string) bool { return isIn(f, name) })
}

// judges reports whether a stored condition belongs to the view. Its entry may have moved since it fired.
func (v *view) judges(c *paging.Condition) bool {
	return c.Environment == v.name && !slices.Contains(v.departed, c.Service) || slices.Contains(v.own[c.Service], c.Environment)
}

func isIn(f *findings.Finding, environment string) bool {
	return f.Environment == environment || slices.Contains(f.OtherEnvironments, environment)
}

func (v *view) Includes(environment, service string) bool {
	home := v.sidecars.home(deployment{environment, service})
	return slices.Contains(v.environmentsOf(home.service), home.environment)
}

func (v *view) MayTakeCalls(environment string) bool { return v.temporary.mayMove(v.name, environment) }

func (v *view) BeginsAsPreview(environment string, at time.Time) bool {
	return slices.ContainsFunc(v.previews[way{v.name, environment}], func(p findings.Period) bool { return !at.Before(p.Start) && at.Before(p.End) })
}

// IsTemporary holds only if it does for the environments that call this one, or whose calls it has taken over.
func (v *view) IsTemporary(ctx context.Context) (bool, error) {
	if v.temporary.isListed(v.name) {
		return true, nil
	}
	for _, name := range union(v.names(), v.patrons) {
		if is, err := v.temporary.isTemporary(ctx, name); !is {
			return false, err
		}
	}
	return true, nil
}

func (v *view) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	return v.source.Rollups(frontend.AllEnvironments(ctx), id, r)
}

func (v *view) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return v.source.SearchTraceQL(frontend.AllEnvironments(ctx), id, r)
}

// byImportance orders the names of environments: those like production first, and the spans without one last.
func byImportance(a, b string) int {
	return cmp.Or(cmpbool.FalseFirst(!findings.IsNamedLikeProduction(a), !findings.IsNamedLikeProduction(b)), cmpbool.FalseFirst(a == "", b == ""))
}

// worthExamining drops the views of temporary environments that ended before a request, and sorts the others by
// their need for a detection. It reads the age of environments only if that can change the result.
func worthExamining(ctx context.Context, views []*view, r findings.Request) []*view {
	var newest time.Time
	for _, v := range views {
		newest = later(newest, v.lastCall)
	}
	isTemporary := func(v *view) bool {
		is, _ := v.IsTemporary(ctx) // the detection reports an error, if it matters
		return is
	}
	hasEnded := func(v *view, before time.Time) bool { return v.lastCall.Add(findings.EndingTime).Before(before) }
	views = slices.DeleteFunc(views, func(v *view) bool {
		return hasEnded(v, earlier(r.Start, newest)) && !slices.ContainsFunc(r.Ongoing, v.concerns) && isTemporary(v)
	})
	if len(views) <= maxEnvironments {
		return views
	}
	rank := map[*view]int{}
	for _, v := range views {
		switch {
		case slices.ContainsFunc(v.names(), findings.IsNamedLikeProduction):
		case !isTemporary(v):
			rank[v] = 1
		case !hasEnded(v, newest):
			rank[v] = 2
		default:
			rank[v] = 3
		}
	}
	slices.SortStableFunc(views, func(a, b *view) int { return cmp.Compare(rank[a], rank[b]) })
	return views
}

// around returns the views that decide which findings an environment has: its own, and those of their guests.
func around(views []*view, name string) []*view {
	own := slices.DeleteFunc(slices.Clone(views), func(v *view) bool { return !slices.Contains(v.names(), name) })
	var hosts []string
	for _, v := range own {
		for _, environments := range v.guests {
			hosts = union(hosts, environments)
		}
	}
	others := slices.DeleteFunc(slices.Clone(views), func(v *view) bool { return slices.Contains(own, v) || !slices.Contains(hosts, v.name) })
	return append(own, others[:min(len(others), max(maxEnvironments-len(own), 0))]...)
}
