package findings

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// shownBefore is the minimum number of steps that a finding's series shows before the finding starts.
	shownBefore = 15
	// maxOperations limits the operations that a finding's statistics and queries cover.
	maxOperations = 20
	// minCallsForTail is the minimum number of calls for a meaningful 95th percentile.
	minCallsForTail = 40
)

// finding builds the finding of a group from rollups alone.
func (g *group) finding() *Finding {
	lead := g.lead()
	f := &Finding{Kind: lead.what(), Service: lead.service, Dependency: lead.dependency.Name, Since: g.line.time(g.from).UnixMilli(),
		Causes: []Cause{}, Suffering: []string{}, group: g}
	if !g.ongoing {
		f.Until = g.line.time(g.to).UnixMilli()
	}
	own := g.own()
	if len(own) == 1 {
		f.Operation = lead.operation
	}
	id := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", f.Kind, f.Service, f.Operation, f.Dependency))
	f.ID = hex.EncodeToString(id[:8])
	for _, e := range slices.Concat(g.members, g.symptoms) {
		if e.service != f.Service && !slices.Contains(f.Suffering, e.service) {
			f.Suffering = append(f.Suffering, e.service)
		}
	}
	var all, affected []string
	for _, e := range own {
		all, affected = append(all, e.calls()), append(affected, e.calls()+" && "+e.test.condition())
	}
	f.Query, f.Selection = spansOf(f.Service, all...), spansOf(f.Service, affected...)
	if lead.part != (part{}) {
		f.Only = lead.part.condition()
	}
	g.measure(f, own)
	f.Title = title(f)
	return f
}

// own returns the members that belong to the lead's service, one per operation.
func (g *group) own() (own []*episode) {
	for _, e := range g.members {
		same := func(o *episode) bool { return o.operation == e.operation && o.kind == e.kind }
		if e.service == g.lead().service && !slices.ContainsFunc(own, same) && len(own) < maxOperations {
			own = append(own, e)
		}
	}
	return own
}

// measure fills in the statistics of a finding from all operations that are affected in the same way as
// the lead.
func (g *group) measure(f *Finding, own []*episode) {
	var points []rollups.Point
	var usual tally
	for _, e := range own {
		// Mixing inner and entry operations would count the same requests twice.
		if e.part == g.lead().part && e.isEntry() == g.lead().isEntry() {
			points = append(points, e.points...)
			usual.add(&e.usual, 1)
		}
	}
	steps := g.line.tallies(nil, points)
	during := sum(steps[g.from:g.to])
	f.Calls = int64(during.calls)
	of := func(t *tally) float64 { return t.share(failed) }
	if f.Measure = string(Errors); f.Kind == Slow {
		q := quantileToReport(&usual, &during)
		f.Measure, of = fmt.Sprintf("p%.0f", 100*q), func(t *tally) float64 { return t.quantile(q) * t.skew() }
	}
	f.Before, f.Now = of(&usual), of(&during)
	first := max(min(g.line.asked, g.from-shownBefore), 0)
	f.Series = Series{Start: g.line.time(first).UnixMilli(), Step: int64(g.line.step) * time.Minute.Milliseconds()}
	for _, t := range steps[first:] {
		var value *float64
		if t.calls > 0 {
			v := of(&t)
			value = &v
		}
		f.Series.Values = append(f.Series.Values, value)
	}
}

// quantileToReport returns the quantile to report: the 95th percentile if it shows the change, otherwise
// one that does.
func quantileToReport(usual, during *tally) float64 {
	factor := func(q float64) float64 {
		return during.quantile(q) * during.skew() / (usual.quantile(q) * usual.skew())
	}
	quantiles := []float64{0.95, 0.5, 0.99}
	if during.calls < minCallsForTail {
		quantiles = []float64{0.5, 0.95, 0.99}
	}
	best := quantiles[0]
	for _, q := range quantiles[1:] {
		if factor(best) < minFactor && factor(q) > factor(best) {
			best = q
		}
	}
	return best
}

// spansOf returns a TraceQL filter for the spans of a service that match any of the conditions.
func spansOf(service string, conditions ...string) string {
	return "{ " + bracketed(frontend.OfService(service), service == trace.UnknownService) + " && " + bracketed(strings.Join(conditions, " || "), len(conditions) > 1) + " }"
}

func bracketed(condition string, needed bool) string {
	if needed {
		return "(" + condition + ")"
	}
	return condition
}

// condition returns the TraceQL condition for the bad calls.
func (t test) condition() string {
	if t == failed {
		return "status = error"
	}
	return "duration > " + durationText(float64(t.bound())/1e9)
}

// calls returns the TraceQL condition that selects the subject's calls among the spans of its service. It
// ignores s.part.
func (s *subject) calls() string {
	if s.dependency.Name == "" {
		return "name = " + strconv.Quote(s.operation) + " && kind = " + traceql.Value{Type: traceql.Kind, N: int64(s.kind)}.String()
	}
	var names []string
	for _, key := range s.peerKeys() {
		names = append(names, "span."+key+" = "+strconv.Quote(s.address))
	}
	kind := "kind = client"
	if s.dependency.Kind == rollups.Queue {
		kind = "(kind = producer || kind = client)"
	}
	return kind + " && " + bracketed(strings.Join(names, " || "), len(names) > 1)
}

// peerKeys returns the attributes that may hold the address of the dependency.
func (s *subject) peerKeys() []string {
	if s.peerKey != "" {
		return []string{s.peerKey}
	}
	names := &storage.PeerAttributes
	keys := slices.Concat(names[storage.PeerAddress], names[storage.PeerService])
	switch s.dependency.Kind {
	case rollups.Database:
		return slices.Concat(keys, names[storage.PeerDatabase], names[storage.PeerSystem])
	case rollups.Queue:
		return slices.Concat(keys, names[storage.PeerDestination], names[storage.PeerSystem])
	case rollups.Cache:
		return slices.Concat(keys, names[storage.PeerSystem])
	}
	return keys
}
