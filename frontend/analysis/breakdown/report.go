package breakdown

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

const second = 1e9

// report returns the tree with at most maxPaths nodes.
func (t *tree) report(maxPaths int, samples []*sample) *Answer {
	out := &Answer{Nodes: []Node{}, Patterns: []Pattern{}, Selection: t.sides[selection].report(samples[selection])}
	if len(samples) > baseline {
		out.Baseline = t.sides[baseline].report(samples[baseline])
	}
	t.markTwins()
	patterns := t.mainPatterns()
	shownAs := t.fold(t.mainNodes(maxPaths, patterns))
	critical := t.criticalTotals(shownAs)

	children := make([][]int32, len(t.nodes))
	namespaces, ambiguous := map[string]string{}, map[string]bool{}
	for i, n := range t.nodes {
		if i != top && shownAs[i] == int32(i) {
			children[n.parent] = append(children[n.parent], int32(i))
			if known, ok := namespaces[n.service]; ok && known != n.namespace {
				ambiguous[n.service] = true
			}
			namespaces[n.service] = n.namespace
		}
	}
	ids := make([]int, len(t.nodes))
	ids[top] = -1
	var visit func(parent int32) // at most maxDepth deep
	visit = func(parent int32) {
		slices.SortFunc(children[parent], func(a, b int32) int {
			x, y := t.nodes[a], t.nodes[b]
			return cmp.Or(slices.Compare(critical[b][:], critical[a][:]), cmp.Compare(y.sums[selection].total, x.sums[selection].total),
				cmp.Compare(x.service, y.service), cmp.Compare(x.operation, y.operation), cmp.Compare(x.peer, y.peer), cmp.Compare(a, b))
		})
		for _, i := range children[parent] {
			n := t.nodes[i]
			ids[i] = len(out.Nodes)
			shown := Node{ID: ids[i], Parent: ids[parent], Service: n.service, Operation: n.name(), Other: n.isOther, IsStage: n.isStage,
				Peers: n.shownPeers(), HasTwin: n.hasTwin,
				Selection: t.figures(n, selection, critical[i]), Baseline: t.figures(n, baseline, critical[i])}
			if n.hasTwin {
				shown.System = n.system
			}
			if ambiguous[n.service] {
				shown.ServiceNamespace = &n.namespace
			}
			if n.kind != ptrace.SpanKindUnspecified {
				shown.Kind = strings.ToLower(n.kind.String())
			}
			out.Nodes = append(out.Nodes, shown)
			visit(i)
		}
	}
	visit(top)
	for _, p := range patterns {
		out.Patterns = append(out.Patterns, Pattern{Kind: p.kind, Node: ids[shownAs[p.node]], Text: t.describe(p), Statement: p.statement,
			Selection: t.occurrence(p, selection), Baseline: t.occurrence(p, baseline)})
	}
	return out
}

func (n *node) name() string {
	if n.isOther {
		return "<other>"
	}
	return n.operation
}

func (s *sideSums) report(of *sample) *Side {
	return &Side{Query: of.Spans.String(), Start: of.Start.UnixMilli(), End: of.End.UnixMilli(),
		Traces: s.traces, Requests: s.requests, Sampled: of.isSampled(), Limit: of.limit, SearchedInPart: of.ofSomeRowGroups, Weighted: s.weighted,
		AllRequests: math.Round(s.weight / (1 - of.unread)), Duration: seconds(ratio(s.duration, s.weight)),
		Margin: math.Ceil(of.margin*1e4) / 1e4, Skewed: s.skewed, TooLarge: s.tooLarge, Partial: s.cut}
}

func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}

// seconds converts nanoseconds. It and rounded drop digits that only make the answer longer.
func seconds(ns float64) float64 { return math.Round(ns) / second }

func rounded(x float64) float64 { return math.Round(x*1e9) / 1e9 }

// criticalTotals returns the critical time of each shown node with its descendants, as a mean of each side.
func (t *tree) criticalTotals(shownAs []int32) [][sides]float64 {
	out := make([][sides]float64, len(t.nodes))
	for i := len(t.nodes) - 1; i > top; i-- {
		if n := t.nodes[i]; shownAs[i] == int32(i) {
			for side := range sides {
				out[i][side] += ratio(n.sums[side].critical, t.sides[side].weight)
				out[n.parent][side] += out[i][side]
			}
		}
	}
	return out
}

