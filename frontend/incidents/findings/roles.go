package findings

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file turns the roles of package traffic into subjects. Probes are not tested, and waits only for errors.
//
// A wrapper, such as a sidecar, has requests only while no other span stands for them, so those have no baseline. Its
// subject therefore has all its spans, whatever their roles, and withoutRepeats drops what the application shows too.

// byOperation is what operations are grouped by, so that operationOf works.
const byOperation = traffic.ByOperation | traffic.ByReason

// readerFor returns the reader for a timeline. Guessed facts would make a step at an upgrade, so minutes are exact.
// Longer steps cover too many spans for that.
func (f *finder) readerFor(source rollups.Source, line *timeline) *traffic.Reader {
	rules := f.request.Rules
	rules.Exact = line.step == 1 || line.step == screeningMinutes
	return traffic.NewReader(source, rules, line.first, line.minute(line.steps))
}

// reportGuesses says so if the roles in a fleet may be wrong.
func (f *finder) reportGuesses(fl *fleet) {
	if caveat := fl.reader.Caveat(); caveat != "" {
		f.Lacks.Add(NewLack(LackRoles, "%s", caveat))
	}
}

func isInnerLayer(c derived.Class) bool {
	return c == derived.ClassNested || c == derived.ClassFramework
}

// apartAs returns identity.apart for some spans.
func apartAs(r derived.Role, class derived.Class, kind int32) derived.Role {
	isInner := isInnerLayer(class) || !isAnalyzed(kind)
	if r == derived.RoleProbe || r == derived.RoleWait || r == derived.RoleRepeat && isInner {
		return r
	}
	return ""
}

// apartOf keeps the spans of a layer together where only their outcomes give some of them another role.
func apartOf(k *rollups.Key) derived.Role {
	switch {
	case k.Facts.Has(traffic.StandsIn):
		return derived.RoleRepeat
	case k.Facts.Has(traffic.Replaced):
		return ""
	}
	return apartAs(k.Role, traffic.ClassOf(k), kindOf(k))
}

// sentOperation identifies spans by what a trace shows of them.
type sentOperation struct {
	service   traffic.Service
	operation string
	kind      int32
}

// traitFacts are those that sampled spans take from the rollups of their operations.
const traitFacts = derived.Proxy | derived.Serves | derived.Produces | derived.Consumes | derived.Stream | traffic.StandsIn

// addOperations adds the subjects of operations, and counts the requests of each service.
func (fl *fleet) addOperations(operations []rollups.Series) {
	for len(operations) > 0 {
		name := fl.serviceOf(traffic.CallerOf(&operations[0].Key))
		n := 1
		for n < len(operations) && fl.serviceOf(traffic.CallerOf(&operations[n].Key)) == name {
			n++
		}
		fl.addService(fl.service(name), operations[:n])
		operations = operations[n:]
	}
}

func (fl *fleet) addService(sv *service, operations []rollups.Series) {
	sv.hasIncoming = slices.ContainsFunc(operations, func(s rollups.Series) bool {
		return s.Role == derived.RoleRequest && (rollups.IsIncoming(kindOf(&s.Key)) || s.Facts.Has(derived.GraphQLOperation))
	})
	series := map[*subject][]*rollups.Series{}
	for i := range operations {
		s := fl.addSeries(sv, &operations[i])
		series[s] = append(series[s], withoutYieldedErrors(&operations[i]))
	}
	for s, of := range series {
		s.addSpans(of...)
	}
	var requests []*subject
	for i := range operations {
		if s := &operations[i]; sv.counts(&s.Key) {
			requests = append(requests, &subject{points: s.Points})
		}
	}
	sv.requests = fl.line.countsOf(requests...)
	fl.addWithWaits(sv, requests)
	routes := fl.testedRepeats(sv)
	fl.subjects = append(fl.subjects, routes...)
	for _, s := range slices.Concat(sv.operations, sv.waits, routes) {
		if fl.sharesOperation(s) {
			s.only = traffic.OfClasses(s.classes...)
		}
	}
	fl.addOpenedStreams(sv)
	fl.addUnnamedFailures(sv)
}

