package paging

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// maxCutShare is how many of their ties services may lose in a move.
const maxCutShare = 1.0 / 3

// Handover says that the calls of some services seem to have moved between two environments.
type Handover struct {
	Services []string
	From, To string
	// The minutes [Onset, End) show it, in steps of Step.
	Onset, End, Step rollups.Minute
}

// IsPreview reports whether the neighbours of the services show that nothing has moved: their ties are cut, or the new
// environment fills their queues itself. source has all environments. Needed by TestPreviewOfDeadServicesIsNoMove.
func (h *Handover) IsPreview(ctx context.Context, source rollups.Source, id tenant.ID, rules traffic.Rules) (bool, error) {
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
	return isCut || MoveAt(sent[h.From], map[string][]float64{h.To: sent[h.To]}, after, comparedMinutes).IsAdded(), nil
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
