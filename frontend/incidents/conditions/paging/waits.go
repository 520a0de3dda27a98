package paging

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// The waits of about tracesOfMinute messages are read for each minute, from waitsBefore minutes before a request on,
	// and for at most maxWaitMinutes.
	tracesOfMinute = 6
	waitsBefore    = 15
	maxWaitMinutes = 2*hour + waitsBefore
	// A consumer falls behind faster than usual if it does so beyond this share of its earlier minutes.
	usualDeficits = 0.9
)

// judgeQueues judges the consumers that may be behind their queues. Counts only say where to look.
func (j *judge) judgeQueues(ctx context.Context) {
	keys := j.suspectedQueues()
	if len(keys) == 0 {
		return
	}
	r := rollups.Request{Subject: rollups.Edges, From: j.first, To: j.To + 1, Step: 1, By: byEnds, Durations: true}
	for _, k := range keys {
		r.Services = append(append(r.Services, k.Service), j.survey.producers[k.Name]...)
		for _, n := range j.survey.consumers[k.Name] {
			r.Services = append(r.Services, n.Name)
		}
	}
	slices.Sort(r.Services)
	r.Services = slices.Compact(r.Services)
	edges, err := j.read(ctx, r)
	if err != nil {
		j.giveUp(err, func(k Key) bool { return k.Type == Queue })
		return
	}
	for _, k := range keys {
		e := j.queueOf(k, edges)
		j.judgeStuck(ctx, e, edges)
		if !j.mayHaveNewLag(e) {
			continue
		}
		if err := j.readWaits(ctx, e); err != nil {
			j.Unread = cmp.Or(j.Unread, err)
			e.Partial = true
		}
		j.Conditions = append(j.Conditions, j.step(e, Lag)...)
	}
}

// suspectedQueues returns the queues with a known condition, and up to maxChecks others with the longest backlogs.
func (j *judge) suspectedQueues() []Key {
	backlogs := map[Key]float64{}
	for n, sv := range j.survey.services {
		for queue, taken := range sv.takes {
			minutes := backlogOf(j.survey.sent[queue], taken, int(j.From-j.survey.first)/surveyStep)
			if 60*minutes >= minShownWait || sv.pauses && j.survey.sent[queue] != nil {
				backlogs[Key{Queue, n.Name, n.Namespace, queue}] = minutes
			}
		}
	}
	keys := slices.SortedFunc(maps.Keys(backlogs), func(a, b Key) int { return cmp.Or(cmp.Compare(backlogs[b], backlogs[a]), a.compare(b)) })
	keys = keys[:min(len(keys), maxChecks)]
	for _, c := range j.Known {
		if c.Type == Queue && !slices.Contains(keys, c.Key) {
			keys = append(keys, c.Key)
		}
	}
	return keys
}

// pausesAfter reports whether a busy consumer has taken nothing for long enough to be stuck, up to some minute after
// from. The survey misses a backlog that is worked off in the step in which it began.
func (e *Entry) pausesAfter(from int) bool {
	for end := max(from, 2*stuckMinutes); end <= e.running(); end++ {
		start := end - stuckMinutes
		if e.sum(start, end, requests) == 0 && e.sum(start-stuckMinutes, start, requests) >= minUntaken {
			return true
		}
	}
	return false
}

// backlogOf returns the minutes of messages that seem to wait, at most, from a step on. A step in which fewer messages
// are taken than sent may hide an earlier backlog, so it counts too.
func backlogOf(sent, taken steps, from int) (most float64) {
	all := sent.sum(0, len(sent))
	// Untraced producers may add to the messages.
	factor := max(taken.sum(0, len(taken))/max(all, 1), 1)
	var backlog, busy float64
	for step, n := range sent {
		before := backlog
		backlog = max(backlog+factor*n-taken[step], 0)
		if n > 0 {
			busy += surveyStep
		}
		if waiting := max(before, backlog); step >= from && waiting >= minHarmed {
			most = max(most, waiting/factor/sent.sum(0, step+1)*busy)
		}
	}
	return most
}

