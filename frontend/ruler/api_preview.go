package ruler

import (
	"cmp"
	"context"
	"net/http"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/ruler/propose"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/tenant"
)

// Preview returns when the rule in body would have fired in the last week.
func (a *WebAPI) Preview(ctx context.Context, id tenant.ID, body []byte) (any, error) {
	if err := a.mayChange(ctx, id); err != nil {
		return nil, err
	}
	rule, err := a.decode(body, "preview")
	if err != nil {
		return nil, err
	}
	blind := a.previews.warnIfBlind(ctx, id, rule)
	preview, err := a.previews.preview(ctx, id, rule)
	if err != nil {
		return nil, err
	}
	preview.Warnings = append(blind, preview.Warnings...)
	return preview, nil
}

// maxProposalIncidents is as many as one list of incidents has.
const maxProposalIncidents = 1000

// proposalRequest asks for the threshold of an alert, or for the target of an SLO.
type proposalRequest struct {
	// Rule has a first guess as its threshold, which stays if it is quiet. The target of an SLO is ignored.
	Rule stored.Rule `json:"rule"`
	// Incidents are the times in which the rule may fire, at most 1,000. All other times count as calm.
	Incidents []propose.Period `json:"incidents,omitempty"`
	// Watched is an incident during which the alert should fire without a break.
	Watched *propose.Period `json:"watched,omitempty"`
}

// proposalJSON has the values with which a rule would have been quiet in the calm times of the last week. It is empty if
// there are no spans to judge by.
type proposalJSON struct {
	Threshold *float64 `json:"threshold,omitempty"`
	// Noise is set if no useful threshold is quiet and steady. It counts the unwanted alerts. A longer window may help.
	Noise int `json:"noise,omitempty"`
	// Target and MinCalls are those of an SLO, and Calls and BadCalls its totals in calm times.
	Target   float64 `json:"target,omitempty"`
	MinCalls uint64  `json:"minCalls,omitempty"`
	Calls    float64 `json:"calls,omitempty"`
	BadCalls float64 `json:"badCalls,omitempty"`
}

// Propose returns the values for the rule of the proposalRequest in body.
func (a *WebAPI) Propose(ctx context.Context, id tenant.ID, body []byte) (any, error) {
	if err := a.mayChange(ctx, id); err != nil {
		return nil, err
	}
	var req proposalRequest
	if err := strict.JSON(body, &req, strict.AnyKey); err != nil {
		return nil, stored.Errorf(http.StatusBadRequest, `want JSON such as {"rule": {"objective": {"service": "checkout", "target": 0.99}}}: %.200v`, err)
	}
	if len(req.Incidents) > maxProposalIncidents {
		return nil, stored.Errorf(http.StatusBadRequest, "incidents: want at most %d: join those that overlap", maxProposalIncidents)
	}
	rule, err := a.parseDraft(&req.Rule, "proposal")
	if err != nil {
		return nil, err
	}
	if req.Watched != nil {
		req.Incidents = append(req.Incidents, *req.Watched)
	}
	p, err := a.previews.replay(ctx, id, rule)
	switch {
	case err != nil:
		return nil, err
	case p == nil:
		return proposalJSON{}, nil
	case rule.objective != nil:
		return p.proposeTarget(rule.objective, req.Incidents), nil
	}
	open := propose.Alert{
		Past: p.past(a.hintsOf(id, rule.rule).window, req.Incidents), Values: p.values[p.known:], Watched: req.Watched,
		Guess: *rule.Alert.Threshold, IsBelow: p.lowest, IsRatio: rule.Alert.Unit == "ratio", For: rule.rule.For,
	}
	threshold, noise := open.Threshold()
	return proposalJSON{Threshold: finite(threshold), Noise: noise}, nil
}

// Routing returns who would get the alerts of the rule in body.
func (a *WebAPI) Routing(ctx context.Context, id tenant.ID, body []byte) (any, error) {
	if err := a.mayChange(ctx, id); err != nil {
		return nil, err
	}
	rule, err := a.decode(body, "unnamed")
	if err != nil {
		return nil, err
	}
	routing, _ := a.routingOf(ctx, id, rule.rule, rule.objective)
	return cmp.Or(routing, &notify.Routing{}), nil
}
