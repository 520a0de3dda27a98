package paging

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// surveyStep is the minutes of a step in the survey of all services.
	surveyStep = 10
	// minOutsideShare of some requests make them an entry, if no traced service has sent those.
	minOutsideShare = 0.25
	// minCarriedShare of its calls make a service a carrier. An application has a few without a route, such as a crawler's.
	minCarriedShare = 0.25
)

// steps has a count for each step of the survey.
type steps []float64

func (s steps) sum(from, to int) float64 { return tally.Total(s[min(from, len(s)):min(to, len(s))]) }

// service is what the survey shows of a service.
type service struct {
	// served counts its calls. Of those, parentless have no caller, and unrouted are a proxy's that name no route.
	served, parentless, unrouted steps
	// carried counts the calls that may only pass a GraphQL operation on: those of a proxy, and those without a route of
	// their own. executes is set if the service has such operations itself.
	carried  steps
	executes bool
	// callers has the calls from each service.
	callers map[rollups.Node]steps
	// takes has the messages from each queue.
	takes map[string]steps
	// consumes and runs are set if it has consumers and jobs.
	consumes, runs bool
	// pauses is set once its minutes show that a consumer has stopped for a while.
	pauses bool
	// fails is set if any of its newest requests have failed.
	fails bool
}

// survey has all services in long steps. It tells which of them are worth reading by the minute.
type survey struct {
	first rollups.Minute
	steps int
	// begun is the first step that has spans.
	begun    rollups.Minute
	services map[rollups.Node]*service
	// sent has the messages to each queue, producers their senders, and consumers the services that take them.
	sent       map[string]steps
	producers  map[string][]string
	consumers  map[string][]rollups.Node
	namespaces traffic.Namespaces
}

// newSurvey returns an empty one that covers the minutes from one to another, both included.
func newSurvey(from, to rollups.Minute) *survey {
	first := from / surveyStep * surveyStep
	return &survey{
		first: first, steps: int(to-first)/surveyStep + 1, services: map[rollups.Node]*service{}, namespaces: traffic.Namespaces{},
		sent: map[string]steps{}, producers: map[string][]string{}, consumers: map[string][]rollups.Node{},
	}
}

func (j *judge) readSurvey(ctx context.Context) (*survey, error) {
	s := newSurvey(j.first, j.To)
	request := rollups.Request{From: s.first, To: s.first + rollups.Minute(s.steps*surveyStep), Step: surveyStep, By: traffic.ByService | traffic.ByReason, Durations: true}
	operations, err := j.read(ctx, request)
	if err != nil || len(operations) == 0 {
		return s, err
	}
	for i := range operations {
		s.addOperations(&operations[i])
	}
	request.Subject = rollups.Edges
	request.By = byEnds | rollups.ByConnection
	request.Durations = false
	edges, err := j.read(ctx, request)
	for i := range edges {
		s.addEdge(&edges[i])
	}
	return s, err
}

const byEnds = rollups.ByClient | rollups.ByServer | rollups.ByNamespace

func (s *survey) service(n rollups.Node) *service {
	if s.services[n] == nil {
		s.services[n] = &service{callers: map[rollups.Node]steps{}, takes: map[string]steps{}}
	}
	return s.services[n]
}

// plus adds a series to some counts, which may be nil.
func (s *survey) plus(counts steps, series *rollups.Series) steps {
	if counts == nil {
		counts = make(steps, s.steps)
	}
	addCalls(counts, series, s.first, surveyStep)
	return counts
}

// addCalls adds a series to counts whose steps have some minutes, from a first one on.
func addCalls(counts steps, series *rollups.Series, first, step rollups.Minute) {
	for i := range series.Points {
		counts[(series.Points[i].Minute-first)/step] += series.Points[i].Calls
	}
}

// typeOf returns the type of the entry that a series of operations may belong to, or "" if it has no requests.
func typeOf(k *rollups.Key) Type {
	kind := ptrace.SpanKind(derived.KindOf(k.Facts, k.Kind))
	class := traffic.ClassOf(k)
	isRoot := k.State&rollups.NoParent != 0
	switch {
	case k.Role != derived.RoleRequest:
		return ""
	case kind == ptrace.SpanKindConsumer:
		return Consumer
	case kind == ptrace.SpanKindServer, class == derived.ClassGraphQL, class == derived.ClassResolver:
		return Operation
	case kind == ptrace.SpanKindUnspecified && class != derived.ClassJob && isRoot: // as older clients send all spans
		return Operation
	case hasNoCaller(k):
		return Job
	}
	return ""
}

