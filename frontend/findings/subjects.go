package findings

import (
	"context"
	"slices"
	"strings"
	"time"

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
	return &rollups.Request{Subject: subject, From: l.minute(from), To: l.minute(l.steps), Step: l.step, By: by, Durations: true}
}

// tallies adds up points by step. It reuses buf.
func (l *timeline) tallies(buf []tally, points []rollups.Point) []tally {
	buf = slices.Grow(buf[:0], l.steps)[:l.steps]
	clear(buf)
	for i := range points {
		buf[l.stepOf(points[i].Minute)].addPoint(&points[i])
	}
	return buf
}

// Kinds of spans, as OTLP numbers them.
const (
	kindServer   = 2
	kindClient   = 3
	kindProducer = 4
	kindConsumer = 5
)

// subject is a set of calls that are analyzed together: the calls of an operation, or from a service to a
// dependency.
type subject struct {
	service   string
	operation string
	kind      int32
	// dependency is a database, cache, queue or external service. It can also be an instrumented service.
	// Then only calls that fail without a server span count as failed, and address is the name that
	// callers use for it.
	dependency rollups.Node
	address    string
	peerKey    string // the attribute that holds the address, once known
	part       part
	points     []rollups.Point // unordered; a step may have several
}

// isEntry reports whether the subject is an operation that other services call.
func (s *subject) isEntry() bool { return s.kind == kindServer || s.kind == kindConsumer }

// call is an edge of the service graph on which the caller waits. Durations are measured at the caller.
type call struct {
	to       rollups.Node
	answered bool // the callee is a service and has spans for these calls
	points   []rollups.Point
}

// fleet holds the rollups of all services for a timeline.
type fleet struct {
	line     *timeline
	subjects []*subject
	calls    map[string][]call // by caller
	spans    []float64         // by step
}

const byOperation = rollups.ByService | rollups.ByName | rollups.ByKind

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
	operations, err := f.minutes(ctx, line.request(rollups.Operations, byOperation, 0))
	if err != nil {
		return nil, err
	}
	edges, err := f.minutes(ctx, line.request(rollups.Edges, rollups.ByClient|rollups.ByServer, 0))
	if err != nil {
		return nil, err
	}
	fl := &fleet{line: line, calls: map[string][]call{}, spans: make([]float64, line.steps)}
	services := map[string]bool{}
	for i := range operations {
		s := &operations[i]
		services[s.Service] = true
		for j := range s.Points {
			fl.spans[line.stepOf(s.Points[j].Minute)] += s.Points[j].Calls
		}
		if isAnalyzed(s.Kind) {
			fl.subjects = append(fl.subjects, &subject{service: s.Service, operation: s.Name, kind: s.Kind, points: s.Points})
		}
	}
	fl.addEdges(edges, services)
	return fl, nil
}

func (fl *fleet) addEdges(edges []rollups.Series, services map[string]bool) {
	var unanswered []*subject
	for i := range edges {
		e := &edges[i]
		if e.Client.Kind != rollups.Service {
			continue
		}
		for j := range e.Points {
			if p := &e.Points[j]; len(p.ClientDurations.Counts) > 0 {
				p.Durations = p.ClientDurations
			}
		}
		s := &subject{service: e.Client.Name, dependency: e.Server, address: e.Server.Name, points: e.Points}
		if callee, ok := serviceAt(e.Server, services); ok {
			s.dependency = callee
			unanswered = append(unanswered, s)
		} else if e.Server.Kind != rollups.Service {
			fl.subjects = append(fl.subjects, s)
		}
		fl.calls[s.service] = append(fl.calls[s.service], call{s.dependency, e.Server.Kind == rollups.Service, e.Points})
	}
	for _, s := range unanswered {
		s.points = slices.Clone(s.points)
		for i := range s.points {
			// If most calls succeeded, the server spans are merely late, and will bring their own errors.
			if p := &s.points[i]; 2*p.Errors <= p.Calls {
				p.Errors = 0
			}
		}
		for _, c := range fl.calls[s.service] {
			if c.to == s.dependency && c.answered {
				for _, p := range c.points {
					p.Errors = 0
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
func serviceAt(n rollups.Node, services map[string]bool) (rollups.Node, bool) {
	if n.Kind != rollups.External {
		return n, false
	}
	name := n.Name
	if !services[name] && (strings.Contains(name, ".svc") || strings.Count(name, ".") == 1) { // a Kubernetes DNS name
		name, _, _ = strings.Cut(name, ".")
	}
	return rollups.Node{Name: name}, services[name]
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
