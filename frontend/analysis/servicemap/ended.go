package servicemap

import (
	"cmp"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Ended is trouble that shows in the figures of a period, but from which the calls have recovered before its end.
type Ended struct {
	Trouble string `json:"trouble" enum:"failing,slower"`
	// Since and Until are in Unix milliseconds. They are exact to the minute in the last hour of the period, and to a
	// sixtieth of the period before that.
	Since int64 `json:"since"`
	Until int64 `json:"until"`
}

// mostFollowed bounds the cost of Courses. The trouble of the others counts as going on.
const mostFollowed = 200

// Courses follows the calls that are in trouble through their period, and sets Health.Ended. Totals cannot tell that.
// Without evidence of a recovery, trouble goes on.
type Courses struct {
	windows []Window
	// bounds has the first minute of each point, and then the end of the last.
	bounds   []rollups.Minute
	end      time.Time
	symptoms map[*Health][]*symptom
}

// NewCourses returns the courses for the result of NewWindow. They follow nothing yet.
func NewCourses(w Window) *Courses {
	c := &Courses{end: w.From.Time().Add(w.since(w.From)), symptoms: map[*Health][]*symptom{}}
	recent := WholeMinutes(w.From.Time(), c.end, w.Now)
	if recent.minutes() > hour+1 {
		recent.From += rollups.Minute((recent.minutes() - hour) / w.Step * w.Step)
	}
	w.To = recent.From
	if w.From < w.To {
		c.windows = append(c.windows, w.Divided(hour))
	}
	c.windows = append(c.windows, recent)
	for _, part := range c.windows {
		for i := range part.Points() {
			from, _ := part.point(i)
			c.bounds = append(c.bounds, from)
		}
	}
	c.bounds = append(c.bounds, recent.To)
	return c
}

// Requests returns the copies of r that ask for the points of some services. Without services it returns none.
func (c *Courses) Requests(r *rollups.Request, services []string) (all []*rollups.Request) {
	if len(services) == 0 {
		return nil
	}
	narrowed := *r
	// Fine histograms of every minute cost more than the rest of a map. Those by operation stay, because live spans would
	// have to be counted again for coarse ones.
	narrowed.Percentiles = r.Percentiles && r.By&rollups.ByOperation != 0
	narrowed.Durations = true
	narrowed.Services = slices.Compact(slices.Sorted(slices.Values(services)))
	for _, w := range c.windows {
		all = append(all, w.Requests(&narrowed)...)
	}
	return all
}

// follow reports whether h has trouble that may have ended, and is followed from now on.
func (c *Courses) follow(h *Health) bool {
	if len(c.symptoms) == mostFollowed {
		return false
	}
	for _, s := range symptomsOf(h) {
		s.points = make([]tally, len(c.bounds)-1)
		c.symptoms[h] = append(c.symptoms[h], s)
	}
	return c.symptoms[h] != nil
}

// symptomsOf returns what to count, with the thresholds of healthOf.
func symptomsOf(h *Health) (all []*symptom) {
	stored := cmp.Or(h.Now.Stored, &Stored{h.Now.Calls, h.Now.Errors})
	weight := func(estimate, stored uint64) float64 { return max(float64(estimate)/float64(max(stored, 1)), 1) }
	if slices.Contains(h.Trouble, Failing) {
		percent := float64(newlyFailing) / minErrorFactor
		if h.Before != nil {
			percent = min(100*float64(max(h.Before.Errors, 1))/float64(h.Before.Calls), float64(alwaysFailing)/minErrorFactor)
		}
		all = append(all, &symptom{trouble: Failing, usual: percent / 100, weight: weight(h.Now.Errors, stored.Errors)})
	}
	if slices.Contains(h.Trouble, Slower) {
		slow := symptom{trouble: Slower, slowerThan: minDurationFactor*h.Before.P95 + noticeable, usual: 0.05, weight: weight(h.Now.Calls, stored.Calls)}
		// A few very slow calls raise the mean alone.
		verySlow := symptom{trouble: Slower, slowerThan: 10 * slow.slowerThan, usual: slow.usual / 10, weight: slow.weight}
		// So do the calls of a fast operation that stay below the p95 of a slow one.
		crossed := symptom{trouble: Slower, slowerThan: h.shift.limit, usual: max(h.shift.before, slow.usual), weight: slow.weight, isFallback: true}
		all = append(all, &slow, &verySlow, &crossed)
	}
	return all
}

// add adds a point to h, if that is followed.
func (c *Courses) add(h *Health, p *rollups.Point, durations *rollups.Histogram) {
	point, found := slices.BinarySearch(c.bounds[:len(c.bounds)-1], p.Minute)
	if !found {
		return
	}
	for _, s := range c.symptoms[h] {
		s.add(point, p, durations)
	}
}

func (c *Courses) addSpans(h *Health, s *rollups.Series) {
	for i := range s.Points {
		c.add(h, &s.Points[i], &s.Points[i].Durations)
	}
}

// addFailures adds the failures of spans that are no calls.
func (c *Courses) addFailures(h *Health, s *rollups.Series) {
	for i := range s.Points {
		p := &s.Points[i]
		c.add(h, &rollups.Point{Minute: p.Minute, Calls: p.Errors, Errors: p.Errors}, &rollups.Histogram{})
	}
}

// addToService adds a series of a service, as far as it counts for its state.
func (c *Courses) addToService(h *Health, s *rollups.Series) {
	failsInWaits := h.Waits != nil && h.Waits.Errors > h.Now.Errors
	switch {
	case s.Role == derived.RoleRequest:
		c.addSpans(h, s)
	case s.Role == derived.RoleWait && failsInWaits:
		c.addFailures(h, s)
	}
}

// Finish sets Ended in all that is followed.
func (c *Courses) Finish() {
	for h, symptoms := range c.symptoms {
		for _, trouble := range h.Trouble {
			for _, s := range c.endedSpells(trouble, symptoms) {
				since := c.bounds[s.from].Time()
				until := c.bounds[s.to].Time()
				h.Ended = append(h.Ended, Ended{trouble, since.UnixMilli(), until.UnixMilli()})
			}
		}
	}
}

// endedSpells returns the worst spell of a trouble, and the last if that is another. It returns none if any symptom goes on.
func (c *Courses) endedSpells(trouble string, symptoms []*symptom) (ended []spell) {
	for _, s := range symptoms {
		if s.trouble != trouble || s.isFallback && ended != nil {
			continue
		}
		all := s.spells()
		if len(all) == 0 {
			continue
		}
		last := all[len(all)-1]
		if !s.isOver(last, c.end.Sub(c.bounds[last.to].Time())) {
			return nil
		}
		if ended == nil {
			ended = worstAndLast(all)
		}
	}
	return ended
}

// FollowRows follows the rows of an Overview. It returns the services whose series add needs. Those must be grouped
// like the series of the overview. operations are those of the only service.
func (c *Courses) FollowRows(services, operations []Row) (names []string, add func([]rollups.Series)) {
	byName := map[string][]*Row{}
	for i := range services {
		if r := &services[i]; c.follow(&r.Health) {
			byName[r.Name] = append(byName[r.Name], r)
			names = append(names, r.Name)
		}
	}
	type operation struct {
		name, kind string
		role       derived.Role
	}
	byOperation := map[operation]*Health{}
	for i := range operations {
		if r := &operations[i]; c.follow(&r.Health) {
			byOperation[operation{r.Name, r.Kind, r.Role}] = &r.Health
			names = append(names, services[0].Name)
		}
	}
	return names, func(series []rollups.Series) {
		for i := range series {
			s := &series[i]
			for _, r := range byName[s.Service] {
				if r.ServiceNamespace == nil || *r.ServiceNamespace == s.Namespace {
					c.addToService(&r.Health, s)
				}
			}
			c.addSpans(byOperation[operation{s.Operation, traffic.KindName(s.Kind), s.Role}], s)
		}
	}
}

// MapCourses follows the nodes and the edges of a map.
type MapCourses struct {
	*Courses
	// Services and Callees are the names for the requests of AddServices and of AddEdges.
	Services, Callees []string

	m        *Map
	services map[traffic.Service]*Health
	// calls has the edges by their ends, and the nodes that are no services without a caller.
	calls map[[2]string]*Health
}

// FollowMap follows a map, which must not lose nodes or edges before Finish.
func (c *Courses) FollowMap(m *Map) *MapCourses {
	f := &MapCourses{Courses: c, m: m, services: map[traffic.Service]*Health{}, calls: map[[2]string]*Health{}}
	inSpans := map[string]string{}
	for i := range m.Nodes {
		n := &m.Nodes[i]
		inSpans[n.Name] = cmp.Or(n.Peer, n.Name)
		switch {
		case !c.follow(&n.Health):
		case n.isService():
			f.services[n.service] = &n.Health
			f.Services = append(f.Services, n.service.Name)
		default:
			f.calls[[2]string{"", n.Name}] = &n.Health
			f.Callees = append(f.Callees, inSpans[n.Name])
		}
	}
	for i := range m.Edges {
		e := &m.Edges[i]
		if !c.follow(&e.Health) {
			continue
		}
		f.calls[[2]string{e.From, e.To}] = &e.Health
		f.Callees = append(f.Callees, inSpans[e.To])
		if e.FailedStage != nil {
			f.Services = append(f.Services, inSpans[e.From])
		}
	}
	return f
}

// over returns the edge with some ends, and the node that sums its calls. Each is nil if it is not followed.
func (f *MapCourses) over(ends *rollups.Key) (edge, node *Health) {
	from, to := f.m.names.ends(ends)
	if from == nil || to == nil { // its first spans have arrived since the map was read
		return nil, nil
	}
	return f.calls[[2]string{from.Name, to.Name}], f.calls[[2]string{"", to.Name}]
}

// AddServices adds series that are grouped like Rollups.Services.
func (f *MapCourses) AddServices(series []rollups.Series) {
	for i := range series {
		s := &series[i]
		if h := f.services[f.m.namespaces.Service(s.Service, s.Namespace)]; h != nil {
			f.addToService(h, s)
		}
		source := traffic.SourceOf(&s.Key)
		peer, isStage := f.m.stagePeers[source]
		if !isStage || s.Status != int32(ptrace.StatusCodeError) {
			continue
		}
		edge, node := f.over(&rollups.Key{Client: source.Caller, Server: peer})
		for _, h := range []*Health{edge, node} {
			if h != nil && h.FailedStage != nil {
				f.addFailures(h, s)
			}
		}
	}
}

// AddEdges adds series that are grouped like Rollups.Edges.
func (f *MapCourses) AddEdges(series []rollups.Series) {
	for i := range series {
		s := &series[i]
		edge, node := f.over(&s.Key)
		for j := 0; s.Role != derived.RoleProbe && j < len(s.Points); j++ {
			p := &s.Points[j]
			f.add(edge, p, latencyOf(&s.Key, waitedFor(&s.Key, p)))
			f.add(node, p, latencyOf(&s.Key, &p.Durations))
		}
	}
}