// hasNoCaller reports whether no span waits for some requests.
func hasNoCaller(k *rollups.Key) bool { return k.State&rollups.NoParent != 0 || traffic.IsUnawaited(k) }

func (s *survey) addOperations(series *rollups.Series) {
	s.namespaces.Add(series.Service, series.Namespace)
	sv := s.service(traffic.CallerOf(&series.Key))
	s.begun = min(cmp.Or(s.begun, series.Points[0].Minute), series.Points[0].Minute)
	last := &series.Points[len(series.Points)-1]
	sv.fails = sv.fails || last.Errors > 0 && int(last.Minute-s.first)/surveyStep >= s.steps-2
	switch typeOf(&series.Key) {
	case Consumer:
		sv.consumes = true
	case Job:
		sv.runs = true
	case Operation:
		sv.served = s.plus(sv.served, series)
		if hasNoCaller(&series.Key) {
			sv.parentless = s.plus(sv.parentless, series)
		}
		if series.Facts.Has(derived.Proxy) && !series.Facts.Has(derived.Routed) {
			sv.unrouted = s.plus(sv.unrouted, series)
		}
		if series.Facts.Has(derived.GraphQLOperation) {
			sv.executes = true
		} else if series.Facts.Has(derived.Proxy|derived.GraphQLPath) || !series.Facts.Has(derived.Routed) {
			sv.carried = s.plus(sv.carried, series)
		}
	}
}

func (s *survey) addEdge(e *rollups.Series) {
	switch {
	case e.Role != derived.RoleRequest:
	case e.Client.Kind == rollups.Queue && e.Server.Kind == rollups.Service:
		sv := s.service(e.Server)
		if sv.takes[e.Client.Name] == nil {
			s.consumers[e.Client.Name] = append(s.consumers[e.Client.Name], e.Server)
		}
		sv.takes[e.Client.Name] = s.plus(sv.takes[e.Client.Name], e)
	case e.Client.Kind != rollups.Service:
	case e.Server.Kind == rollups.Queue:
		s.sent[e.Server.Name] = s.plus(s.sent[e.Server.Name], e)
		s.producers[e.Server.Name] = append(s.producers[e.Server.Name], e.Client.Name)
	case e.Server.Kind == rollups.Service && e.Connection != rollups.MessagingSystem:
		sv := s.service(e.Server)
		sv.callers[e.Client] = s.plus(sv.callers[e.Client], e)
	}
}

// shares says where the calls of a service come from. They are taken from its baseline, or the lost spans of a gateway
// would turn all its callees into entries.
type shares struct {
	// outside is the share that no traced service waits for, and unplaced those of them that have a parent all the same.
	outside, unplaced float64
	// unrouted is as in service.
	unrouted float64
}

func (s *survey) sharesOf(sv *service) shares {
	first := tally.FirstPositive(sv.served)
	if first == len(sv.served) {
		return shares{}
	}
	end := max(first+1, s.steps-min(hour/surveyStep, (s.steps-first+1)/2))
	served := sv.served.sum(first, end)
	outside := served
	for caller, calls := range sv.callers {
		// A browser, an app or a load generator may not record that a call has failed it.
		if from := s.service(caller); from.served != nil || from.consumes {
			outside -= calls.sum(first, end)
		}
	}
	return shares{outside / served, (outside - sv.parentless.sum(first, end)) / served, sv.unrouted.sum(first, end) / served}
}

// isBehindProxy reports whether a service is called by an entry that mixes all requests into a few operations, or that
// cannot show the failures of its GraphQL operations.
func (s *survey) isBehindProxy(sv *service) bool {
	for caller := range sv.callers {
		if of := s.sharesOf(s.service(caller)); of.outside >= minOutsideShare && of.unrouted > 1-minOutsideShare {
			return true
		}
	}
	return sv.executes && s.isCarriedTo(sv)
}

// isCarriedTo reports whether calls from outside may reach a service through others that only pass them on.
func (s *survey) isCarriedTo(sv *service) bool {
	for reached, i := []*service{sv}, 0; i < len(reached); i++ {
		for caller := range reached[i].callers {
			from := s.service(caller)
			carries := from.carried != nil && from.carried.sum(0, s.steps) >= minCarriedShare*from.served.sum(0, s.steps)
			if !carries || slices.Contains(reached, from) {
				continue
			}
			if s.sharesOf(from).outside >= minOutsideShare {
				return true
			}
			reached = append(reached, from)
		}
	}
	return false
}

