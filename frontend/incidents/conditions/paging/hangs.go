package paging

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/trace"
)

// Fewer finished requests may mean less demand, or lost spans. They mean a hang if orphans show it, or a silent pod
// (pods.go). An orphan is a span whose parent is in its own process, and has not arrived: a process that loses its spans
// loses both. Hung requests then count as failed, and harm.go judges them like any others.

const (
	// minHanging stored requests must be missing, and leave a sign.
	minHanging = 10
	// A hang has orphanFactor times the usual orphans, and at least one in as many of its requests leaves some.
	orphanFactor = 4
)

// Hang says where the requests of a condition hang, as far as spans show it.
type Hang struct {
	// Service has their last finished step, or the Pods that finish nothing. Callee is what Service calls next, if
	// that answers nobody.
	Service, Callee rollups.Node
	// Callers are the services that call the entry, and Stalled all whose calls may fall with it.
	Callers, Stalled []string
	// Pods are values of the resource attribute PodKey. AreSilent is set if they finish hardly any request.
	PodKey    string
	Pods      []string
	AreSilent bool
	// Trace and Orphan are an example, if the requests leave orphans.
	Trace  trace.ID
	Orphan trace.SpanID
}

// HasOrphans reports whether there is an example.
func (h *Hang) HasOrphans() bool { return h.Orphan != trace.SpanID{} }

// suspect is a fall that may be a hang. known is its form in an earlier answer, or nil.
type suspect struct {
	*Entry
	fall, known *Fall
	hang        *Hang
	err         error // of its check
}

// addHangs counts the hung requests of one service's entries. Falls at the same time share the check of the clearest.
func (j *judge) addHangs(ctx context.Context, entries []*Entry) {
	var suspects []*suspect
	for _, e := range entries {
		suspects = append(suspects, j.suspectsOf(e)...)
	}
	slices.SortStableFunc(suspects, func(a, b *suspect) int {
		return cmp.Or(cmpbool.FalseFirst(a.known == nil, b.known == nil), cmp.Compare(b.fall.clarity(), a.fall.clarity()))
	})
	for i, s := range suspects {
		if at := slices.IndexFunc(suspects[:i], s.isPartOf); at >= 0 {
			s.hang, s.err = suspects[at].hang, suspects[at].err
			s.beginAt(max(s.fall.From, suspects[at].fall.From))
		} else if s.known != nil || j.mayCheckFall() {
			s.hang, s.err = j.hangOf(ctx, s)
			j.Unread = cmp.Or(j.Unread, s.err)
		}
	}
	slices.SortStableFunc(suspects, func(a, b *suspect) int { return cmp.Compare(b.fall.From, a.fall.From) })
	for _, s := range suspects {
		if s.hang == nil { // a known hang keeps the minutes that it had, and must not end while it may go on
			s.Partial = s.Partial || s.err != nil && s.known != nil && s.fall.To > s.known.To
			s.fall = s.known
			s.hang = &Hang{Service: s.node()}
		}
		if s.fall != nil {
			s.hang.Callers = j.survey.callersOf(s.node())
			s.hang.Stalled = j.survey.stalledBy(s.Service, s.hang.Service.Name, s.hang.Callee.Name)
			s.addHung(s.fall)
			s.hung = append(s.hung, s)
		}
	}
}

// mayCheckFall reports whether a new fall is checked in this minute. Those beyond the limit take turns.
func (j *judge) mayCheckFall() bool {
	j.hangChecks++
	return j.hangChecks <= maxChecks || (j.hangChecks+int(j.To))%busyMinutes == 0
}

// isPartOf reports whether the check of another suspect holds for this one too. A far deeper fall may hang all the same.
func (s *suspect) isPartOf(o *suspect) bool {
	isMeanwhile := s.fall.From < o.fall.To && o.fall.From < s.fall.To && s.fall.To < o.fall.To+minPause
	return isMeanwhile && (o.hang != nil || s.fall.Share < 2*o.fall.Share)
}

