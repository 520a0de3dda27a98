package instrumentation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// maxBreaks limits the notices about callers, and those about callees.
const maxBreaks = 5

// checkCallers finds the calls to the service for which it began a new trace.
func (c *checker) checkCallers(ctx context.Context) error {
	in, ok, err := c.searchable(ctx, c.to)
	if !ok {
		return err
	}
	roots, err := c.readRoots(ctx, c.noProbes, &in)
	if err != nil || len(roots) < minPairs {
		return err
	}
	calls, err := c.readCalls(ctx, c.visible, &in)
	if err == nil {
		c.reportBreaks(calls, nil, roots, in)
	}
	return err
}

// checkCallees finds the calls from the service for which another one began a new trace.
func (c *checker) checkCallees(ctx context.Context) error {
	in, ok, err := c.searchable(ctx, c.to)
	if !ok {
		return err
	}
	calls, err := c.readCalls(ctx, c.noProbes, &in)
	if err != nil || len(calls) < minPairs {
		return err
	}
	others := traffic.And("!("+c.profile.Spans()+")", c.visible, traffic.ExceptProbes)
	roots, err := c.readRoots(ctx, others, &in)
	if err != nil || !mayPair(calls, roots) {
		return err
	}
	rivals, err := c.readCalls(ctx, others, &in)
	if err == nil {
		c.reportBreaks(calls, rivals, roots, in)
	}
	return err
}

// readRoots returns the SERVER spans that begin a trace. One that has a link is left out: a public endpoint begins a
// new trace on purpose, and links it to the caller's.
func (c *checker) readRoots(ctx context.Context, of string, in *period) ([]*side, error) {
	query := fmt.Sprintf("{ %s && kind = server && nestedSetParent = -1 && !(link:spanID != nil) }", of)
	return c.readSides(ctx, of, query, semconv.ServedHost, semconv.ServedPort, in)
}

// readCalls returns the CLIENT spans that no span has answered, except those to databases and queues.
func (c *checker) readCalls(ctx context.Context, of string, in *period) ([]*side, error) {
	// A call that no span answers may still have children, such as a DNS lookup.
	query := fmt.Sprintf("{ %s } !<< { %s }", traffic.AnyIncoming, callsToServices(of))
	return c.readSides(ctx, of, query, semconv.CalledHost, semconv.CalledPort, in)
}

// callsToServices narrows a condition to the CLIENT spans that call no database and no queue.
func callsToServices(of string) string {
	conditions := []string{of, "kind = client"}
	for _, name := range slices.Concat(semconv.DBSystem, semconv.MessagingSystem) {
		conditions = append(conditions, "span."+name+" = nil")
	}
	return strings.Join(conditions, " && ")
}

func sideOf(t *traceql.TraceMatch, s *spans.Span) *side {
	return &side{
		trace: t.ID, span: s.ID, service: cmp.Or(s.Service, trace.UnknownService), name: s.Name, instance: s.Text(instanceKeys),
		start: int64(s.Start), end: int64(max(s.Start, s.End)),
	}
}

func (c *checker) readSides(ctx context.Context, of, query string, host, port semconv.Fact, in *period) ([]*side, error) {
	query += " | select(resource.service.name, " + requestFields(host, port) + ")"
	var list []*side
	each := c.each
	if of == c.noProbes {
		each = c.eachOwn
	}
	err := each(ctx, query, in, func(t *traceql.TraceMatch, s spans.Span) {
		found := sideOf(t, &s)
		found.request = requestOf(&s, host, port)
		list = append(list, found)
	})
	return list, err
}

// reportBreaks adds a notice for each caller and callee between which traces break. rivals are calls that may
// explain some of the roots, but get no notice.
func (c *checker) reportBreaks(calls, rivals, roots []*side, in period) {
	if c.mayLackSpans() {
		return
	}
	for _, call := range rivals {
		call.rival = true
	}
	// The searches may have reached back differently far.
	calls = slices.DeleteFunc(slices.Concat(calls, rivals), func(s *side) bool { return s.start < int64(in.Start) })
	roots = slices.DeleteFunc(roots, func(s *side) bool { return s.start < int64(in.Start)-skew })
	byServices := map[[2]string][]pair{}
	for _, p := range brokenCalls(calls, roots) {
		if p.call.rival {
			continue
		}
		services := [2]string{p.call.service, p.root.service}
		byServices[services] = append(byServices[services], p)
	}
	var notices []Notice
	for services, pairs := range byServices {
		best := slices.MinFunc(pairs, func(a, b pair) int { return cmp.Or(cmp.Compare(a.gap, b.gap), cmp.Compare(b.call.start, a.call.start)) })
		notices = append(notices, Notice{
			Kind: BrokenContext, Caller: services[0], Callee: services[1], Count: len(pairs),
			Examples: []Example{best.call.example(), best.root.example()},
		})
	}
	slices.SortFunc(notices, func(a, b Notice) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Caller, b.Caller), cmp.Compare(a.Callee, b.Callee))
	})
	for _, n := range notices[:min(len(notices), maxBreaks)] {
		c.report(n, in)
	}
}