// mayHaveNewLag reports whether the waits of a suspected queue are worth reading. The counts of many queues never agree,
// as with batches, and traces cost more than all other checks. So while a queue is known to be prompt, they are read if
// its consumer falls behind faster than it mostly does, and otherwise once in each step of the survey.
func (j *judge) mayHaveNewLag(e *Entry) bool {
	isKnown := slices.ContainsFunc(j.Known, func(c Condition) bool { return c.Key == e.Key })
	if isKnown || j.Followed <= j.From || j.Followed/surveyStep != j.To/surveyStep {
		return true
	}
	usualEnd := e.index(j.From)
	factor := e.sum(0, usualEnd, requests) / max(e.sum(0, usualEnd, sent), 1)
	deficit := func(end int) float64 {
		return factor*e.sum(end-thinMinutes, end, sent) - e.sum(end-thinMinutes, end, requests)
	}
	var usual []float64
	for end := e.firstRequest() + thinMinutes; end <= usualEnd; end++ {
		usual = append(usual, deficit(end))
	}
	if len(usual) < waitsBefore {
		return true
	}
	slices.Sort(usual)
	for end := e.index(j.Followed) + 1; end <= e.running(); end++ {
		if deficit(end) > usual[int(usualDeficits*float64(len(usual)))] {
			return true
		}
	}
	return false
}

// judgeStuck judges the absence of a consumer. Another service that begins to take from its queue may be itself, renamed.
func (j *judge) judgeStuck(ctx context.Context, e *Entry, edges []rollups.Series) {
	found := j.step(e, Absent)
	if len(found) == 0 {
		return
	}
	var others []*Entry
	for _, n := range j.survey.consumers[e.Name] {
		if n != e.node() && len(others) < maxKept {
			others = append(others, j.queueOf(Key{Queue, n.Name, n.Namespace, e.Name}, edges))
		}
	}
	for _, c := range found {
		j.checkAbsence(ctx, e, c, others)
	}
}

// queueOf counts what goes into the queue of a key, and what its service takes.
func (j *judge) queueOf(k Key, edges []rollups.Series) *Entry {
	e := j.newEntry(k)
	e.Watched = j.environment.firstRequest()
	queue := rollups.Node{Name: e.Name, Kind: rollups.Queue}
	for i := range edges {
		switch s := &edges[i]; {
		case s.Role != derived.RoleRequest:
		case s.Client == queue && s.Server == e.node():
			e.add(s, false)
		case s.Server == queue:
			for _, p := range s.Points {
				e.Minutes[e.index(p.Minute)].Sent += p.Calls
			}
		}
	}
	return e
}

// readWaits sets Minute.Wait from a sample of the messages that a consumer has taken.
func (j *judge) readWaits(ctx context.Context, e *Entry) error {
	to := e.running()
	from := max(e.index(j.From)-waitsBefore, to-maxWaitMinutes, 0)
	query := j.requestsOf(e.Key, "") + " | select(span:parentID, link:traceID, link:spanID, " + spans.JobFields() + ")"
	taken, err := j.sample(ctx, query, timeRange(e.minute(from), j.To), tracesOfMinute*(to-from), e.sum(from, to, storedRequests))
	if err != nil {
		return err
	}
	ids := idsOf(taken)
	for i := range taken {
		for _, s := range spans.In(&taken[i]) {
			ids = append(ids, linkedTrace(&s, taken[i].ID))
		}
	}
	slices.SortFunc(ids, func(a, b trace.ID) int { return slices.Compare(a[:], b[:]) })
	sending := traffic.Or(spanfilter.CallsAndStages(rollups.Node{Name: e.Name, Kind: rollups.Queue}), spanfilter.UnnamedProducer())
	senders, err := j.spansIn(ctx, slices.Compact(ids), timeRange(j.first, j.To), sending, spans.JobFields(), spansOfTrace)
	for i := range taken {
		for _, s := range spans.In(&taken[i]) {
			sentAt := readyTime(&s, slices.Concat(senders[taken[i].ID], senders[linkedTrace(&s, taken[i].ID)]))
			minute := e.index(rollups.OfNanos(s.Start))
			if sentAt == 0 || minute < from || minute >= to {
				continue
			}
			wait := max((float64(s.Start)-float64(sentAt))/1e9, 1e-3) // clocks may differ
			e.Minutes[minute].Wait = min(wait, cmp.Or(e.Minutes[minute].Wait, wait))
		}
	}
	return err
}

// linkedTrace returns the trace that a span links to, or else its own.
func linkedTrace(s *spans.Span, own trace.ID) trace.ID {
	if linked, err := trace.ParseID(s.AsText("link:traceID")); err == nil {
		return linked
	}
	return own
}

// readyTime returns since when the message of a span has waited, or 0. A span within that of its delivery names no sender,
// so the latest producer before it stands in.
func readyTime(s *spans.Span, senders []spans.Span) uint64 {
	job := s.Job()
	latest := job.Due
	for _, sender := range senders {
		id := sender.ID.String()
		if id == s.AsText("span:parentID") || id == s.AsText("link:spanID") {
			return job.ReadyAfter(sender.End, &sender)
		}
		if sender.Kind == ptrace.SpanKindProducer && sender.Start <= s.Start {
			latest = max(latest, sender.End)
		}
	}
	return latest
}