// beginAt corrects the start of a new fall, which counts show only roughly.
func (s *suspect) beginAt(from rollups.Minute) {
	if s.known == nil && from+1 < s.fall.To {
		s.fall.From = from
	}
}

// IsNear reports whether two things may have begun together, if counts by the minute date them.
func IsNear(a, b rollups.Minute) bool { return max(a, b)-min(a, b) < minPause }

// suspectsOf returns the new falls of an entry, or else its latest. It counts the hung requests of the known ones before.
func (j *judge) suspectsOf(e *Entry) (suspects []*suspect) {
	if e.Type != Operation && e.Type != Service {
		return nil
	}
	unjudged := e.index(max(j.From, j.Followed))
	unjudged -= e.running() - e.settled(unjudged) // the fall of long work shows late
	earliest := unjudged - comparedMinutes - e.longMinutes(unjudged)
	var latest *Fall
	for _, c := range j.Known {
		switch {
		case c.Key != e.Key || c.Fall == nil || c.Fall.From >= j.To:
		case c.IsOpen() || c.Until > j.From:
			latest = c.Fall
		default:
			e.addHung(c.Fall)
		}
		if c.Key == e.Key && c.Fall != nil {
			earliest = max(earliest, e.index(c.Fall.To))
		}
	}
	if !e.Partial {
		if latest != nil && latest.From+day > j.To && e.extended(latest, day).To > latest.To {
			return []*suspect{{Entry: e, fall: e.extended(latest, day), known: latest}}
		}
		for _, fall := range e.newFalls(earliest, unjudged, e.running()) {
			suspects = append(suspects, &suspect{Entry: e, fall: fall})
		}
	}
	switch {
	case latest == nil:
	case suspects == nil:
		return []*suspect{{Entry: e, fall: latest, known: latest}}
	default:
		e.addHung(latest)
	}
	return suspects
}

// noteHang gives a condition the fall whose requests it counts, and their place if they are most of its harm.
func (e *Entry) noteHang(c *Condition) {
	at := slices.IndexFunc(e.hung, func(s *suspect) bool { return c.Last >= s.fall.From && c.Since < s.fall.To })
	if at < 0 || c.Signal != Failed {
		return
	}
	s := e.hung[at]
	c.Fall = s.fall
	if all := c.During(max(c.Onset(), s.fall.From), c.Last+1); all.Hangs() && 2*all.Hung >= s.fall.Share*all.Requests {
		c.Hang = s.hang
	}
	if c.Hang != nil && !c.isKnown { // a number of missing requests is less sure than one of failures
		latest := c.During(max(c.Onset()+1, c.Last+1-busyMinutes), c.Last+1)
		weight := e.weight(0, e.running())
		c.Critical = significance.AtLeast(latest.Harmed/weight, latest.Requests/weight) > outageShare
	}
}

// hangCheck compares some minutes of a fall with those before it.
type hangCheck struct {
	*judge
	*suspect
	// services are that of the entry, and those behind it.
	services       []string
	before, during minutes
	// hasSilentPod is set once a check has found one in the entry, and lacksOrphans if it has found hardly any at all.
	hasSilentPod, lacksOrphans bool
	// counted has what readPods has read, because a second check needs most of the same minutes.
	counted map[minutes][]rollups.Series
}

// whole returns during without the first minute of the fall, which is a mix.
func (h *hangCheck) whole() minutes { return minutes{max(h.during.from, h.fall.From+1), h.during.to} }

// minutes is the time [from, to).
type minutes struct{ from, to rollups.Minute }

func (m minutes) length() float64           { return float64(m.to - m.from) }
func (m minutes) within() storage.TimeRange { return timeRange(m.from, m.to) }

