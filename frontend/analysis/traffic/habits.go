package traffic

import (
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// maxNesting is how many nested SERVER spans one request can have. A service with more of them gets its requests
	// within another span, such as that of a connection.
	maxNesting = 4
	// maxParallel is by how much the spans within a job can outlast its runs. Beyond it, most of them belong to calls
	// that have no span kind.
	maxParallel = 200
	// minRunsPerCall is by how much the root spans of a job exceed its calls, in number and in time. The root spans of
	// other services are mostly stray steps, such as those of a start.
	minRunsPerCall = 10
	// carrierTolerance is the share by which the number of GraphQL operations may differ from that of the calls that are
	// taken to carry them.
	carrierTolerance = 0.25
	// minLateShare is the share of an operation's spans that must begin after their request. Some steps of a quick request
	// seem to, because Node rounds starts to milliseconds. Some late spans do not, because their request is in another block.
	minLateShare = 2.0 / 3
	// minTasks is the number of runs from which a library's late work counts. Fewer are too few to be judged, and the
	// program has not chosen to trace them, so they stay steps of their requests.
	minTasks = 10
)

// habits is what the totals of a service say about the roles of its spans. The zero value is for an ordinary service.
type habits struct {
	// roots is set if the service gets hardly any calls or messages. Its root spans are then the runs of a job, or the
	// rounds of a loop that mostly waits.
	roots derived.Role
	// rootCalls is set if the service only sends or calls, and so has no other roots. Its calls without a parent are then
	// its requests, unless it mostly sends: those calls only keep up its connection.
	rootCalls derived.Role
	// hasTimers is set if the roots that the program makes itself are the runs of jobs beside its requests. More of them than
	// of those, or ones that mostly wait, are the rounds of a loop.
	hasTimers bool
	// late has the operations whose spans begin after their request has ended.
	late []string
	// everySpan is set if no span shows where its work begins.
	everySpan bool
	// nestedAreCalls is set if too few spans are above the nested ones.
	nestedAreCalls bool
	hasApplication bool
	wrapsMessages  bool
	// worksBeside is set if the work of its runs has their remote parent, so that its steps look like runs themselves.
	worksBeside bool
	// carriers are the operations that carry GraphQL although their paths do not say so.
	carriers []string
	layers
	// streams has the facts of the operations that are streams although nothing marks them.
	streams map[string]derived.Facts
	// coded has the operations that usually have a code.
	coded          map[string]bool
	routesAreCoded bool
}

// isJob reports whether spans that are no calls or messages count as requests.
func (h *habits) isJob() bool {
	return h.roots == derived.RoleRequest || h.rootCalls == derived.RoleRequest || h.everySpan
}

// habitsOf returns the habits of an owner.
func (r *Reader) habitsOf(owner rollups.Node) *habits {
	if r.habits[owner] == nil {
		totals := r.totalsOf(Service{owner.Name, owner.Namespace, true})
		h := findHabits(r.partsOf(totals))
		h.findConduct(totals, r.earlier[owner])
		if h.isJob() && r.hasServed[owner] {
			h.roots = ""
			h.rootCalls = ""
			h.everySpan = false
		}
		r.habits[owner] = h
	}
	return r.habits[owner]
}

// totalsOf returns a copy of the surveyed series of a service and its sidecars.
func (r *Reader) totalsOf(s Service) (series []rollups.Series) {
	for _, n := range r.membersOf(s) {
		series = append(series, r.totals[n]...)
	}
	for i := range series {
		series[i].Points = slices.Clone(series[i].Points)
	}
	return series
}

