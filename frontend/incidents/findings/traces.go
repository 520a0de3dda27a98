package findings

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"unsafe"

	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

const (
	// One read takes up to sampledTraces traces with sampledSpans spans in all. A trace with more than
	// maxTraceSpans spans is skipped.
	sampledTraces, sampledSpans, maxTraceSpans = 40, 12_000, 4000
	// traceMargin is how far, in nanoseconds, a trace is read beyond the time in which it was selected.
	traceMargin = 10 * 60e9
)

// allSpans selects the fields that are read of each span.
var allSpans = "{ } | select(" + semconv.Fields(semconv.Callee) + ", " + request.Fields + ", span:parentID, resource.service.namespace, " +
	"resource." + semconv.K8sPod + ", resource." + semconv.HostName + ", resource." + semconv.ServiceVersion + ", " +
	"resource." + semconv.K8sNode + ", " +
	"span." + coldStartKey + ", " + spans.SaidFields + ", " + errorFields + ", " +
	semconv.Fields(semconv.URL, semconv.RPCSystem) + ")"

const (
	coldStartKey = "faas.coldstart"
	classField   = "span:class"
)

var environmentField = traceql.SpanEnvironment.String()

// span is a span of a sampled trace. Times are nanoseconds.
type span struct {
	identity     // that of its operation
	role         derived.Role
	trace        trace.ID
	id           trace.SpanID
	index        int // among the spans of its trace
	step         int
	start        int64
	duration     int64
	address      parts.Part // the first attribute of semconv.Callee that it has
	sentKind     int32
	code         derived.Code
	outcome      derived.Outcome // see readOutcome
	failed       bool
	isUnanswered bool // it lacks the code that its operation usually has
	isStream     bool
	isLayer      bool // it may be within another span for the same request
	proxy        bool
	isOwnReply   bool // a proxy has failed it for a reason that is not its callee's
	isCallStage  bool // it only prepares a call
	coldStart    bool
	isLoop       bool // see fleet.isLoop
	callsStore   bool // a database, cache or queue
	isRPC        bool
	exception    exception
	errorType    string
	// saysGivingUp is set if its error is a timeout or a cancellation.
	saysGivingUp bool
	isGraphQL    bool // an operation, and no resolver
	isResolver   bool
	// decides is set if its failure is that of its request, whatever the spans above it say, as in GraphQL or an RPC within HTTP.
	decides bool
	// carries is set for the spans above the request of the trace, and endsRequest for the one that gives it its outcome.
	// isMadeGood is set for a failure in spite of which that request has succeeded. See package request.
	carries, endsRequest, isMadeGood bool
	// errorText is the first that it has of errorFields, and instance its pod or host.
	errorText, instance, node, version string
	// name, peer and words are as in origin.Span.
	name, peer, words string
	proxyReason       string // its response flags in words
	// environment is only read if the tenant has several.
	environment string
	// customerKeys has bit i if any span of its trace has the i-th attribute that names a customer.
	customerKeys uint16

	parent   *span
	children []*span
	// isOrphan is set if it names a parent that its trace lacks. It may have got another.
	isOrphan bool
	// awaited is set if the parent waited for this span.
	awaited bool
	// own is the time that no child accounts for, and place is where that time was spent.
	own   int64
	place place
}

func (s *span) end() int64 { return s.start + s.duration }

// isOuter reports whether a span is the first of a request in its service.
func (s *span) isOuter() bool {
	return s.parent == nil || s.parent.service != s.service || rollups.IsIncoming(s.kind)
}

// isWithinLayer reports whether another span of its service stands around a span for the same request.
func (s *span) isWithinLayer() bool { return s.isLayer && s.awaited && s.parent.service == s.service }

// entry returns the span whose caller, a user or a queue, feels what happens to s.
func (s *span) entry() *span {
	for s.awaited {
		s = s.parent
	}
	return s
}

