package servicemap

import (
	"maps"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A service that gets no connection sends no query. While a database is down, its edges may therefore have no failed
// call, and no call at all. The failures of stages keep such an edge on the map, and count for its state.

// FailedStage describes the failures that the calls of a node or an edge do not show.
type FailedStage struct {
	// Stage is the one that failed most often.
	Stage string `json:"stage" enum:"pool,dns,connect,tls,part"`
	// Errors is by how much its failures exceed the failed calls.
	Errors uint64 `json:"errors"`
}

// stageFailure has those failures for one edge, in the current period and in the previous one.
type stageFailure struct {
	edge   rollups.Key
	stage  derived.Stage
	points [2]rollups.Point
}

// stageFailures returns the edges that have such failures in the current period. One attempt fails in all the stages
// that enclose each other, and often in a call too. So only the stage with the most failures counts, and only beyond
// the failed calls.
func stageFailures(r *Rollups, peers traffic.StagePeers) []*stageFailure {
	bySource := map[traffic.StageSource]*[2]rollups.Point{}
	for i := range r.Services {
		s := &r.Services[i]
		source := traffic.SourceOf(&s.Key)
		if _, known := peers[source]; known && s.Status == int32(ptrace.StatusCodeError) {
			r.addErrors(entry(bySource, source), s)
		}
	}
	byEdge := map[rollups.Key]*stageFailure{}
	for source, points := range bySource {
		edge := rollups.Key{Client: source.Caller, Server: peers[source]}
		f := entry(byEdge, edge)
		f.edge = edge
		if most := f.points[0].Errors; points[0].Errors > most || points[0].Errors == most && source.Stage < f.stage {
			f.stage, f.points[0] = source.Stage, points[0]
		}
		if points[1].Errors > f.points[1].Errors {
			f.points[1] = points[1]
		}
	}
	ofCalls := map[rollups.Key]*[2]rollups.Point{}
	for i := range r.Edges {
		edge := rollups.Key{Client: r.Edges[i].Client, Server: r.Edges[i].Server}
		if byEdge[edge] != nil {
			r.addErrors(entry(ofCalls, edge), &r.Edges[i])
		}
	}
	var failures []*stageFailure
	for _, edge := range slices.SortedFunc(maps.Keys(byEdge), func(a, b rollups.Key) int { return a.Compare(&b) }) {
		f := byEdge[edge]
		for period, calls := range entry(ofCalls, edge) {
			f.points[period] = traffic.ErrorsBeyond(&f.points[period], calls.Errors)
		}
		if whole(f.points[0].Errors) > 0 {
			failures = append(failures, f)
		}
	}
	return failures
}

// addErrors adds the errors of a series to their periods.
func (r *Rollups) addErrors(periods *[2]rollups.Point, s *rollups.Series) {
	for i := range s.Points {
		p, sum := &s.Points[i], &periods[0]
		if p.Minute < r.Now.From {
			sum = &periods[1]
		}
		sum.Errors += p.Errors
		sum.ExtrapolatedErrors += p.ExtrapolatedErrors
		sum.Sampled += p.Sampled
	}
}

// addFailures adds the failures of stages to the health of some calls. They count for its state, but not in its figures.
func (h *Health) addFailures(t *tracked) {
	if len(t.failures) == 0 {
		return
	}
	now, before := total{Sample: t.counts[0].Sample}, total{Sample: t.counts[1].Sample}
	worst := t.failures[0]
	for _, f := range t.failures {
		now.AddPoint(&f.points[0])
		before.AddPoint(&f.points[1])
		if f.points[0].Errors > worst.points[0].Errors {
			worst = f
		}
	}
	h.FailedStage = &FailedStage{worst.stage.String(), whole(now.Errors - t.counts[0].Errors)}
	if failing(&now, &before) {
		h.setFailing()
	}
}

// StagePeers returns the nodes that the stages of the map's services belong to.
func (m *Map) StagePeers() traffic.StagePeers { return m.stagePeers }

// WithClientStages returns the names of the map's services that have CLIENT spans with a stage.
func (m *Map) WithClientStages(r *Rollups) (names []string) {
	staged := map[string]bool{}
	for i := range r.Services {
		if s := &r.Services[i]; s.Stage != derived.NoStage && s.Kind == int32(ptrace.SpanKindClient) {
			staged[s.Service] = true
		}
	}
	for i := range m.Nodes {
		if name := m.Nodes[i].service.Name; staged[name] {
			names = append(names, name)
			delete(staged, name)
		}
	}
	return names
}

// SetClientCalls sets Node.ClientCalls from the operations of those services in both periods.
func (m *Map) SetClientCalls(operations [2][]rollups.Series) {
	keys := m.namespaces.KeysByService(operations[:]...)
	for i := range m.Nodes {
		n := &m.Nodes[i]
		if condition := traffic.ClientCalls(keys[n.service]); condition != traffic.AnyClient {
			n.ClientCalls = condition
		}
	}
}