func findHabits(parts []*part) *habits {
	h := &habits{wrapsMessages: wrapsMessages(parts), late: findLate(parts)}
	spans := map[derived.Class]float64{}
	seconds := map[derived.Class]float64{}
	var served rollups.Point
	var idles bool
	var outer, waited float64
	for _, p := range parts {
		role := p.roleAlone()
		total := &p.Points[0]
		h.worksBeside = h.worksBeside || p.class == derived.ClassMessage && p.Facts.Has(derived.Beside)
		if role == derived.RoleRequest {
			served.Add(total)
		}
		if role == derived.RoleWait && isInner(p) {
			waited += total.Durations.Seconds()
		}
		isProbed := role == derived.RoleProbe && !isOutgoing(p.kind)
		idles = idles || role == derived.RoleWait || isProbed || IsIncoming(p.kind) || p.Facts.Has(derived.Settle)
		if p.Facts.Has(derived.Proxy) {
			continue
		}
		h.hasApplication = true
		if p.Facts.Has(derived.HealthPath | derived.HealthRPC) { // all layers know these for probes
			continue
		}
		spans[p.class] += total.Calls
		if !isOutgoing(p.kind) {
			seconds[p.class] += total.Durations.Seconds()
		}
		if IsIncoming(p.kind) && p.class != derived.ClassNested && p.class != derived.ClassStream {
			outer += total.Calls
		}
	}
	// Some GraphQL servers make a SERVER span for each field.
	h.nestedAreCalls = spans[derived.ClassNested] > maxNesting*outer && spans[derived.ClassGraphQL] == 0
	running := seconds[derived.ClassRoot]
	isJob := spans[derived.ClassRoot] > minRunsPerCall*served.Calls && running >= minRunsPerCall*served.Durations.Seconds()
	_, runs := callsByOperation(parts, isOwnRoot)
	h.hasTimers = runs <= served.Calls && waited <= running/2
	switch {
	case h.nestedAreCalls:
	case isJob && waited > running/2:
		h.roots = derived.RoleWait
	case isJob && seconds[derived.ClassOther] <= maxParallel*running:
		h.roots = derived.RoleRequest
	case len(parts) > 0 && served.Calls == 0 && !idles:
		if h.hasApplication && spans[derived.ClassRoot] == 0 {
			h.rootCalls = roleOfRootCalls(parts)
		}
		h.everySpan = h.rootCalls == ""
	}
	if spans[derived.ClassGraphQL] > 0 && spans[derived.ClassGraphQLHTTP] == 0 {
		_, carried := callsByOperation(parts, isCarried)
		h.carriers = findCarriers(parts, mayCarry, carried)
	}
	if !h.nestedAreCalls && spans[derived.ClassGraphQL] == 0 {
		h.ownCalls = findOwnCalls(parts)
		h.chooseLayer(h.nestOwnCalls(parts))
	}
	return h
}

func isOwnRoot(p *part) bool { return p.class == derived.ClassRoot && p.Facts.Has(derived.Own) }

func mayBeLate(p *part) bool {
	return p.class == derived.ClassOther && p.Facts.Has(derived.Own|derived.Late) && !p.Facts.Has(derived.Settle)
}

func findLate(parts []*part) (operations []string) {
	late, _ := callsByOperation(parts, func(p *part) bool { return mayBeLate(p) && p.Facts.Has(derived.Late) })
	if len(late) == 0 {
		return nil
	}
	all, _ := callsByOperation(parts, mayBeLate)
	own, _ := callsByOperation(parts, func(p *part) bool { return p.Facts.Has(derived.Own) })
	for operation, calls := range late {
		isNamed := operation != "" && operation != rollups.OtherOperations
		counts := own[operation] > 0 || calls >= minTasks
		if isNamed && counts && calls >= minLateShare*all[operation] {
			operations = append(operations, operation)
		}
	}
	return operations
}

func isRootCall(p *part) bool {
	return p.State&rollups.NoParent != 0 && p.kind == int32(ptrace.SpanKindClient) && !p.Facts.Has(derived.Staged)
}

// roleOfRootCalls returns habits.rootCalls. It is empty if all outgoing spans have a parent.
func roleOfRootCalls(parts []*part) derived.Role {
	_, calls := callsByOperation(parts, isRootCall)
	_, sent := callsByOperation(parts, func(p *part) bool { return p.State&rollups.NoParent != 0 && p.kind == int32(ptrace.SpanKindProducer) })
	switch {
	case sent > calls:
		return derived.RoleNone
	case calls > 0:
		return derived.RoleRequest
	}
	return ""
}

// apply sets the role that a part has before it is compared with others.
func (h *habits) apply(p *part) {
	switch {
	case p.class == derived.ClassNested && h.nestedAreCalls:
		p.class = derived.ClassOf(p.Facts&^derived.LocalParent, p.Kind, false)
	case p.class == derived.ClassCall && slices.Contains(h.carriers, p.Operation):
		p.class = derived.ClassGraphQLHTTP
	case h.wrapsMessages && p.ruled == "" && isOuterMessage(&p.Key):
		p.class = derived.ClassDelivery
	}
	if h.streams[p.Operation] != 0 && isServer(p.kind) && p.ruled == "" {
		p.class = derived.ClassStream
		p.Facts |= h.streams[p.Operation]
	}
	p.layer = p.Facts & derived.ProxyProduct
	if h.hasApplication && p.stored.node.Name != p.Service { // a proxy under the application's name is not this sidecar
		p.layer |= derived.MeshName
	}
	p.Role = roleOfClass(p.class)
	switch {
	case p.Role != derived.RoleNone:
	case p.Facts.Has(derived.Proxy) && h.hasApplication:
		p.Role = derived.RoleRepeat
	case h.worksBeside && p.class == derived.ClassRoot && p.Facts.Has(derived.RemoteParent):
	case h.roots != "" && p.class == derived.ClassRoot:
		p.Role = h.roots
	case h.hasTimers && isOwnRoot(p), mayBeLate(p) && slices.Contains(h.late, p.Operation):
		p.Role = derived.RoleRequest
	case h.rootCalls != "" && isRootCall(p):
		p.Role = h.rootCalls
	case h.everySpan:
		p.Role = derived.RoleRequest
	}
}
