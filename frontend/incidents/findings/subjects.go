package findings

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// role says what a subject is for.
type role uint8

const (
	plain     role = iota // an operation or a dependency, which is tested for latency and errors
	calling               // a client or producer operation
	answered              // the calls from one service to another that have spans at both ends
	consuming             // the messages that a service takes from a queue
	whole                 // all calls of a service
)

// identity names a set of calls that are analyzed together: the calls of an operation, or from a service to
// a dependency. With both an operation and a dependency, it names a stage of those calls.
type identity struct {
	service   traffic.Service
	operation string
	kind      int32 // the one that the spans stand for
	// dependency is a database, cache, queue or external service. It can also be an instrumented service.
	// Then only calls that fail without a server span count as failed.
	dependency rollups.Node
	part       parts.Part
	// apart is set for probes, waits, and the repeats that are no wrappers. Other spans may have the same operation.
	apart derived.Role
}

// subject holds the calls of an identity.
type subject struct {
	identity
	role  role
	reply // if set, the calls that get it count as the errors
	// sentKinds are the kinds that the spans of an operation have themselves.
	sentKinds []int32
	// thrown, if set, is the TraceQL condition for the exceptions that count as the errors. The subject then has all
	// operations of its kind, unless it names one.
	thrown string
	// served has the seconds by step that the callee spent on answered calls. It is nil if the caller has no client
	// spans.
	served  []float64
	address string // the name that callers use for the dependency
	// peerFilter caches the TraceQL condition for the calls to the dependency. The first stage whose spans show it sets it.
	peerFilter string
	// clientCalls is the TraceQL condition for the CLIENT spans of the service that are calls, if it has stages.
	clientCalls string
	callStage   derived.Stage // set for a stage of the calls to a dependency
	// entry is set if the spans are calls or messages to their service, and wrapper if others stand for some of them.
	entry, wrapper bool
	// hasRequests is also set for the runs of a job, which are no entry.
	hasRequests bool
	// standsIn is set for inner spans whose failures count in place of the spans around them.
	standsIn bool
	classes  []derived.Class
	// failedStreams has those of the points whose spans are streams or as long, and have all failed.
	failedStreams []rollups.Point
	// succeeds is set if some spans are ok. unopened is set by addOpenedStreams, to the condition for the subject's own spans.
	succeeds bool
	unopened string
	// unnamed is set by addUnnamedFailures, to the calls that have no baseline of their own.
	unnamed []rollups.Point
	// refusals is the subject for the refused calls to a dependency, if there are any.
	refusals *subject
	// withProxies is the TraceQL condition for the service and its sidecars, if proxies may have sent the spans. only
	// is the one that tells them from spans with other roles, if that is needed.
	withProxies, only string
	// points are unordered, and a step may have several. They have been read from step firstRead on.
	points    []rollups.Point
	firstRead int
	// calm has the kinds for which the detector has found no condition.
	calm []Kind
}

// alike returns a subject without points for some spans of an operation, which are read from a step on.
func (s *subject) alike(from int) *subject {
	return &subject{identity: s.identity, entry: s.entry, wrapper: s.wrapper, hasRequests: s.hasRequests,
		sentKinds: s.sentKinds, withProxies: s.withProxies, only: s.only, firstRead: from}
}

// addSpans adds some series of the subject's operation.
func (s *subject) addSpans(series ...*rollups.Series) {
	for _, one := range series {
		if !slices.Contains(s.sentKinds, one.Kind) {
			s.sentKinds = append(slices.Clip(s.sentKinds), one.Kind)
		}
	}
	s.addPoints(series)
}

// addPoints allocates at most once, because points are large.
func (s *subject) addPoints(series []*rollups.Series) {
	if s.points == nil && len(series) == 1 {
		s.points = slices.Clip(series[0].Points)
		return
	}
	n := 0
	for _, one := range series {
		n += len(one.Points)
	}
	s.points = slices.Grow(s.points, n)
	for _, one := range series {
		s.points = append(s.points, one.Points...)
	}
}

