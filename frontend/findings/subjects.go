package findings

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// timeline covers the steps to analyze, preceded by up to maxBaselineSteps baseline steps.
type timeline struct {
	first rollups.Minute
	step  uint32 // minutes
	asked int    // the first step of the request
	steps int
}

// timelineOf aligns steps to multiples of their length, so that successive requests hit the querier's
// cache.
func timelineOf(from, to rollups.Minute, step uint32) *timeline {
	if step > 30 { // blocks have a small rollup by the hour
		step = (step + 59) / 60 * 60
	}
	first, last := uint32(from)/step, (uint32(to)+step-1)/step
	before := min(first, maxBaselineSteps)
	return &timeline{rollups.Minute((first - before) * step), step, int(before), int(last - first + before)}
}

func (l *timeline) minute(step int) rollups.Minute {
	return l.first + rollups.Minute(uint32(step)*l.step)
}
func (l *timeline) time(step int) time.Time     { return l.minute(step).Time() }
func (l *timeline) stepOf(m rollups.Minute) int { return int(uint32(m-l.first) / l.step) }

// request returns a rollup request for step from and all later steps.
func (l *timeline) request(subject rollups.Subject, by rollups.Fields, from int) *rollups.Request {
	return traffic.Request(rollups.Request{Subject: subject, From: l.minute(from), To: l.minute(l.steps), Step: l.step, By: by, Durations: true})
}

// tallies adds up points by step. It reuses buf.
func (l *timeline) tallies(buf []tally, points []rollups.Point) []tally {
	buf = slices.Grow(buf[:0], l.steps)[:l.steps]
	clear(buf)
	sampled := false
	for i := range points {
		buf[l.stepOf(points[i].Minute)].addPoint(&points[i])
		sampled = sampled || points[i].Sampled > 0
	}
	if sampled {
		traffic.Prepare(len(buf), func(i int) *traffic.Sample { return &buf[i].Sample })
	}
	return buf
}

// Kinds of spans, as OTLP numbers them.
const (
	kindServer   = 2
	kindClient   = 3
	kindProducer = 4
)

// identity names a set of calls that are analyzed together: the calls of an operation, or from a service to
// a dependency.
type identity struct {
	service   traffic.Service
	operation string
	kind      int32
	// dependency is a database, cache, queue or external service. It can also be an instrumented service.
	// Then only calls that fail without a server span count as failed.
	dependency rollups.Node
	part       part
}

// subject holds the calls of an identity.
type subject struct {
	identity
	address    string // the name that callers use for the dependency
	peerFilter string // the TraceQL condition for the calls to the dependency, once spans have been read
	httpErrors bool   // some calls have failed only by their HTTP status
	// points are unordered, and a step may have several. They have been read from step firstRead on.
	points    []rollups.Point
	firstRead int
}

// addSpans adds a series of the subject's operation.
func (s *subject) addSpans(series *rollups.Series) {
	for i := range series.Points {
		s.httpErrors = s.httpErrors || traffic.HTTPErrors(&series.Key, &series.Points[i]) > 0
	}
	if s.points == nil {
		s.points = slices.Clip(series.Points)
	} else {
		s.points = append(s.points, series.Points...)
	}
}

// isEntry reports whether the subject is an operation that other services call.
func (s *subject) isEntry() bool { return traffic.IsIncoming(s.kind) }

// call is an edge of the service graph on which the caller waits. Durations are measured at the caller.
type call struct {
	to       rollups.Node
	answered bool // the callee is a service and has spans for these calls
	points   []rollups.Point
}

// fleet holds the rollups of all services for a timeline. Its nodes have a namespace only if their name is
// ambiguous.
type fleet struct {
	line       *timeline
	namespaces traffic.Namespaces
	subjects   []*subject
	calls      map[rollups.Node][]call // by caller
	spans      []float64               // stored spans by step
}