// withEntries returns the names of the services that may have entries. Those with failures are first, in case the time
// runs out.
func (s *survey) withEntries() (names []string) {
	fails := map[string]bool{}
	for n, sv := range s.services {
		if sv.consumes || sv.runs || sv.parentless != nil || s.sharesOf(sv).outside >= minOutsideShare || s.isBehindProxy(sv) {
			names = append(names, n.Name)
			fails[n.Name] = fails[n.Name] || sv.fails
		}
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmpbool.FalseFirst(!fails[a], !fails[b]), cmp.Compare(a, b)) })
	return slices.Compact(names)
}

func (s *survey) callersOf(n rollups.Node) (names []string) {
	for caller := range s.service(n).callers {
		names = append(names, caller.Name)
	}
	return names
}

// calleesOf returns some services, and those that they call, directly or not.
func (s *survey) calleesOf(names []string) []string {
	callees := map[string][]string{}
	for n, sv := range s.services {
		for caller := range sv.callers {
			callees[caller.Name] = append(callees[caller.Name], n.Name)
		}
	}
	return reachedFrom(names, callees)
}

// stalledBy returns the services whose calls may fall if those of some services hang: their callers, directly or not,
// and all that these call.
func (s *survey) stalledBy(names ...string) []string {
	callers := map[string][]string{}
	for n := range s.services {
		callers[n.Name] = append(callers[n.Name], s.callersOf(n)...)
	}
	return s.calleesOf(reachedFrom(names, callers))
}

// reachedFrom returns some names and all that their links lead to, in order.
func reachedFrom(names []string, links map[string][]string) []string {
	seen := map[string]bool{}
	for todo := slices.Clone(names); len(todo) > 0; todo = todo[1:] {
		if !seen[todo[0]] {
			seen[todo[0]] = true
			todo = append(todo, links[todo[0]]...)
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

// entriesOf returns the entries in the minutes of one service, including those that only have a known condition.
func (j *judge) entriesOf(n rollups.Node, series []rollups.Series) []*Entry {
	sv := j.survey.service(n)
	of := j.survey.sharesOf(sv)
	isEntry := j.entryOperations(n, series, len(sv.callers) == 0 || of.unplaced >= minOutsideShare || j.survey.isBehindProxy(sv))
	// Nothing but their number shows that messages from an untraced producer are missing.
	countsMessages := sv.served == nil && !slices.ContainsFunc(slices.Collect(maps.Keys(sv.takes)), func(queue string) bool { return j.survey.sent[queue] != nil })
	entries := map[Key]*Entry{}
	entry := func(t Type, name string) *Entry {
		key := Key{t, n.Name, n.Namespace, name}
		if entries[key] == nil {
			entries[key] = j.newEntry(key)
		}
		return entries[key]
	}
	sum := entry(Service, "")
	sum.isOutside = of.outside >= minOutsideShare || countsMessages
	for i := range series {
		s := &series[i]
		t := typeOf(&s.Key)
		isPart := t == Operation && isEntry[s.Operation] || t == Consumer && countsMessages
		if isPart {
			sum.add(s, false)
		}
		if isPart || t == Consumer || t == Job {
			e := entry(t, s.Operation)
			e.isPart = isPart
			e.add(s, t == Operation)
		}
		if s.Role == derived.RoleProbe && !traffic.IsOutgoing(&s.Key) {
			for _, p := range s.Points {
				sum.Minutes[sum.index(p.Minute)].Probes += p.Calls
			}
		}
	}
	for _, c := range j.Known {
		if c.node() == n && c.Type != Queue {
			entry(c.Type, c.Name)
		}
	}
	return slices.SortedFunc(maps.Values(entries), func(a, b *Entry) int { return a.compare(b.Key) })
}

// entryOperations returns the names of a service's operations that are entries. all is set if each of them is.
func (j *judge) entryOperations(n rollups.Node, series []rollups.Series, all bool) map[string]bool {
	surplus := map[string]float64{} // of requests without a parent over the share that makes an entry
	for i := range series {
		s := &series[i]
		if typeOf(&s.Key) != Operation {
			continue
		}
		share := -minOutsideShare
		if all || hasNoCaller(&s.Key) {
			share++
		}
		for _, p := range s.Points {
			surplus[s.Operation] += share * p.Calls
		}
	}
	isEntry := map[string]bool{}
	for name, more := range surplus {
		isEntry[name] = more >= 0
	}
	for _, c := range j.Known {
		if c.node() == n && c.Type == Operation {
			isEntry[c.Name] = true
		}
	}
	return isEntry
}

func (j *judge) newEntry(key Key) *Entry {
	return &Entry{Key: key, First: j.first, Minutes: make([]Minute, j.To-j.first+1), Partial: j.isPartial}
}