func (t *tree) figures(n *node, side int, critical [sides]float64) *Figures {
	m, all := &n.sums[side], &t.sides[side]
	if m.calls == 0 {
		return nil
	}
	f := &Figures{Calls: rounded(m.calls / all.weight), Errors: rounded(m.errors / all.weight),
		Own: seconds(m.own / all.weight), Waiting: seconds(max(m.total-m.own, 0) / all.weight), Critical: seconds(m.critical / all.weight),
		CriticalTotal: seconds(critical[side]), Share: rounded(ratio(critical[side]*all.weight, all.duration))}
	f.Examples = append(f.Examples, m.typical.report("typical"))
	if m.slowest != m.typical {
		f.Examples = append(f.Examples, m.slowest.report("slowest"))
	}
	if m.failed.isSet() {
		f.Examples = append(f.Examples, m.failed.report("failed"))
	}
	return f
}

func (e *example) report(why string) Example {
	return Example{why, e.trace.String(), e.span.String(), seconds(float64(e.duration))}
}

// Limits on the patterns in an answer: the number of each kind, and their share of the time of all requests.
const (
	maxPatterns      = 4
	minPatternWeight = 0.005
)

// mainPatterns returns the patterns that take the most time on either side.
func (t *tree) mainPatterns() []*pattern {
	cost := func(p *pattern) (most float64) {
		for side := range sides {
			most = max(most, ratio(p.sums[side].time, t.sides[side].duration))
		}
		return most
	}
	var out []*pattern
	for _, p := range t.patterns.found {
		if cost(p) >= minPatternWeight {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b *pattern) int {
		return cmp.Or(cmp.Compare(cost(b), cost(a)), cmp.Compare(a.node, b.node), cmp.Compare(a.kind, b.kind), cmp.Compare(a.detail, b.detail))
	})
	seen := map[string]int{}
	return slices.DeleteFunc(out, func(p *pattern) bool { seen[p.kind]++; return seen[p.kind] > maxPatterns })
}

func (t *tree) occurrence(p *pattern, side int) *Occurrence {
	m := &p.sums[side]
	if m.requests == 0 {
		return nil
	}
	return &Occurrence{rounded(m.requests / t.sides[side].weight), rounded(m.calls / m.requests), seconds(m.time / m.requests), m.example.report("slowest")}
}

// describe names a pattern in one sentence.
func (t *tree) describe(p *pattern) string {
	name := func(i int32) string {
		n := t.nodes[i]
		if n.shownPeers() != nil {
			return "“" + n.name() + " → " + n.peer + "”"
		}
		return "“" + n.name() + "”"
	}
	caller := func(i int32) string { return name(i) + " of " + t.nodes[i].service }
	switch n := t.nodes[p.node]; {
	case p.kind == Loop && p.summary != "":
		return caller(n.parent) + " calls " + name(p.node) + " for “" + p.summary + "” in a loop, one call at a time."
	case p.kind == Loop:
		return caller(n.parent) + " calls " + name(p.node) + " in a loop, one call at a time."
	case p.kind == Retry:
		return caller(n.parent) + " retries " + name(p.node) + "."
	case p.kind == Sequential:
		var calls []string
		for _, c := range p.calls {
			calls = append(calls, name(c))
		}
		return caller(p.node) + " makes calls one after the other, such as " + strings.Join(calls, ", then ") + ". If they do not depend on each other, they could overlap."
	case p.detail != 0 && n.kind == ptrace.SpanKindClient && t.nodes[p.detail].kind == ptrace.SpanKindServer:
		return "The call " + caller(p.node) + " waits before its span in " + t.nodes[p.detail].service + " starts, for example in the network or in a queue."
	case p.detail != 0:
		return caller(p.node) + " has time without any span before it calls " + name(int32(p.detail)) + "."
	}
	return caller(p.node) + " has time without any span after its last call."
}