// addWithWaits leaves out the streams: one that is open has no span yet, so their lack says nothing.
func (fl *fleet) addWithWaits(sv *service, requests []*subject) {
	waits := slices.DeleteFunc(slices.Clone(sv.waits), (*subject).isStream)
	if len(waits) == 0 {
		return
	}
	all := *sv.whole
	all.apart = derived.RoleWait
	for _, s := range slices.Concat(requests, waits) {
		all.points = append(all.points, s.points...)
	}
	sv.withWaits = &all
	fl.byRole[subjectKey{all.identity, whole}] = &all
}

// testedRepeats returns the repeats that show what the span around them lacks: a failure, or a route, as "GET /cart" does
// within "GET". A rare route hardly shows among all others. Needed by TestRoles.
func (fl *fleet) testedRepeats(sv *service) (routes []*subject) {
	for _, s := range sv.repeats {
		isRequest := func(operation string) bool {
			o := fl.operation(identity{service: s.service, operation: operation, kind: kindServer})
			return o != nil && o.hasRequests
		}
		namesRoute := s.kind == kindServer && !isRequest(s.operation) && slices.ContainsFunc(strings.Fields(s.operation), isRequest)
		if namesRoute || s.standsIn {
			routes = append(routes, s)
		}
	}
	return routes
}

// isLoop reports whether the spans of an operation are waits only because they mostly enclose some. They also enclose
// the work. A tenant's rule would hold for any class.
func (fl *fleet) isLoop(id identity, class derived.Class) bool {
	if id.apart != derived.RoleWait || class != derived.ClassRoot {
		return false
	}
	return fl.profile(id.service).RoleOf(nodeOf(id.service), id.operation, id.kind, derived.ClassOther) != derived.RoleWait
}

// counts reports whether a series belongs to the traffic of a service. Jobs go on when its calls stop, and so do not.
func (sv *service) counts(k *rollups.Key) bool {
	switch {
	case k.Role != derived.RoleRequest:
		return false
	case sv.hasIncoming:
		return !isRun(traffic.ClassOf(k))
	}
	return isAnalyzed(kindOf(k)) || !sv.hasOwnWork()
}

func isRun(c derived.Class) bool { return c == derived.ClassJob || c == derived.ClassRoot }

// addSeries returns the subject of a series, which does not have its spans yet.
func (fl *fleet) addSeries(sv *service, series *rollups.Series) *subject {
	for i := range series.Points {
		stored, _ := series.Points[i].Stored()
		fl.spans[fl.line.stepOf(series.Points[i].Minute)] += stored
	}
	id := fl.operationOf(&series.Key)
	s := fl.operation(id)
	if s == nil {
		s = fl.newOperation(sv, id)
	}
	if s.role == calling && isRootRequest(&series.Key) {
		s.role = plain
		fl.byRole[subjectKey{id, plain}] = s
		fl.subjects = append(fl.subjects, s)
	}
	fl.noteFacts(s, series)
	s.hasRequests = s.hasRequests || series.Role == derived.RoleRequest
	class := traffic.ClassOf(&series.Key)
	if !slices.Contains(s.classes, class) {
		s.classes = append(s.classes, class)
	}
	if series.Facts.Has(derived.Proxy) && s.withProxies == "" {
		sv.whole.withProxies = fl.sendersOf(id.service)
		s.withProxies = sv.whole.withProxies
	}
	if class == derived.ClassProxy && series.Role == derived.RoleRequest {
		sv.onlyAtProxy = append(sv.onlyAtProxy, series.Points...)
	}
	if s.role == calling && id.kind == kindClient && series.State&rollups.NoParent != 0 {
		sv.addUntracedCalls(series)
	}
	switch {
	case id.apart != "":
		sv.loops = sv.loops || id.apart == derived.RoleWait && !sv.hasIncoming && series.State&rollups.NoParent == 0
	case series.Role == derived.RoleRepeat:
		s.entry = true
		s.wrapper = s.wrapper || class != derived.ClassGraphQL && !series.Facts.Has(traffic.Replaced)
	case sv.hasIncoming && sv.counts(&series.Key) && class != derived.ClassResolver:
		s.entry = true
	}
	if series.Facts.Has(derived.ColdStart) && id.apart == "" {
		sv.coldStarts = append(sv.coldStarts, series.Points...)
	}
	return s
}

