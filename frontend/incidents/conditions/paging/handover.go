package paging

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// maxCutShare is how many of their ties services may lose in a move.
	maxCutShare = 1.0 / 3
	// sampledMessages is how many messages are followed to their producers, before a move and after it.
	sampledMessages = 20
)

// Everywhere answers for all environments.
type Everywhere interface {
	rollups.Source
	spans.Searcher
}

// Handover says that the calls of some services seem to have moved between two environments.
type Handover struct {
	Services []string
	From, To string
	// The minutes [Onset, End) show it, in steps of Step.
	Onset, End, Step rollups.Minute
}

// IsPreview reports whether the neighbours of the services show that nothing has moved: their ties are cut, or the new
// environment has queues of its own. Needed by TestPreviewOfDeadServicesIsNoMove.
func (h *Handover) IsPreview(ctx context.Context, source Everywhere, id tenant.ID, rules traffic.Rules) (bool, error) {
	first := h.Onset - (comparedMinutes+1)*h.Step
	reader := traffic.NewReader(source, rules, first, h.End)
	var all []rollups.Series
	for _, r := range []rollups.Request{
		{By: traffic.ByService | traffic.ByReason | rollups.ByEnvironment, Services: h.Services},
		{Subject: rollups.Edges, By: byEnds | rollups.ByConnection | rollups.ByEnvironment},
	} {
		r.From, r.To, r.Step = first, h.End, uint32(h.Step)
		a, err := reader.Rollups(ctx, id, traffic.Request(r))
		if err != nil {
			return false, err
		}
		all = append(all, a.Series...)
	}
	queues := map[rollups.Node]bool{}
	for _, s := range all {
		if s.Client.Kind == rollups.Queue && h.has(s.Server) {
			queues[s.Client] = true
		}
	}
	newSteps := func() steps { return make(steps, (h.End-first)/h.Step) }
	ties, oldTies := newSteps(), newSteps()
	sent := map[string][]float64{h.From: newSteps(), h.To: newSteps()}
	for _, s := range all {
		if queues[s.Server] && sent[s.Environment] != nil {
			addCalls(sent[s.Environment], &s, first, h.Step)
		}
		for _, p := range s.Points {
			step := (p.Minute - first) / h.Step
			ties[step] += h.ties(&s.Key, &p)
			if s.Environment == h.From {
				oldTies[step] += h.ties(&s.Key, &p)
			}
		}
	}
	const after = comparedMinutes + 2 // the step of the onset is a mix
	cut := MoveAt(ties, nil, after, comparedMinutes)
	isCut := cut.IsClear() && cut.Lost > maxCutShare*MoveAt(oldTies, nil, after, comparedMinutes).Usual
	isFilled := MoveAt(sent[h.From], map[string][]float64{h.To: sent[h.To]}, after, comparedMinutes).IsAdded()
	if isCut || isFilled || len(queues) == 0 {
		return isCut || isFilled, nil
	}
	// Counts do not show whether a link leads to a producer.
	traces := spans.Reader{Source: source, Tenant: id}
	usual, _, err := h.tracedMessages(ctx, traces, h.From, first, h.Onset)
	if err != nil || 2*usual < sampledMessages {
		return false, err
	}
	traced, taken, err := h.tracedMessages(ctx, traces, h.To, h.Onset, h.End-1) // the producers of the last minute may not have arrived
	return traced == 0 && 2*taken >= sampledMessages, err
}

// tracedMessages samples the messages that the services take in an environment, and counts those with a known producer.
func (h *Handover) tracedMessages(ctx context.Context, traces spans.Reader, environment string, from, to rollups.Minute) (traced, taken int, err error) {
	takes := traffic.And(traffic.OfServices(h.Services), spanfilter.AnyConsumer(), fmt.Sprintf("span:environment = %q", environment))
	query := "{ " + takes + " } | select(link:traceID)"
	messages, err := traces.First(ctx, spans.Selection{Query: query, Within: timeRange(from, to), Page: sampledMessages, SpansOfTrace: 1})
	if err != nil || len(messages.Traces) == 0 {
		return 0, 0, err
	}
	var ids []trace.ID
	for i := range messages.Traces {
		ids = append(ids, linkedTrace(&spans.In(&messages.Traces[i])[0], messages.Traces[i].ID))
	}
	slices.SortFunc(ids, func(a, b trace.ID) int { return slices.Compare(a[:], b[:]) })
	ids = slices.Compact(ids)
	query = fmt.Sprintf("{ %s && !(%s) }", spanfilter.AnyProducer(), traffic.OfServices(h.Services)) // they may send messages too
	producers, err := traces.First(ctx, spans.Selection{Query: query, Within: timeRange(from-hour, to+1), Sample: spans.ByID(ids), Page: len(ids), SpansOfTrace: 1})
	if err != nil {
		return 0, 0, err
	}
	return len(producers.Traces), len(ids), nil
}

func (h *Handover) has(n rollups.Node) bool {
	return n.Kind == rollups.Service && slices.Contains(h.Services, n.Name)
}

// ties counts the calls between the services and any traced one, and their messages from traced producers. Their failed
// calls count too, because a callee may die in a true move.
func (h *Handover) ties(k *rollups.Key, p *rollups.Point) float64 {
	switch {
	case k.Role != derived.RoleRequest:
	case typeOf(k) == Consumer && k.State&rollups.NoParent == 0, k.Connection == rollups.Direct && (h.has(k.Client) || h.has(k.Server)):
		return p.Calls
	case h.has(k.Client):
		return p.Errors
	}
	return 0
}