func (s *subject) onlyStandsForConsumer() bool {
	return s.kind == kindConsumer && slices.ContainsFunc(s.sentKinds, func(kind int32) bool { return kind != kindConsumer })
}

// hasErrors reports whether any call has failed. Most subjects need no test for errors.
func (s *subject) hasErrors() bool {
	for i := range s.points {
		if s.points[i].Errors > 0 {
			return true
		}
	}
	return false
}

// service holds the subjects of one service.
type service struct {
	whole      *subject
	operations []*subject
	peers      []*subject     // what it calls
	callers    []rollups.Node // services and queues
	// probes, waits and repeats are not among the operations. The spans in coldStarts are.
	probes, waits, repeats []*subject
	coldStarts             []rollups.Point
	// innerCallStages are the stages within the spans of its calls to services. Their dependency may be unknown.
	innerCallStages []*subject
	// onlyAtProxy has the requests that a proxy has passed on, and for which no other span stands.
	onlyAtProxy []rollups.Point
	// untracedCalls has the calls that begin a trace and are no requests, as if trace headers are not forwarded.
	untracedCalls []rollups.Point
	// withWaits has the requests and the waits, which show that an idle worker runs. It is nil without waits.
	withWaits *subject
	// loops is set if its root spans enclose its waits, and so are as frequent as those.
	loops bool
	// requests counts its calls and messages if it hasIncoming ones, and otherwise its runs.
	requests     changes.Counts
	hasIncoming  bool
	called       []float64 // the calls from other services, by step
	byUsers      bool      // it has server spans without a parent
	cancelsCalls bool      // some of its client spans are cancelled
}

// isEntryPoint reports whether requests or messages enter the fleet at the service.
func (sv *service) isEntryPoint() bool {
	return sv.byUsers || len(sv.callers) == 0 || slices.ContainsFunc(sv.callers, func(n rollups.Node) bool { return n.Kind == rollups.Queue })
}

// received returns the number of requests by step, or nil if the spans do not tell which of them are requests.
func (sv *service) received() []float64 {
	if sv.hasIncoming || sv.called == nil && slices.ContainsFunc(sv.operations, func(s *subject) bool { return !isAnalyzed(s.kind) }) {
		return sv.requests.Calls
	}
	return sv.called
}

// entries returns the operations that have each call or message to the service once.
func (sv *service) entries() []*subject {
	return those(sv.operations, func(s *subject) bool { return s.entry && !s.wrapper })
}

func (sv *service) hasOwnWork() bool {
	return slices.ContainsFunc(sv.operations, func(s *subject) bool { return isAnalyzed(s.kind) })
}

// call is an edge of the service graph on which the caller waits. Durations are measured at the caller.
type call struct {
	to       rollups.Node
	answered bool // the callee is a service and has spans for these calls
	points   []rollups.Point
}

// fleet holds the rollups of all services for a timeline. Its nodes have a namespace only if their name is
// ambiguous.
type fleet struct {
	now        time.Time // as in finder
	line       *timeline
	namespaces traffic.Namespaces
	reader     *traffic.Reader
	profiles   map[traffic.Service]*traffic.Profile
	// traits has what the rollups say of the spans of an operation, unless that is nothing.
	traits map[sentOperation]derived.Facts
	// coded has the series of operations with a notable code. From the step codesFrom on, no code is missing in the rollups.
	coded     []codedSeries
	codesFrom int
	subjects  []*subject                  // those that are tested for latency or errors
	size      int                         // the number of those, including any that were screened out
	screened  bool                        // most services were screened out
	uneven    []string                    // see unevenServices
	producers map[rollups.Node][]*subject // by queue
	services  map[traffic.Service]*service
	ordered   []*service
	byRole    map[subjectKey]*subject
	calls     map[rollups.Node][]call // by caller
	spans     []float64               // stored spans by step
	// covered is 1 for the steps in which spans arrived at all, so that the lack of a call means something.
	covered        []float64
	stagePeers     traffic.StagePeers
	onlyCallStages map[identity]bool // the operations whose spans all have a stage
	guests         []string          // as in Environment
	// partial is set if some sources could not be read, so that calls only seem to be missing.
	partial bool

	// The other fields are empty in the fleet that stage read returns. Detect and trace return copies that have them.

	// ownCalls counts the requests of all services but the guests, and ends are its silences.
	ownCalls changes.Counts
	ends     []*condition
	strays   []*condition // see markStrays
	unrest   []unrest
}