// withoutYieldedErrors clears the errors of a series whose requests count with the refusal or the cancellation that another
// layer records. Needed by TestInnerSpansFailWithAScannersRefusals.
func withoutYieldedErrors(series *rollups.Series) *rollups.Series {
	if !series.Facts.Has(traffic.Replaced) || !series.Facts.Has(derived.Failed) {
		return series
	}
	cleared := *series
	cleared.Points = slices.Clone(series.Points)
	for i := range cleared.Points {
		cleared.Points[i].Errors, cleared.Points[i].ExtrapolatedErrors = 0, 0
	}
	return &cleared
}

// addUntracedCalls counts a refusal as an error, because it can fail a request too.
func (sv *service) addUntracedCalls(series *rollups.Series) {
	if series.Role == derived.RoleProbe || series.Role == derived.RoleWait {
		return
	}
	for _, p := range series.Points {
		if series.Facts.Outcome() == derived.OutcomeRefused {
			p.Errors = p.Calls
			p.ExtrapolatedErrors = p.Extrapolated
		}
		sv.untracedCalls = append(sv.untracedCalls, p)
	}
}

func isRootRequest(k *rollups.Key) bool {
	return k.Role == derived.RoleRequest && k.Kind == kindClient && k.State&rollups.NoParent != 0
}

// noteFacts keeps what later stages need of the facts of a series, which belongs to a subject.
func (fl *fleet) noteFacts(s *subject, series *rollups.Series) {
	if traits := series.Facts & traitFacts; traits != 0 {
		fl.traits[sentOperation{s.service, s.operation, series.Kind}] |= traits
	}
	r := reply{series.Facts.Outcome(), series.Facts.Code()}
	if r.code != 0 && r.isNotable() {
		fl.coded = append(fl.coded, codedSeries{series, r})
	}
	if series.Facts.Has(derived.Guessed | derived.Outdated) {
		fl.codesFrom = max(fl.codesFrom, fl.line.stepOf(series.Points[len(series.Points)-1].Minute)+1)
	}
	if series.Facts.Has(derived.Failed) && lasts(series) {
		s.failedStreams = append(s.failedStreams, series.Points...)
	}
	if s.kind == kindClient && series.Facts.Has(derived.Cancelled) {
		fl.services[s.service].cancelsCalls = true
	}
	s.succeeds = s.succeeds || series.Facts.Outcome() == derived.OutcomeOK
	s.standsIn = s.standsIn || series.Facts.Has(traffic.StandsIn)
}

func (fl *fleet) newOperation(sv *service, id identity) *subject {
	s := &subject{identity: id}
	if !isAnalyzed(id.kind) {
		s.role = calling
	}
	fl.byRole[subjectKey{id, s.role}] = s
	switch id.apart {
	case derived.RoleRepeat:
		sv.repeats = append(sv.repeats, s)
		return s
	case derived.RoleProbe:
		sv.probes = append(sv.probes, s)
		return s
	case derived.RoleWait:
		sv.waits = append(sv.waits, s)
	default:
		sv.operations = append(sv.operations, s)
	}
	if s.role == plain {
		fl.subjects = append(fl.subjects, s)
	}
	return s
}

// sharesOperation reports whether another subject has spans of the same operation and kind.
func (fl *fleet) sharesOperation(s *subject) bool {
	id := s.identity
	for _, id.apart = range []derived.Role{"", derived.RoleProbe, derived.RoleWait, derived.RoleRepeat} {
		if id != s.identity && fl.operation(id) != nil {
			return true
		}
	}
	return false
}

// narrowPeers keeps the probes and waits of some edges out of the queries for the other calls to their peers.
func (fl *fleet) narrowPeers(edges []rollups.Series) {
	for i := range edges {
		e := &edges[i]
		if e.Role == derived.RoleRequest || e.Client.Kind != rollups.Service {
			continue
		}
		id := fl.edgeOf(&e.Key)
		condition := fl.profile(id.service).Condition(e.Role)
		for _, s := range fl.service(id.service).peers {
			switch {
			case s.dependency != id.dependency || condition == "false": // only the callee knows their role
			case s.apart == e.Role:
				s.only = condition
			case s.apart == "":
				s.only = s.narrowed("!(" + condition + ")")
			}
		}
	}
}