// hangOf returns nil unless the last minutes of a fall show a hang. If hardly any request of the entry or of one
// of its pods finishes, all workers may be taken, and later requests leave no sign. Then its first minutes count too.
func (j *judge) hangOf(ctx context.Context, s *suspect) (*Hang, error) {
	if deadline, ok := ctx.Deadline(); ok { // all checks together leave half of the time for the harm that spans show
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, (time.Until(deadline)-j.hangTime)/4)
		defer cancel()
		defer func(began time.Time) { j.hangTime += time.Since(began) }(time.Now())
	}
	f := s.fall
	h := &hangCheck{judge: j, suspect: s, services: j.survey.calleesOf([]string{s.Service}), counted: map[minutes][]rollups.Series{}}
	h.before = minutes{f.From - 1 - thinMinutes, f.From - 1}
	h.during = minutes{max(f.From+1, f.To-thinMinutes-rollups.Minute(s.longMinutes(s.index(f.From)))), f.To}
	isTotal := s.sum(s.index(h.during.from), s.index(f.To), requests) <= leftShare*f.Usual*h.during.length()
	hang, err := h.check(ctx, h.missing(f, s.index(h.during.from), s.index(f.To))/orphanFactor)
	if hang == nil && err == nil && (isTotal || h.hasSilentPod) {
		h.during = minutes{f.From - 1, min(f.From+thinMinutes, f.To)}
		return h.check(ctx, 0)
	}
	return hang, err
}

// check looks for both signs. At least so many of the missing requests must leave orphans.
func (h *hangCheck) check(ctx context.Context, least float64) (*Hang, error) {
	orphans, err := h.addedOrphans(ctx, least)
	if err != nil {
		return nil, err
	}
	pods, err := h.readPods(ctx) // orphans are enough without them
	silent := pods.silent(h.node(), len(orphans) > 0, least/h.during.length())
	if len(orphans) == 0 {
		own := pods.lossOf(h.node())
		h.hasSilentPod = own.isOfPods(false)
		if silent == nil {
			return nil, err
		}
		if isIdle, err := h.isIdle(ctx, silent); isIdle || err != nil {
			return nil, err
		}
		return &silent.Hang, nil
	}
	hang := placeOf(orphans, pods)
	if silent != nil {
		hang = &silent.Hang
	}
	if hang.Pods == nil && err == nil {
		loss := pods.lossOf(hang.Service)
		hang.Callee, err = h.silentCallee(ctx, hang.Service, loss.silent+loss.rest)
	}
	hang.Trace = orphans[0].trace
	hang.Orphan = orphans[0].ID
	return hang, err
}

// orphan is the last one of a request that has not been answered.
type orphan struct {
	spans.Span
	trace trace.ID
}

// stepsIn returns the condition for the spans of some services whose parents are in the same process.
func stepsIn(services []string) string {
	return traffic.And(traffic.OfServices(services), traffic.AnyChild)
}

// orphansIn returns the TraceQL for the orphans of some services.
func orphansIn(services []string) string {
	return "{ " + traffic.And(traffic.OfServices(services), traffic.AnyOrphan) + " }"
}

// addedOrphans returns a sample of the orphans, if they are far more than usual, and stand for at least some requests.
func (h *hangCheck) addedOrphans(ctx context.Context, least float64) ([]orphan, error) {
	from := h.index(h.fall.From)
	weight := h.weight(from-recentMinutes, h.running())
	stored := max(h.fall.Share*h.fall.Usual*h.during.length()/weight, sampledTraces)
	found, err := h.orphans(ctx, h.during, stored)
	h.lacksOrphans = len(found) < minHanging
	if err != nil || h.lacksOrphans {
		return nil, err
	}
	// A service may always have orphans, as for work that a message of an untraced sender starts.
	earlier, err := h.orphans(ctx, h.before, stored)
	if err != nil {
		return nil, err
	}
	running, err := h.runningBefore(ctx, stored)
	usual := float64(len(earlier))*h.during.length()/h.before.length() + running
	added := (float64(len(found)) - usual) * stored / sampledTraces * weight
	// If spans stop arriving, the requests that were at work leave orphans too.
	atWork := h.fall.Usual * h.usualSeconds(from) / 60
	if err != nil || float64(len(found)) < orphanFactor*usual || added < least || added < orphanFactor*atWork {
		return nil, err
	}
	if isLossy, err := h.losesSingleSpans(ctx); isLossy || err != nil {
		return nil, err
	}
	if h.known == nil {
		err = h.dateBy(ctx, len(earlier), stored)
	}
	return found, err
}