type subjectKey struct {
	identity
	role
}

// find returns a subject, or nil.
func (fl *fleet) find(id identity, r role) *subject { return fl.byRole[subjectKey{id, r}] }

// operation returns the subject of an operation of any kind, or nil.
func (fl *fleet) operation(id identity) *subject {
	if s := fl.find(id, plain); s != nil {
		return s
	}
	return fl.find(id, calling)
}

func (fl *fleet) serviceOf(n rollups.Node) traffic.Service {
	return fl.namespaces.Service(n.Name, n.Namespace)
}

// service returns the subjects of a service. An edge may name one that has no operation in the timeline.
func (fl *fleet) service(name traffic.Service) *service {
	if fl.services[name] == nil {
		sv := &service{whole: &subject{service: name, role: whole}, requests: fl.line.countsOf()}
		fl.services[name], fl.ordered, fl.byRole[subjectKey{sv.whole.identity, whole}] = sv, append(fl.ordered, sv), sv.whole
	}
	return fl.services[name]
}

const byEdge = rollups.ByClient | rollups.ByServer | rollups.ByNamespace

func nodeOf(s traffic.Service) rollups.Node {
	return rollups.Node{Name: s.Name, Namespace: s.Namespace}
}

// operationOf returns the identity of a series of operations.
func (fl *fleet) operationOf(k *rollups.Key) identity {
	return identity{service: fl.namespaces.Service(k.Service, k.Namespace), operation: k.Operation, kind: kindOf(k), apart: apartOf(k)}
}

// edgeOf returns the identity of a series of edges whose client is a service.
func (fl *fleet) edgeOf(k *rollups.Key) identity {
	id := identity{service: fl.serviceOf(k.Client), dependency: k.Server, apart: apartOf(k)}
	if k.Server.Kind == rollups.Service {
		id.dependency = nodeOf(fl.serviceOf(k.Server))
	}
	return id
}

// atCaller returns the durations of an edge as its caller has measured them.
func atCaller(p *rollups.Point) *rollups.Histogram {
	if len(p.ClientDurations.Counts) > 0 {
		return &p.ClientDurations
	}
	return &p.Durations
}

// isAnalyzed reports whether spans of a kind are analyzed as operations. Client and producer spans are
// analyzed as edges instead, unless they are requests.
func isAnalyzed(kind int32) bool { return kind != kindClient && kind != kindProducer }

// kindOf returns the kind that the spans of a series stand for. The series must be grouped by facts.
func kindOf(k *rollups.Key) int32 { return derived.KindOf(k.Facts, k.Kind) }

func (f *finder) minutes(ctx context.Context, source rollups.Source, r *rollups.Request) ([]rollups.Series, error) {
	a, err := source.Rollups(ctx, f.tenant, r)
	if err != nil {
		return nil, err
	}
	f.addCompleteness(&a.Completeness)
	if !a.Completeness.Complete() {
		f.partialReads++
	}
	return a.Series, nil
}

// OwnService is the service of the spans that Clew makes about its own work.
const OwnService = "clew"

// withoutOwn drops the series of OwnService, unless it has a tenant to itself. Its calls come and go with the
// people who look at Clew, and would hide that all other services are silent.
func (f *finder) withoutOwn(operations, edges []rollups.Series) (_, _ []rollups.Series) {
	isOwn := func(s rollups.Series) bool {
		return s.Service == OwnService || s.Client.Name == OwnService || s.Server.Kind == rollups.Service && s.Server.Name == OwnService
	}
	own := tally.Count(operations, isOwn)
	if own == 0 || own == len(operations) && f.tenant != tenant.Single {
		return operations, edges
	}
	return slices.DeleteFunc(operations, isOwn), slices.DeleteFunc(edges, isOwn)
}