const byEdge = rollups.ByClient | rollups.ByServer | rollups.ByNamespace

func nodeOf(s traffic.Service) rollups.Node {
	return rollups.Node{Name: s.Name, Namespace: s.Namespace}
}

// operationOf returns the identity of a series of operations.
func (fl *fleet) operationOf(k *rollups.Key) identity {
	return identity{service: fl.namespaces.Service(k.Service, k.Namespace), operation: k.Operation, kind: k.Kind}
}

// edgeOf returns the identity of a series of edges whose client is a service.
func (fl *fleet) edgeOf(k *rollups.Key) identity {
	id := identity{service: fl.namespaces.Service(k.Client.Name, k.Client.Namespace), dependency: k.Server}
	if k.Server.Kind == rollups.Service {
		id.dependency = nodeOf(fl.namespaces.Service(k.Server.Name, k.Server.Namespace))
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
// analyzed as edges instead.
func isAnalyzed(kind int32) bool { return kind != kindClient && kind != kindProducer }

func (f *finder) minutes(ctx context.Context, r *rollups.Request) ([]rollups.Series, error) {
	a, err := f.source.Rollups(ctx, f.tenant, r)
	if err != nil {
		return nil, err
	}
	f.addCompleteness(&a.Completeness)
	return a.Series, nil
}

func (f *finder) readFleet(ctx context.Context, line *timeline) (*fleet, error) {
	operations, err := f.minutes(ctx, line.request(rollups.Operations, traffic.ByOperation, 0))
	if err != nil {
		return nil, err
	}
	edges, err := f.minutes(ctx, line.request(rollups.Edges, byEdge, 0))
	if err != nil {
		return nil, err
	}
	fl := &fleet{line: line, namespaces: traffic.Namespaces{}, calls: map[rollups.Node][]call{}, spans: make([]float64, line.steps)}
	for i := range operations {
		fl.namespaces.Add(operations[i].Service, operations[i].Namespace)
	}
	var last *subject
	for i := range operations {
		s := &operations[i]
		for j := range s.Points {
			stored, _ := s.Points[j].Stored()
			fl.spans[line.stepOf(s.Points[j].Minute)] += stored
		}
		if !isAnalyzed(s.Kind) {
			continue
		}
		if id := fl.operationOf(&s.Key); last == nil || last.identity != id { // the statuses of an operation are adjacent
			last = &subject{identity: id}
			fl.subjects = append(fl.subjects, last)
		}
		last.addSpans(s)
	}
	fl.addEdges(edges)
	return fl, nil
}

func (fl *fleet) addEdges(edges []rollups.Series) {
	var unanswered []*subject
	for i := range edges {
		e := &edges[i]
		if e.Client.Kind != rollups.Service {
			continue
		}
		for j := range e.Points {
			e.Points[j].Durations = *atCaller(&e.Points[j])
		}
		s := &subject{identity: fl.edgeOf(&e.Key), address: e.Server.Name, points: e.Points}
		if callee, ok := fl.serviceAt(e.Server, e.Client.Namespace); ok {
			s.dependency = callee
			unanswered = append(unanswered, s)
		} else if e.Server.Kind != rollups.Service && e.Server.Name != rollups.OtherPeers { // those are not one dependency
			fl.subjects = append(fl.subjects, s)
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
		fl.subjects = append(fl.subjects, s)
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

// episodes returns the episodes of all subjects.
func (fl *fleet) episodes(ctx context.Context) (all []*episode, err error) {
	least := thresholdFor(len(fl.subjects))
	var steps []tally
	var d detector
	for _, s := range fl.subjects {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		steps = fl.line.tallies(steps, s.points)
		for _, k := range []Kind{Slow, Errors} {
			if k == Errors || s.dependency.Name == "" || s.dependency.Kind != rollups.Service {
				all = append(all, d.whole(s, k, steps, least)...)
			}
		}
	}
	return all, nil
}