// runningBefore samples the long requests that would have left orphans in the minutes before the fall, if those had been
// read as soon as the minutes during it are. They may be of any operation, and have ended since.
// Needed by TestWhatOnlyLooksLikeAHangPagesNobody.
func (h *hangCheck) runningBefore(ctx context.Context, stored float64) (running float64, err error) {
	query := fmt.Sprintf("{ %s && duration > %gs } > { %s }", traffic.OfServices(h.services), patience, stepsIn(h.services))
	traces, err := h.sample(ctx, query, h.before.within(), sampledTraces, stored)
	then := timeRange(h.before.from, h.before.to+h.To-h.during.to).End
	for i := range traces {
		if traces[i].End > then && slices.ContainsFunc(spans.In(&traces[i]), func(s spans.Span) bool { return s.End <= then }) {
			running++
		}
	}
	return running, err
}

// dateBy lets a new fall begin with its orphans, apart from some usual ones.
func (h *hangCheck) dateBy(ctx context.Context, usual int, stored float64) error {
	all, err := h.orphans(ctx, minutes{h.before.from, h.during.to}, stored)
	if len(all) <= 2*usual+1 || len(all) >= 2*sampledTraces { // a full page lacks the oldest
		return err
	}
	slices.SortFunc(all, func(a, b orphan) int { return cmp.Compare(a.Start, b.Start) })
	h.beginAt(rollups.OfNanos(all[2*usual+1].Start))
	h.before = minutes{h.fall.From - thinMinutes, h.fall.From}
	h.during.to = max(h.during.to, h.fall.From+2)
	return err
}

// orphans samples those of some minutes. If a root has succeeded, only a span between the two is lost.
// Needed by TestWhatOnlyLooksLikeAHangPagesNobody.
func (h *hangCheck) orphans(ctx context.Context, in minutes, stored float64) (found []orphan, err error) {
	query := orphansIn(h.services) + " | select(kind, resource.service.name, resource.service.namespace, span:operation, span:class, " + podFields + ")"
	traces, err := h.sample(ctx, query, in.within(), sampledTraces, stored)
	if err != nil {
		return nil, err
	}
	rooted := slices.DeleteFunc(slices.Clone(traces), func(t traceql.TraceMatch) bool { return !t.HasRoot })
	roots, err := h.spansIn(ctx, idsOf(rooted), timeRange(in.from-comparedMinutes, in.to+1), "nestedSetParent = -1", spans.OutcomeFields, 1)
	profiles := map[rollups.Node]*traffic.Profile{}
	isRequest := func(s spans.Span) bool { // as in a service that sets no span kinds
		n := serviceOf(&s)
		if profiles[n] == nil {
			profiles[n] = h.profile(n)
		}
		return profiles[n].RoleOf(n, s.Operation, int32(s.Kind), derived.Class(s.AsText("span:class"))) == derived.RoleRequest
	}
	for i := range traces {
		steps := slices.DeleteFunc(spans.In(&traces[i]), isRequest)
		if root := roots[traces[i].ID]; len(steps) > 0 && (len(root) == 0 || root[0].Outcome() != derived.OutcomeOK) {
			found = append(found, orphan{slices.MaxFunc(steps, func(a, b spans.Span) int { return cmp.Compare(a.Start, b.Start) }), traces[i].ID})
		}
	}
	return found, err
}

func serviceOf(s *spans.Span) rollups.Node {
	return rollups.Node{Name: s.Service, Namespace: s.Namespace}
}