// readFleet reads the rollups of a timeline. If like is not nil, services are named as in it.
func (f *finder) readFleet(ctx context.Context, line *timeline, like *fleet) (*fleet, error) {
	reader := f.readerFor(f.source, line)
	if like != nil {
		reader = like.reader
	}
	partialBefore := f.partialReads
	operations, err := f.minutes(ctx, reader, line.request(rollups.Operations, byOperation|traffic.ByStages, 0))
	if err != nil {
		return nil, err
	}
	var edges []rollups.Series
	if len(operations) > 0 {
		if edges, err = f.minutes(ctx, reader, line.request(rollups.Edges, byEdge|rollups.ByFacts, 0)); err != nil {
			return nil, err
		}
	}
	operations, edges = f.withoutOwn(operations, edges)
	fl := &fleet{line: line, producers: map[rollups.Node][]*subject{}, services: map[traffic.Service]*service{},
		byRole: make(map[subjectKey]*subject, len(operations)+len(edges)), calls: map[rollups.Node][]call{}, spans: make([]float64, line.steps), covered: make([]float64, line.steps)}
	fl.now = f.now
	fl.reader = reader
	fl.partial = f.partialReads > partialBefore
	fl.profiles = map[traffic.Service]*traffic.Profile{}
	fl.traits = map[sentOperation]derived.Facts{}
	if like != nil {
		fl.traits = like.traits
		fl.namespaces = like.namespaces
	} else {
		fl.namespaces = traffic.Namespaces{}
		for i := range operations {
			fl.namespaces.Add(operations[i].Service, operations[i].Namespace)
		}
	}
	fl.guests = f.request.Environment.Guests
	fl.addOperations(operations)
	refused := fl.refusedCalls(edges)
	edges = traffic.Regroup(edges, byEdge)
	fl.addEdges(edges)
	fl.narrowPeers(edges)
	fl.addCallStages(operations, edges)
	fl.addRefusals(refused)
	fl.size = max(len(fl.subjects), line.size)
	// A few very long spans may have begun before Clew got any data.
	busy := tally.Mean(fl.spans[tally.FirstPositive(fl.spans):]) / 20
	for step := slices.IndexFunc(fl.spans, func(n float64) bool { return n > busy }); step >= 0 && step < line.steps; step++ {
		fl.covered[step] = 1
	}
	if len(fl.guests) > 0 { // or else the services of a young environment would pass for a batch
		first := line.steps
		for _, sv := range fl.ownServices() {
			first = min(first, tally.FirstPositive(sv.requests.Calls))
		}
		clear(fl.covered[:first])
	}
	return fl, nil
}

// addIncoming records an edge at the service that it leads to.
func (fl *fleet) addIncoming(e *rollups.Series) {
	sv := fl.service(fl.serviceOf(e.Server))
	switch e.Client.Kind {
	case rollups.Service:
		sv.callers = append(sv.callers, nodeOf(fl.serviceOf(e.Client)))
		if sv.called == nil {
			sv.called = make([]float64, fl.line.steps)
		}
		for i := range e.Points {
			sv.called[fl.line.stepOf(e.Points[i].Minute)] += e.Points[i].Calls
		}
	case rollups.Queue:
		s := &subject{service: sv.whole.service, dependency: e.Client, role: consuming, address: e.Client.Name, points: e.Points}
		if slices.ContainsFunc(sv.operations, (*subject).onlyStandsForConsumer) {
			s.peerFilter = traffic.OfClasses(derived.ClassMessage, derived.ClassDelivery)
		}
		sv.callers = append(sv.callers, e.Client)
		fl.byRole[subjectKey{s.identity, consuming}] = s
	default:
		sv.byUsers = true
	}
}

func (fl *fleet) addPeer(s *subject) {
	sv := fl.service(s.service)
	sv.peers, fl.byRole[subjectKey{s.identity, s.role}] = append(sv.peers, s), s
	if s.role == plain || s.served != nil {
		fl.subjects = append(fl.subjects, s)
	}
	if s.dependency.Kind == rollups.Queue && s.apart == "" {
		fl.producers[s.dependency] = append(fl.producers[s.dependency], s)
	}
}