// narrowed restricts a TraceQL condition to the spans with the role of a subject.
func (s *subject) narrowed(condition string) string {
	if s.only == "" {
		return condition
	}
	return traffic.And(condition, s.only)
}

func (fl *fleet) profile(s traffic.Service) *traffic.Profile {
	return memoized(fl.profiles, s, func() *traffic.Profile { return fl.reader.Profile(s) })
}

// senders returns the TraceQL condition for the service that has the spans of a subject.
func (s *subject) senders() string { return cmp.Or(s.withProxies, s.service.Condition()) }

// sendersOf returns the TraceQL condition for the spans of a service and of its sidecars.
func (fl *fleet) sendersOf(s traffic.Service) string { return fl.profile(s).Spans() }

// calledBy returns the TraceQL condition for the spans whose parents are in a service or in its sidecars.
func (fl *fleet) calledBy(s traffic.Service) string {
	var terms []string
	for _, name := range append([]string{s.Name}, fl.profile(s).Sidecars...) {
		terms = append(terms, "parent.resource.service.name = "+strconv.Quote(name))
	}
	return traffic.Or(terms...)
}

// ownerOf returns the name of a sidecar's service, and any other name itself.
func (fl *fleet) ownerOf(name string) string { return fl.reader.Name(traffic.Service{Name: name}).Name }

// sidecars returns Finding.Sidecars.
func (g *ranked) sidecars() map[string]string {
	owners := map[string]string{}
	for _, n := range g.allServices() {
		for _, name := range g.fleet.profile(g.fleet.serviceOf(n)).Sidecars {
			owners[name] = n.Name
		}
	}
	if len(owners) == 0 {
		return nil
	}
	return owners
}

// goesOnAtProxy reports whether an application has merely lost most of its spans during a fall: its proxy shows that the
// requests still succeed. Needed by TestRoles.
func (fl *fleet) goesOnAtProxy(sv *service, e *condition) bool {
	usual := fl.sumOf(sv.onlyAtProxy, e.inBaseline)
	during := fl.sumOf(sv.onlyAtProxy, e.includes)
	atApplication := totalAt(sv.requests.Calls, e.baselineSteps) - usual.Calls
	succeeded := (during.Calls - during.Bad[tally.Failed]) * float64(len(e.baselineSteps)) / float64(e.to-e.from)
	return atApplication >= changes.MinBaselineCalls && succeeded-usual.Calls >= atApplication/2
}

// withoutRepeats drops the conditions of wrappers and nested routes that only repeat what the requests show.
func (fl *fleet) withoutRepeats(all []*condition) []*condition {
	return slices.DeleteFunc(slices.Clone(all), func(e *condition) bool {
		if !e.wrapper && e.apart != derived.RoleRepeat {
			return false
		}
		isWithin := func(s *subject) bool {
			isCall := s.entry || slices.Contains(s.classes, derived.ClassCall) || s.isStream() // a wrapper also has the calls that are overruled
			return s.service == e.service && isCall && !s.wrapper && (s.kind == kindConsumer) == (e.kind == kindConsumer)
		}
		if !e.wrapper || e.as == Status || e.part != (parts.Part{}) { // the rollups of the other spans have no route, status or part
			return slices.ContainsFunc(all, func(o *condition) bool {
				return isWithin(o.subject) && o.reported() == e.reported() && o.overlaps(e) && !o.suspect
			})
		}
		// They are added up as the wrapper has them, so that another mix of requests changes both alike.
		var points []rollups.Point
		sv := fl.services[e.service]
		for _, s := range slices.Concat(sv.operations, sv.probes, sv.waits) {
			if isWithin(s) {
				points = append(points, s.points...)
			}
		}
		return fl.sumOf(points, e.inBaseline).Calls > 0 && (e.excess() <= 0 || fl.excessIn(points, e, e.what().cost()) >= e.excess()/2)
	})
}