// outermost returns the first span of the wrappers around s, or s itself. Needed by TestHarmOfEntriesBehindSidecarsAddsUp.
func (s *span) outermost() *span {
	for s.awaited && s.parent.service == s.service && s.parent.role == derived.RoleRepeat {
		s = s.parent
	}
	return s
}

// measured returns the span that s repeats, or s itself.
func (s *span) measured() *span {
	for s.apart == derived.RoleRepeat && s.parent != nil && s.parent.service == s.service {
		s = s.parent
	}
	return s
}

// isWithin reports whether a span has a role, or one that waits for it has. A loop passes on no role.
func (s *span) isWithin(r derived.Role) bool {
	for s.role != r && s.awaited {
		s = s.parent
	}
	return s.role == r && !s.isLoop
}

// isRequest reports whether an entry span stands for a request, a message or the run of a job. Work that its parent
// has left running does not, and nor does a connection that is opened for later use. A wait that fails counts like
// a message that is lost.
func (s *span) isRequest() bool {
	switch {
	case s.role == derived.RoleWait:
		return s.isLoop || s.wentWrong()
	case s.role == derived.RoleProbe, s.role == derived.RoleNone && rollups.IsIncoming(s.kind):
		return false
	}
	return s.kind == kindConsumer || !s.isCallStage && (s.parent == nil || s.parent.kind == kindProducer)
}

// failsEntry reports whether the failure of a span has reached its entry point: no service on the way has answered
// in spite of it.
func (s *span) failsEntry() bool {
	uncaught := false // an exception is on its way out of the service
	for s.awaited && !s.failsRequest() {
		uncaught = (uncaught || s.threw()) && !s.isOuter()
		s = s.parent
		isLast := s.isOuter() && !s.proxy && !s.isWithinLayer()
		if isLast && !s.wentWrong() && !s.threw() && !uncaught {
			return false
		}
	}
	return s.wentWrong()
}

// failsRequest reports whether a span has failed its request, whatever the spans above it say.
func (s *span) failsRequest() bool { return s.failed && (s.decides || s.endsRequest) && !s.isMadeGood }

// holdsUpEntry reports whether the end of a span decides when its entry point ends: no call that runs beside it, or
// beside one of its ancestors, ends later. Needed by TestHarmIsThatOfRequests.
func (s *span) holdsUpEntry() bool {
	for ; s.awaited; s = s.parent {
		outlasts := func(o *span) bool {
			return o.awaited && o.isCall() && o.start < s.start+s.duration/2 && o.end() > s.end()
		}
		if !s.isCallStage && len(s.parent.children) <= maxSiblings && slices.ContainsFunc(s.parent.children, outlasts) {
			return false
		}
	}
	return true
}

// isCall reports whether a span is known to wait for something. Any other span may only enclose its siblings.
func (s *span) isCall() bool { return len(s.children) > 0 || s.kind == kindClient }

// below yields s and the spans that it waited for, parents first.
func (s *span) below(yield func(*span) bool) {
	for next := []*span{s}; len(next) > 0 && yield(next[0]); next = next[1:] {
		for _, c := range next[0].children {
			if c.awaited {
				next = append(next, c)
			}
		}
	}
}

// place is where time is spent or a failure arises.
type place struct {
	Origin
	// service is the service that works, or that calls. callee is set for Wait.
	service, callee traffic.Service
}

// mayShareFault reports whether one fault can show in two places. Several services may wait for one database or
// callee, and a service that is short of CPU also makes others wait on the way.
func (p place) mayShareFault(o place) bool {
	if p.Origin == Dependency || o.Origin == Dependency {
		return p.Origin == o.Origin
	}
	return p.service == o.service || cmp.Or(p.callee, p.service) == cmp.Or(o.callee, o.service)
}

// sample holds the traces that were read for one timeline.
type sample struct {
	fleet   *fleet
	traces  map[trace.ID][]span
	ofCalls map[identity][]*span
	ofPlace map[place][]*span
	waits   []place // the keys of ofPlace between two services
	stalls  []stall
	drains  []*condition // see drainsAmong
	tree    spans.Tree   // of the trace that is being added
}