// losesSingleSpans reports whether the finished requests lack children, as when an exporter's queue is full.
// Needed by TestWhatOnlyLooksLikeAHangPagesNobody.
func (h *hangCheck) losesSingleSpans(ctx context.Context) (bool, error) {
	if h.known != nil {
		return false, nil
	}
	query := h.requestsOf(h.Key, h.profile(h.node()).Outcome(derived.OutcomeOK)) + " | select(span:operation, span:childCount)"
	var children [2]map[string][]float64 // of each request, by operation
	for i, in := range []minutes{h.before, h.during} {
		traces, err := h.sample(ctx, query, in.within(), sampledTraces, max(h.sum(h.index(in.from), h.index(in.to), storedRequests), 1))
		if err != nil {
			return false, err
		}
		children[i] = map[string][]float64{}
		for t := range traces {
			for _, s := range spans.In(&traces[t]) {
				children[i][s.Operation] = append(children[i][s.Operation], float64(s.Value("span:childCount").N))
			}
		}
	}
	var expected, lacking float64
	for operation, counts := range children[1] {
		if usual := children[0][operation]; len(usual) > 0 {
			expected += tally.Mean(usual) * float64(len(counts))
			lacking += (tally.Mean(usual) - tally.Mean(counts)) * float64(len(counts))
		}
	}
	return lacking > expected*h.fall.Share/orphanFactor, nil
}

// placeOf returns the service that has most of some orphans, and the pod if one of several has nearly all of those.
func placeOf(orphans []orphan, pods podCounts) *Hang {
	byService := map[rollups.Node][]pod{}
	hang := &Hang{}
	for i := range orphans {
		n := serviceOf(&orphans[i].Span)
		var values []string
		for _, key := range podKeys {
			values = append(values, orphans[i].AsText(key))
		}
		byService[n] = append(byService[n], podOf(values))
		if len(byService[n]) > len(byService[hang.Service]) {
			hang.Service = n
		}
	}
	own := byService[hang.Service]
	for p := range pods[hang.Service] {
		others := slices.DeleteFunc(slices.Clone(own), func(o pod) bool { return o == p })
		if len(pods[hang.Service]) > 1 && p.name != "" && len(others)*minHanging <= len(own) {
			hang.PodKey = p.key
			hang.Pods = []string{p.name}
		}
	}
	return hang
}

// silentCallee returns the first of a service's callees that has stopped answering, or the zero node. Requests never
// reach the later ones. It must have had calls from most of the requests that a minute of the caller lacks.
func (h *hangCheck) silentCallee(ctx context.Context, caller rollups.Node, lacking float64) (first rollups.Node, err error) {
	var calls [2]map[rollups.Node]float64
	called := map[rollups.Node]float64{}
	for i, in := range []minutes{h.before, h.whole()} {
		edges, err := h.read(ctx, rollups.Request{Subject: rollups.Edges, From: in.from, To: in.to, Step: uint32(in.length()), By: byEnds})
		if err != nil {
			return first, err
		}
		calls[i] = map[rollups.Node]float64{}
		for _, e := range edges {
			if e.Role != derived.RoleRequest || e.Server.Kind == rollups.Queue { // few senders wait for a queue
				continue
			}
			calls[i][e.Server] += e.Points[0].Calls / in.length()
			if in == h.before && e.Client == caller {
				called[e.Server] += e.Points[0].Calls / in.length()
			}
		}
	}
	soonest := math.Inf(1)
	for _, n := range slices.SortedFunc(maps.Keys(called), rollups.Node.Compare) {
		if calls[1][n] > leftShare*calls[0][n] || 2*called[n] < lacking {
			continue
		}
		condition := spanfilter.CallsAndStages(n)
		if n.Kind == rollups.Service {
			condition = h.profile(n).Spans()
		}
		traces, err := h.search(ctx, spans.Selection{Query: "{ " + condition + " }", Within: h.before.within(), Page: minBaseline, SpansOfTrace: 1})
		if err != nil {
			return first, err
		}
		var offsets []float64
		for i := range traces {
			offsets = append(offsets, float64(spans.In(&traces[i])[0].Start-traces[i].Start))
		}
		if len(offsets) > 0 && tally.Mean(offsets) < soonest {
			soonest = tally.Mean(offsets)
			first = n
		}
	}
	return first, nil
}
