package paging

import (
	"cmp"
	"context"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A refutation only prevents a page. That everything behind an entry stops too proves nothing: a sampler does the same.

const (
	// comparedMinutes before an absence are compared with its first thinMinutes.
	comparedMinutes = 10
	// minOrphanShare is the rise in the share of requests without their parent that shows lost spans.
	minOrphanShare = 0.1
)

// refutation looks at the beginning of one absence. Its counts are by the minute.
type refutation struct {
	*judge
	entry     *Entry
	condition *Condition
	// The minutes [from, onset) are before the absence, and [onset, to) within it.
	from, onset, to int
	// missing is the requests that a minute lacks, and heirs are the entries that may have them under a new name.
	missing float64
	heirs   []*Entry
}

// checkAbsence adds a condition to the answer, with its excuse if it has one. One that cannot be checked waits.
func (j *judge) checkAbsence(ctx context.Context, e *Entry, c *Condition, heirs []*Entry) {
	r := &refutation{judge: j, entry: e, condition: c, heirs: heirs, onset: e.index(c.Onset())}
	r.from = max(r.onset-1-comparedMinutes, 0)
	r.to = min(max(r.onset+thinMinutes, e.index(c.Fired)), e.index(c.Last)+1)
	if c.isKnown {
		_, _ = r.move(ctx) // only for its text, since a refutation ends no condition
		j.Conditions = append(j.Conditions, c)
		return
	}
	r.missing = c.Usual.Rate - r.during(e, requests)
	var err error
	for _, test := range []func(context.Context) (Excuse, error){r.byRename, r.byOtherSpans, r.byMove, r.byNeighbours, r.byEarlierDays} {
		if c.Excuse, err = test(ctx); c.Excuse != "" || err != nil {
			break
		}
	}
	if err != nil {
		j.Unread = cmp.Or(j.Unread, err)
		c.Excuse = Unconfirmed
	}
	if c.Excuse == "" || c.Type != Environment { // its services show an excused one
		j.Conditions = append(j.Conditions, c)
	}
}

// before and during return the mean of a count. The minute on each side of the onset may be a mix.
func (r *refutation) before(e *Entry, count func(*Minute) float64) float64 {
	from := max(r.from, r.entry.Watched+1)
	return e.sum(from, r.onset-1, count) / float64(max(r.onset-1-from, 1))
}

func (r *refutation) during(e *Entry, count func(*Minute) float64) float64 {
	return e.sum(r.onset+1, r.to, count) / float64(max(r.to-r.onset-1, 1))
}

// readAround reads the minutes of a request, and adds up each series under the names that nameOf gives it.
func (r *refutation) readAround(ctx context.Context, source rollups.Source, request rollups.Request, nameOf func(*rollups.Key) []string) (map[string]*Entry, error) {
	request.From = r.entry.minute(r.from)
	request.To = r.entry.minute(r.to)
	request.Step = 1
	a, err := source.Rollups(ctx, r.tenant, traffic.Request(request))
	if err != nil {
		return nil, err
	}
	sums := map[string]*Entry{}
	for i := range a.Series {
		for _, name := range nameOf(&a.Series[i].Key) {
			if sums[name] == nil {
				sums[name] = r.newEntry(Key{})
			}
			sums[name].add(&a.Series[i], false)
		}
	}
	return sums, nil
}

// gain returns how many more a minute has of a count than before. e may be nil.
func (r *refutation) gain(e *Entry, count func(*Minute) float64) float64 {
	if e == nil {
		return 0
	}
	return r.during(e, count) - r.before(e, count)
}

// byRename holds if new entries have gained half of what is missing. The spans of a job may come only after a whole period.
// Needed by TestRenamedConsumerIsNotStuck.
func (r *refutation) byRename(context.Context) (Excuse, error) {
	c := r.condition
	var gained float64
	for _, e := range r.heirs {
		isAlike := e.Type == Service || e.Service == c.Service || e.Name == c.Name
		if e.Type == c.Type && isAlike && e.firstRequest() > r.from {
			gained += r.during(e, requests)
		}
	}
	if gained > 0 && gained >= r.missing/2 {
		return Renamed, nil
	}
	return "", nil
}

// byOtherSpans compares the probes and the spans of the other services. If all have stopped, the way to Clew is the
// likelier fault, and the absence waits as long as that of an environment does.
// Needed by TestAbsencePagesUnlessRefuted and TestCallersAndProbesShowLostSpans.
func (r *refutation) byOtherSpans(ctx context.Context) (Excuse, error) {
	c := r.condition
	sums, err := r.readAround(ctx, r.source, rollups.Request{By: rollups.ByService | rollups.ByKind | rollups.ByFacts}, func(k *rollups.Key) []string {
		switch {
		case k.Service == r.Ignored || slices.Contains(r.Guests, k.Service):
			return nil
		case k.Facts.Has(derived.ProbeFacts) && k.Kind == int32(ptrace.SpanKindServer) && r.reader.Name(traffic.Service{Name: k.Service}).Name != c.Service:
			return []string{"spans", "probes"}
		}
		return []string{"spans"}
	})
	if err != nil {
		return "", err
	}
	all := cmp.Or(sums["spans"], r.newEntry(Key{}))
	probed := cmp.Or(sums["probes"], r.newEntry(Key{}))
	probesBefore := r.before(probed, requests)
	probesLeft := r.during(probed, requests)
	isSilent := r.during(all, requests) == 0
	isShort := r.entry.index(c.Last)+1-r.onset < thinMinutes
	isThin := c.Usual.ByProbes && (isShort || c.Usual.Rate*thinMinutes < minThinExpected)
	switch {
	case c.Type == Environment && !isSilent, isThin && probesLeft == 0:
		return Unconfirmed, nil
	case isSilent && isShort && (probesBefore > 0 || r.hadOtherSources()):
		return Unconfirmed, nil
	case probesLeft > 0 && probesLeft <= probesBefore/2:
		return LostSpans, nil
	}
	return "", nil
}

// hadOtherSources reports whether other services had enough requests from outside to be missed. Those behind the entry stop with it.
func (r *refutation) hadOtherSources() bool {
	return slices.ContainsFunc(r.absent, func(e *Entry) bool { return e.Service != r.entry.Service && e.isOutside })
}

// byNeighbours holds if the callees of a service go on without their parents, or its callers still get their answers.
// Needed by TestCallersAndProbesShowLostSpans.
func (r *refutation) byNeighbours(ctx context.Context) (Excuse, error) {
	own := r.condition.node()
	callers := r.survey.service(own).callers
	var callees []string
	for n, sv := range r.survey.services {
		if sv.callers[own] != nil && n != own {
			callees = append(callees, n.Name)
		}
	}
	services := slices.Concat(callees, r.survey.callersOf(own))
	if len(services) == 0 {
		return "", nil
	}
	slices.Sort(services)
	calls, err := r.readAround(ctx, r.reader, rollups.Request{Subject: rollups.Edges, By: byEnds, Services: slices.Compact(services)}, func(k *rollups.Key) (names []string) {
		if k.Role != derived.RoleRequest {
			return nil
		}
		for name, is := range map[string]bool{
			"to callees": k.Server.Kind == rollups.Service && slices.Contains(callees, k.Server.Name),
			"from it":    k.Server.Kind == rollups.Service && k.Client == own,
			"to it":      k.Server == own && k.Client.Kind == rollups.Service,
			"by callers": callers[k.Client] != nil,
		} {
			if is {
				names = append(names, name)
			}
		}
		return names
	})
	if err != nil {
		return "", err
	}
	unanswered := -r.gain(calls["to it"], requests)
	if r.condition.Type == Service && unanswered >= r.missing/2 && -r.gain(calls["by callers"], (*Minute).succeeded) < unanswered/2 {
		return LostSpans, nil
	}
	return r.byOrphans(ctx, callees, calls)
}

// byOrphans holds if the callees serve more requests than they have callers for. calls is as in byNeighbours.
// Needed by TestAbsencePagesUnlessRefuted.
func (r *refutation) byOrphans(ctx context.Context, callees []string, calls map[string]*Entry) (Excuse, error) {
	if len(callees) == 0 {
		return "", nil
	}
	served, err := r.readAround(ctx, r.reader, rollups.Request{By: traffic.ByService | traffic.ByReason, Services: callees}, func(k *rollups.Key) []string {
		if typeOf(k) == Operation {
			return []string{""}
		}
		return nil
	})
	if err != nil || served[""] == nil {
		return "", err
	}
	orphans := r.gain(served[""], requests) - r.gain(calls["to callees"], requests)
	lost := -r.gain(calls["from it"], requests)
	if lost > 0 && orphans >= lost/2 && orphans >= minOrphanShare*r.during(served[""], requests) {
		return LostSpans, nil
	}
	return "", nil
}

// byMove holds if the requests have moved to other environments. Needed by TestNothingHidesADeadService.
func (r *refutation) byMove(ctx context.Context) (Excuse, error) {
	m, err := r.move(ctx)
	if err != nil || !m.Holds() || r.Others.BeginsAsPreview(m.To, r.condition.Onset().Time()) {
		return "", err
	}
	// A preview or a load test may begin as one service dies. It then also gains calls in the services that go on.
	longer := *r
	longer.to = max(r.to, min(r.onset+lastLookMinutes, r.entry.index(r.condition.Last)+1))
	request := rollups.Request{By: traffic.ByService | traffic.ByReason}
	own, others, err := longer.readEnvironments(ctx, request, func(k *rollups.Key) (string, bool) {
		return k.Service, typeOf(k) != "" && (k.Environment == m.To || r.Others.Includes(k.Environment, k.Service))
	})
	for service, calls := range others {
		if m.isRefutedBy(own[service], calls, r.onset, r.to) {
			return "", nil
		}
	}
	if err != nil || r.entry.Type == Environment {
		return Moved, err
	}
	h := &Handover{Services: []string{r.entry.Service}, From: r.Environment, To: m.To, Onset: r.entry.minute(r.onset), End: r.entry.minute(r.to), Step: 1}
	if isPreview, err := h.IsPreview(ctx, r.Others, r.tenant, r.Rules); isPreview || err != nil {
		return "", err
	}
	return Moved, nil
}

// move compares the requests of the entry with those in other environments, and sets MayHaveMovedTo.
func (r *refutation) move(ctx context.Context) (Move, error) {
	if r.Others == nil || r.onset <= 0 {
		return Move{}, nil
	}
	own, others, err := r.readEnvironments(ctx, r.ownRequests(), func(k *rollups.Key) (string, bool) {
		if r.Others.Includes(k.Environment, k.Service) {
			return "", r.isOwnRequest(k) && (r.entry.Type != Environment || !slices.Contains(r.Guests, k.Service))
		}
		return k.Environment, r.isOwnRequest(k) && r.Others.MayTakeCalls(k.Environment)
	})
	// Rare requests need more minutes to compare with. The start of a slow rollout shows only in a longer time too.
	m := MoveAt(own[""], others, r.onset, max(comparedMinutes, 2*(r.to-r.onset)))
	r.condition.MayHaveMovedTo = cmp.Or(m.To, MoveAt(own[""], others, r.onset, hour).To)
	return m, err
}

// readEnvironments adds up the wanted calls by name, apart for this environment and the others.
func (r *refutation) readEnvironments(ctx context.Context, request rollups.Request, nameOf func(*rollups.Key) (name string, isWanted bool)) (own, others map[string][]float64, err error) {
	request.From = r.entry.minute(max(r.onset-2*max(hour/2, r.to-r.onset)-1, 0))
	request.To = r.entry.minute(r.to)
	request.Step = 1
	request.By |= rollups.ByEnvironment
	a, err := traffic.NewReader(r.Others, r.Rules, request.From, request.To).Rollups(ctx, r.tenant, traffic.Request(request))
	if err != nil {
		return nil, nil, err
	}
	own = map[string][]float64{}
	others = map[string][]float64{}
	for i := range a.Series {
		s := &a.Series[i]
		name, isWanted := nameOf(&s.Key)
		if !isWanted {
			continue
		}
		side := others
		if r.Others.Includes(s.Environment, s.Service) {
			side = own
		}
		if side[name] == nil {
			side[name] = make([]float64, r.to)
		}
		addCalls(side[name], s, r.entry.First, 1)
	}
	return own, others, nil
}

// ownRequests returns a request for the series among which isOwnRequest finds those of the entry.
func (r *refutation) ownRequests() rollups.Request {
	request := rollups.Request{By: traffic.ByService | traffic.ByReason}
	if r.entry.Type == Job {
		request.By |= rollups.ByOperation
	}
	if r.entry.Type != Environment {
		request.Services = []string{r.entry.Service}
	}
	return request
}

func (r *refutation) isOwnRequest(k *rollups.Key) bool {
	switch t := typeOf(k); r.entry.Type {
	case Job:
		return t == Job && k.Operation == r.entry.Name
	case Queue:
		return t == Consumer
	case Service:
		return t == Operation || t == Consumer && r.survey.service(r.entry.node()).served == nil
	default:
		return t != "" && k.Service != r.Ignored
	}
}

// byEarlierDays holds if the requests stopped at about this time on two of three earlier days. One may have been a fault.
// Needed by TestStopOfEarlierDaysIsMinor.
func (r *refutation) byEarlierDays(ctx context.Context) (Excuse, error) {
	stops := 0
	for _, days := range []int{1, 2, 7} {
		onset := int(r.condition.Onset()) - days*day
		if onset < hour || days == 7 && stops != 1 {
			break
		}
		then := &Entry{First: rollups.Minute(onset - hour), Minutes: make([]Minute, hour+recentMinutes)}
		request := r.ownRequests()
		request.From = then.First
		request.To = then.minute(len(then.Minutes))
		request.Step = 1
		a, err := traffic.NewReader(r.source, r.Rules, request.From, request.To).Rollups(ctx, r.tenant, traffic.Request(request))
		if err != nil {
			return "", nil // older blocks may be slow or unreadable, and must not hold back a page
		}
		for i := range a.Series {
			if r.isOwnRequest(&a.Series[i].Key) {
				then.add(&a.Series[i], false)
			}
		}
		if r.stopsIn(then) {
			stops++
		}
	}
	if stops >= 2 {
		return Recurring, nil
	}
	return "", nil
}

// stopsIn reports whether another day has requests, and then as few as today from some minute on.
func (r *refutation) stopsIn(then *Entry) bool {
	length := min(max(r.to-r.onset, thinMinutes), recentMinutes)
	for from := hour - recentMinutes; from+length <= len(then.Minutes); from++ {
		expected := r.condition.Usual.Rate * float64(length)
		if then.sum(from, from+length, requests) <= leftShare*expected && then.sum(0, from, requests) > expected {
			return true
		}
	}
	return false
}