func newSample(fl *fleet) *sample {
	return &sample{fleet: fl, traces: map[trace.ID][]span{}, ofCalls: map[identity][]*span{}, ofPlace: map[place][]*span{}}
}

// spread says over how much of its period a sample is spread.
type spread int

const (
	// newerHalf touches fewer blocks, and is enough for calls that stay alike.
	newerHalf spread = 1
	// wholePeriod lists so many pages that all traces with a matching hash fit.
	wholePeriod spread = 3
)

// searchSample returns a page of the traces of a selection. expected is about how many spans match. The traces are
// chosen by a hash of their IDs, because the newest ones are often incomplete.
func (f *finder) searchSample(ctx context.Context, p period, s spans.Selection, expected float64, over spread) (*traceql.SearchAnswer, error) {
	wanted := s.Page
	s.Page *= int(over)
	s.Within = p
	list := func(s spans.Selection) (*traceql.SearchAnswer, error) {
		found, err := f.reader().First(ctx, s)
		if err != nil {
			return new(traceql.SearchAnswer), err
		}
		found.Traces = evenly(found.Traces, wanted)
		return found, nil
	}
	if share := 2 * float64(wanted) / expected; share < 1 {
		hashed := s
		hashed.Sample = spans.ByHash(share, 0)
		if listed, err := list(hashed); err != nil || len(listed.Traces) >= wanted/4 {
			return listed, err
		}
	}
	return list(s)
}

// read adds a sample of the traces with spans that match a query, and returns the matching spans. expected is about
// how many spans match.
func (f *finder) read(ctx context.Context, into *sample, query string, p period, expected float64, over spread) ([]*span, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	listed, err := f.searchSample(ctx, p, spans.Selection{Query: query, Page: sampledTraces, SpansOfTrace: maxJudgedCalls}, expected, over)
	if err != nil {
		return nil, err
	}
	if err := f.readWhole(ctx, into, listed, p); err != nil {
		return nil, err
	}
	return into.matchesOf(listed.Traces), nil
}

// matchesOf returns the matching spans of those listed traces that were read.
func (sm *sample) matchesOf(listed []traceql.TraceMatch) (matching []*span) {
	for i := range listed {
		spans := sm.traces[listed[i].ID]
		for _, set := range listed[i].Spansets {
			for _, m := range set.Spans {
				// Zipkin's client and server spans share an ID.
				if at := slices.IndexFunc(spans, func(s span) bool { return s.id == m.ID && s.start == int64(m.Start) }); at >= 0 {
					matching = append(matching, &spans[at])
				}
			}
		}
	}
	return matching
}

// readWhole adds those of the listed traces that fit the limits.
func (f *finder) readWhole(ctx context.Context, into *sample, listed *traceql.SearchAnswer, p period) error {
	fitting := &traceql.SearchAnswer{Version: listed.Version}
	size, within := 0, period{Start: math.MaxUint64}
	for _, t := range listed.Traces {
		if into.traces[t.ID] == nil && t.Spans <= min(maxTraceSpans, sampledSpans-size) {
			size += t.Spans
			fitting.Traces = append(fitting.Traces, t)
			within.Start, within.End = min(within.Start, t.Start), max(within.End, min(t.End, p.End+traceMargin)+1)
		}
	}
	if size == 0 {
		return nil
	}
	if err := memory.Of(ctx).Query().Charge(int64(size) * int64(unsafe.Sizeof(span{})+64)); err != nil {
		return err
	}
	within.Start = max(within.Start, p.Start-min(p.Start, traceMargin))
	query := allSpans
	if f.request.Environment.Others != nil {
		query += " | select(" + environmentField + ")"
	}
	customers := f.request.Paging.Customers
	if len(customers) > 0 {
		query += " | select(" + semconv.Fields(customers) + ")"
	}
	whole := spans.Selection{Query: query, Within: within}
	found, err := f.reader().Whole(ctx, f.request.Cache, fitting, whole)
	texts := 0
	for i := range found {
		into.add(&found[i])
		markCustomerKeys(into.traces[found[i].ID], &found[i], customers)
		texts += bytesOfTexts(into.traces[found[i].ID])
	}
	return cmp.Or(err, memory.Of(ctx).Query().Grown(int64(texts)))
}