func (fl *fleet) addEdges(edges []rollups.Series) {
	var unanswered []*subject
	for i := range edges {
		e := &edges[i]
		// The failures of a wait within a service show in the operations of that service.
		if e.Role == derived.RoleProbe || e.Role == derived.RoleWait && e.Server.Kind == rollups.Service {
			continue
		}
		if e.Server.Kind == rollups.Service {
			fl.addIncoming(e)
		}
		if e.Client.Kind != rollups.Service {
			continue
		}
		s := &subject{identity: fl.edgeOf(&e.Key), address: e.Server.Name, points: e.Points}
		if e.Server.Kind == rollups.Service || e.Server.Kind == rollups.External {
			s.withProxies = fl.service(s.service).whole.withProxies
		}
		for j := range e.Points {
			p := &e.Points[j]
			if e.Server.Kind == rollups.Service && len(p.ClientDurations.Counts) > 0 {
				if s.served == nil {
					s.served = make([]float64, fl.line.steps)
				}
				s.served[fl.line.stepOf(p.Minute)] += p.Durations.Seconds()
			}
			p.Durations = *atCaller(p)
			if e.Role == derived.RoleWait {
				p.Durations = rollups.Histogram{}
			}
		}
		if callee, ok := fl.serviceAt(e.Server, e.Client.Namespace); ok {
			s.dependency = callee
			unanswered = append(unanswered, s)
		} else if e.Server.Kind == rollups.Service {
			s.role = answered
			fl.addPeer(s)
		} else if e.Server.Name != rollups.OtherPeers { // those are not one dependency
			fl.addPeer(s)
		}
		caller := nodeOf(s.service)
		fl.calls[caller] = append(fl.calls[caller], call{s.dependency, e.Server.Kind == rollups.Service, e.Points})
	}
	for _, s := range unanswered {
		s.points = slices.Clone(s.points)
		for i := range s.points {
			// If most calls succeeded, the server spans are merely late, and will bring their own errors.
			if p := &s.points[i]; 2*p.Errors <= p.Calls {
				p.Errors, p.ExtrapolatedErrors = 0, 0
			}
		}
		for _, c := range fl.calls[nodeOf(s.service)] {
			if c.to == s.dependency && c.answered {
				for _, p := range c.points {
					p.Errors, p.ExtrapolatedErrors = 0, 0
					s.points = append(s.points, p)
				}
			}
		}
		fl.addPeer(s)
	}
}

// serviceAt returns the instrumented service that an external node really is, if any. Calls are attributed
// to their address while the server span has not arrived yet, and when there is no server span because the
// service is down.
func (fl *fleet) serviceAt(n rollups.Node, callerNamespace string) (rollups.Node, bool) {
	if n.Kind != rollups.External {
		return n, false
	}
	name, namespace := n.Name, callerNamespace
	if fl.namespaces[name] == nil && (strings.Contains(name, ".svc") || strings.Count(name, ".") == 1) { // a Kubernetes DNS name
		labels := strings.Split(name, ".")
		if name = labels[0]; slices.Contains(fl.namespaces[name], labels[1]) {
			namespace = labels[1]
		}
	}
	callee, ok := fl.namespaces.Callee(name, namespace)
	return nodeOf(callee), ok
}

// conditions returns the conditions of all subjects, and a copy of the fleet that knows when all services were silent.
func (fl *fleet) conditions(ctx context.Context) (*fleet, []*condition, error) {
	next := *fl
	next.covered = slices.Clone(fl.covered)
	all, err := next.scan(ctx)
	return &next, all, err
}

