package clewapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/tenant"
)

type findingsAnswer struct {
	// Findings is empty if nothing is wrong. It has at most 20 incidents, the most urgent first, and muted ones last. An
	// incident that goes on after the end of the range is ongoing, with its impact up to then.
	Findings []*findings.Finding `json:"findings"`
	// Reviews are by the IDs of incidents.
	Reviews map[string]*incidents.Review `json:"reviews,omitempty"`
	// Sidecars has, by the IDs of ongoing incidents, the service for each name under which a sidecar reports.
	Sidecars map[string]map[string]string `json:"sidecars,omitempty"`
	// Hidden counts the incidents that affect no service of the selected namespaces. With 20 or more in all, it may be too low.
	Hidden int `json:"hidden,omitempty"`
	// Elsewhere has up to 20 of those that are ongoing. They say what is to blame for the neighbours of the selected services.
	Elsewhere []*findings.Finding `json:"elsewhere,omitempty"`
	answer
}

// findings returns the regressions in a time range, when each began, and what the affected calls have in
// common.
func (a *api) findings(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	start, end, err := a.timeRange(v)
	if err != nil {
		return nil, err
	}
	// Future minutes would look like a period without calls, which ends a finding.
	if now := a.now(); end.After(now) && start.Before(now) {
		end = now
	}
	causes, err := frontend.BoolParam(v, "causes")
	if err != nil {
		return nil, err
	}
	request := findings.Request{Start: start, End: end, Now: a.now(), Service: strings.TrimSpace(v.Get("service")), Causes: causes || v.Get("causes") == ""}
	request.Rules = a.fe.Traffic(t)
	if request.Causes {
		a.fe.Prefetch(r.Context(), t.Logs()) // for the logged exceptions
	}
	out := &findingsAnswer{}
	team, err := a.teamOf(r.Context(), t, v, &out.answer)
	if err != nil {
		return nil, err
	}
	found, err := a.record.keeper().FindingsOf(r.Context(), a.q, t, request, team)
	if err != nil {
		return nil, err
	}
	out.Findings = found.Findings
	out.Sidecars = found.Sidecars
	out.Hidden = found.Hidden
	out.Elsewhere = found.Elsewhere
	out.Reviews, err = a.record.keeper().Reviews(r.Context(), t, slices.Concat(found.Findings, found.Elsewhere))
	if err != nil {
		found.Lacks.Add(incidents.ReviewsUnread)
	}
	out.addCompleteness(&found.Completeness)
	out.Lacks = append(found.Lacks, out.Lacks...)
	return out, nil
}