// markCustomerKeys tells the spans of a trace which of some attributes it has.
func markCustomerKeys(all []span, t *traceql.TraceMatch, keys []string) {
	var has uint16
	for i := range all {
		s := spans.Span{SpanMatch: &t.Spansets[0].Spans[i]}
		for bit, key := range keys {
			if s.AsText(key) != "" {
				has |= 1 << bit
			}
		}
	}
	for i := range all {
		all[i].customerKeys = has
	}
}

// bytesOfTexts counts the copies that spans have of their peers and words.
func bytesOfTexts(all []span) (n int) {
	for i := range all {
		n += len(all[i].peer) + len(all[i].words)
	}
	return n
}

func (sm *sample) add(t *traceql.TraceMatch) {
	if len(t.Spansets) == 0 {
		return
	}
	matches := t.Spansets[0].Spans
	all := make([]span, len(matches))
	sm.tree.LinkNumbers(len(matches), func(i int) (left, parentLeft int64) {
		all[i], left, parentLeft = sm.fleet.spanOf(&matches[i])
		all[i].trace, all[i].index = t.ID, i
		return left, parentLeft
	})
	spans.Attach(&sm.tree, func(i int) *span { return &all[i] }, func(s, parent *span, children []*span) { s.parent, s.children = parent, children })
	if slices.ContainsFunc(all, func(s span) bool { return s.isOrphan }) {
		adoptOrphans(all)
	}
	for i := range all {
		all[i].failIfDropped()
	}
	markRequest(all, spans.In(t))
	for i := range all {
		all[i].awaited = all[i].isAwaited()
	}
	for i := range all {
		s := &all[i]
		s.own, s.place = s.ownTime(), s.placeOfOwnTime()
		if s.place.Origin == Wait && sm.ofPlace[s.place] == nil {
			sm.waits = append(sm.waits, s.place)
		}
		sm.ofCalls[s.identity] = append(sm.ofCalls[s.identity], s)
		sm.ofPlace[s.place] = append(sm.ofPlace[s.place], s)
	}
	sm.traces[t.ID] = all
}

// markRequest tells the spans of a trace their part in its request. list has the same spans.
func markRequest(all []span, list []spans.Span) {
	c, ok := request.InMatches(list, func(i int) derived.Outcome { return all[i].outcome })
	if !ok {
		return
	}
	all[c.Ended].endsRequest = true
	for s := all[c.Span].parent; s != nil; s = s.parent {
		s.carries = true
	}
	for i := range all {
		all[i].isMadeGood = all[i].failed && c.MakesGood(list, &list[i])
	}
}

// adoptOrphans joins the parts of a trace between which a proxy has sent no span, or the calls would seem unanswered.
// Needed by TestParentThatNeverArrives.
func adoptOrphans(all []span) {
	list := forOrigins(all)
	for i := range all {
		list[i].Outcome, list[i].IsOrphan = all[i].outcome, all[i].isOrphan
	}
	origin.Adopt(list)
	for i := range all {
		if s := &all[i]; s.isOrphan && list[i].Parent != origin.None {
			s.parent = &all[list[i].Parent]
			s.parent.children = append(s.parent.children, s)
		}
	}
}

// forOrigins returns the spans of a trace for package origin, as if all had ended well.
func forOrigins(all []span) []origin.Span {
	list := make([]origin.Span, len(all))
	for i := range all {
		s := &all[i]
		list[i] = origin.Span{
			Parent: origin.None, Service: s.service.String(), Operation: s.name, Peer: s.peer,
			CallsStore: s.callsStore || s.kind == kindClient && s.role == derived.RoleWait, Kind: ptrace.SpanKind(s.kind),
			Start: s.start, Duration: s.duration, Outcome: derived.OutcomeOK, Code: s.code, Words: s.words,
		}
		if s.proxy { // it is another process than its application
			list[i].Service += "/proxy"
		}
		if s.parent != nil {
			list[i].Parent = s.parent.index
		}
	}
	return list
}