func (fl *fleet) scan(ctx context.Context) (all []*condition, err error) {
	least := changes.ThresholdFor(fl.size)
	var steps []tally.Calls
	var d changes.Detector
	for _, s := range fl.subjects {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if s.role == answered && !fl.waitVaries(s) {
			continue
		}
		steps = fl.line.tallies(steps, s.points)
		if s.isStatus() {
			all = append(all, asStatus(s.conditions(&d, Errors, steps, least))...)
			continue
		}
		if s.unnamed != nil {
			all = append(all, fl.ofUnnamedFailures(s.conditions(&d, Errors, steps, least))...)
			continue
		}
		if s.role == plain && s.hasErrors() {
			all = append(all, withFailedRuns(s, steps, s.conditions(&d, Errors, steps, least))...)
		}
		if s.apart != derived.RoleWait && s.unopened == "" && (s.role == answered || s.dependency.Name == "" || s.dependency.Kind != rollups.Service) {
			slow := withCreep(s.conditions(&d, Slow, steps, least), fl.creepOf(s, steps, least))
			if s.dependency.Name == "" && !s.wrapper && s.apart == "" && fl.line.step == 1 && (len(slow) == 0 || !slow[len(slow)-1].ongoing) {
				slow = append(slow, suspectsOf(&d, s, steps, slow)...)
			}
			all = append(all, slices.DeleteFunc(slow, func(e *condition) bool { return s.role == answered && !e.setWait() })...)
		}
	}
	all = append(all, fl.allSilent()...)
	for _, sv := range fl.ordered {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if len(sv.operations)+len(sv.waits) > 0 { // or else only some of its edges may have been read
			all = append(all, fl.countConditions(sv, least.Evidence)...)
		}
	}
	return withoutHastyRepeats(all), nil
}

// countConditions returns the conditions in the numbers of calls that a service gets and makes.
func (fl *fleet) countConditions(sv *service, least float64) []*condition {
	found := fl.silencesOfService(sv, least)
	if !sv.loops {
		found = slices.Concat(found, fl.trafficConditions(sv.whole, sv.requests, found, least), fl.repeatConditions(sv, least))
	}
	for _, s := range sv.operations {
		// Where a call is the request, it is for its callee to miss it.
		if !isAnalyzed(s.kind) || s.wrapper || s.unopened != "" || s.operation == rollups.OtherOperations {
			continue
		}
		// An inner operation runs or not as the requests need it, unless it is a job.
		c := fl.line.countsOf(s)
		own := fl.silences(s, c, sv.hasIncoming && !s.entry, least)
		if s.entry {
			own = append(own, fl.trafficConditions(s, c, own, least)...)
		}
		goesOn := func(e *condition) bool { return e.isFall() && (fl.wasRenamed(sv, e) || fl.goesOnAtProxy(sv, e)) }
		found = append(found, slices.DeleteFunc(own, goesOn)...)
	}
	return found
}

// wasRenamed reports whether new operations have taken over the calls that an operation has lost.
// Needed by TestRenamedOperationThatFailsAsBefore.
func (fl *fleet) wasRenamed(sv *service, e *condition) bool {
	var taken float64
	for _, s := range sv.operations {
		if calls := fl.line.countsOf(s).Calls; s.kind == e.kind && tally.FirstPositive(calls) >= e.from-changes.MaxOnsetSteps && tally.FirstPositive(calls) > tally.FirstPositive(fl.covered)+changes.MaxGapSteps {
			taken += tally.Total(calls[e.from:e.to])
		}
	}
	return taken >= e.harm.Lost/2
}

// waitVaries reports whether the mean wait of the answered calls of a subject differs between steps by enough
// for a condition.
func (fl *fleet) waitVaries(s *subject) bool {
	least, most := math.Inf(1), math.Inf(-1)
	for i := range s.points {
		p := &s.points[i]
		wait := (p.Durations.Seconds() - s.served[fl.line.stepOf(p.Minute)]) / p.Calls
		least, most = min(least, wait), max(most, wait)
	}
	return most-least >= changes.MinDelay
}

// setWait computes how long the answered calls of a condition were on their way. It reports whether they lost
// more time there than in the callee.
func (e *condition) setWait() bool {
	before := totalAt(e.served, e.baselineSteps)
	e.wait = &Change{max(e.usual.Seconds-before, 0) / e.usual.Calls, max(e.during.Seconds-tally.Total(e.served[e.from:e.to]), 0) / e.during.Calls}
	excess := e.during.Excess(&e.usual, tally.Time)
	return excess > 0 && (e.wait.Now-e.wait.Before)*e.during.Calls > excess/2
}