func (s *span) isBelow(o *span) bool {
	for s != nil && s != o {
		s = s.parent
	}
	return s == o
}

// spanOf also returns the nested set numbers of the span and of its parent.
func (fl *fleet) spanOf(m *traceql.SpanMatch) (s span, left, parent int64) {
	const maxTime = 1 << 61 // so that sums of absurd timestamps do not overflow
	s = span{id: m.ID, start: int64(min(m.Start, 2*maxTime)), duration: min(trace.Duration(m.Start, m.End), maxTime), step: fl.line.stepAt(m.Start)}
	var class derived.Class
	for i := range m.Attributes {
		name, v := m.Attributes[i].Name, &m.Attributes[i].Value
		switch {
		case name == "statusMessage", name == semconv.ErrorType, name == semconv.ExceptionType, name == semconv.ExceptionMessage:
			s.readError(name, v.S)
		case name == dialect.ProxyFlags:
			s.proxyReason = dialect.ProxyReason(v.S)
			s.isOwnReply = s.proxyReason != "" && dialect.IsOwnReply(v.S)
		case name == classField:
			class = derived.Class(v.S)
		case name == coldStartKey:
			s.coldStart = v.N != 0 || v.S == "true"
		case name == environmentField:
			s.environment = v.S
		case s.address.Value == "" && v.S != "" && slices.Contains(semconv.Callee, name):
			s.address = parts.Part{Key: name, Value: v.S}
		}
	}
	of := spans.Of(m)
	s.operation = of.Operation
	s.sentKind = int32(of.Kind)
	s.isOrphan = of.ParentLeft <= 0 && strings.Trim(of.AsText("span:parentID"), "0") != ""
	compared := origin.OfMatch(&of, derived.OutcomeOK)
	s.name = compared.Operation
	s.peer = compared.Peer
	s.words = strings.Clone(compared.Words)
	s.saysGivingUp = s.saysGivingUp || s.errorText == "" && s.proxyReason == "" && spans.SaysGivingUp(s.words)
	sender := rollups.Node{Name: cmp.Or(of.Service, trace.UnknownService), Namespace: of.Namespace}
	s.service = fl.serviceOf(fl.reader.Owner(sender))
	traits := fl.traits[sentOperation{s.service, s.operation, s.sentKind}]
	s.kind = derived.KindOf(traits, s.sentKind)
	s.role = fl.profile(s.service).RoleOf(sender, s.operation, s.sentKind, class)
	s.apart = apartAs(s.role, class, s.kind)
	s.isStream = traits.Has(derived.Stream) && s.role == derived.RoleWait
	s.isLayer = isInnerLayer(class)
	fl.readOutcome(&s, &of, sender)
	s.isLoop = fl.isLoop(s.identity, class)
	s.callsStore = s.kind == kindClient && cmp.Or(of.Text(semconv.DBSystem), of.Text(semconv.MessagingSystem)) != ""
	s.isRPC = of.Text(semconv.RPCSystem) != ""
	s.version = of.AsText(semconv.ServiceVersion)
	s.instance = cmp.Or(of.AsText(semconv.K8sPod), of.AsText(semconv.HostName))
	s.node = of.AsText(semconv.K8sNode)
	s.isCallStage = fl.onlyCallStages[s.identity]
	s.proxy = traits.Has(derived.Proxy) || class == derived.ClassProxy || s.service.Name != sender.Name
	s.isOwnReply = s.isOwnReply && s.failed
	s.isGraphQL = class == derived.ClassGraphQL
	s.isResolver = class == derived.ClassResolver
	s.decides = s.isResolver || (s.isGraphQL || s.isLayer) && s.role == derived.RoleRequest || s.isLayer && traits.Has(traffic.StandsIn)
	if operation := fl.operation(s.identity); operation != nil {
		s.decides = s.decides || operation.entry && !operation.wrapper && !rollups.IsIncoming(s.kind)
	}
	return s, of.Left, of.ParentLeft
}

// isAwaited reports whether the parent of a span waited for it. The resolver of a nested field begins when that of its
// parent has ended, but their request waits for both.
func (s *span) isAwaited() bool {
	if s.isResolver && s.parent != nil && s.parent.isResolver {
		return true
	}
	return s.parent != nil && spans.Awaits(s.parent.work(), s.work(), s.parent.service == s.service && s.parent.proxy == s.proxy)
}

func (s *span) work() spans.Work {
	return spans.Work{Kind: ptrace.SpanKind(s.kind), Start: s.start, Duration: s.duration, Failed: s.wentWrong()}
}

// ownTime returns the time of a span in which it waited for no other span.
func (s *span) ownTime() int64 {
	if len(s.children) == 1 && s.children[0].awaited {
		return max(s.duration-s.children[0].duration, 0)
	}
	others, counts := s.children, func(o *span) bool { return o.awaited }
	if len(s.children) == 0 && !s.isOuter() && s.kind != kindClient && !s.isCallStage && len(s.parent.children) <= maxSiblings {
		// The span of a filter or a middleware often encloses the work that is recorded as its sibling.
		others, counts = s.parent.children, (*span).isCall
	}
	own, now := s.duration, s.start
	for _, o := range others {
		if from, to := max(o.start, now), min(o.end(), s.end()); to > from && counts(o) {
			own, now = own-(to-from), to
		}
	}
	return own
}

// maxSiblings keeps the time for a span with very many children linear.
const maxSiblings = 64

// placeOfOwnTime says whether the own time of a span is work, the wait for another service, or the wait
// for a connection or for a peer that sends no spans.
func (s *span) placeOfOwnTime() place {
	if callee := s.callee(); callee != nil {
		caller := s
		for caller.awaited && caller.forwards() {
			caller = caller.parent
		}
		if caller.service != callee.service {
			return place{Wait, caller.service, callee.service}
		}
	}
	if s.kind == kindClient && !s.isOwnReply || s.kind == kindProducer || s.isCallStage || s.missedCallee() {
		return place{Origin: Dependency, service: s.service}
	}
	return place{Origin: Own, service: s.service}
}

// missedCallee reports whether a span is a request that a proxy has failed, with no other span for the call that it names.
// Needed by TestBlameInAMesh.
func (s *span) missedCallee() bool {
	isAlone := s.proxy && s.kind == kindServer && s.failed && len(s.children) == 0
	return isAlone && !s.isOwnReply && s.address.Key == dialect.ProxyCallee && dialect.CalleeIn(s.address.Value) != ""
}

// forwards reports whether a span is that of a proxy which only passes a call on. The server span of a sidecar
// does not, if the application behind it sends no spans: it then stands for the application.
func (s *span) forwards() bool {
	if len(s.children) != 1 || !s.children[0].awaited {
		return false
	}
	child := s.children[0]
	if s.proxy {
		return s.kind != kindServer || !child.proxy || s.parent != nil && !s.parent.proxy
	}
	return s.kind == kindServer && child.kind == kindServer && child.service != s.service
}

// maxHops limits the spans of clients and proxies between a caller and its callee.
const maxHops = 8

// callee returns the span that answers s, behind any proxies. It returns nil unless s does nothing but call.
// Without span kinds, that is a span inside a service whose only child is in another service.
func (s *span) callee() *span {
	for range maxHops {
		if len(s.children) == 0 {
			return nil
		}
		last := s.children[len(s.children)-1] // the others were retried
		calls := s.kind == kindClient || s.forwards() || len(s.children) == 1 && !s.isOuter() && last.service != s.service
		if !calls || !last.awaited {
			return nil
		}
		if last.kind != kindClient && !last.forwards() && (last.isOuter() || s.proxy) {
			return last
		}
		s = last
	}
	return nil
}
