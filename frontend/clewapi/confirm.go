package clewapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/tenant"
)

// confirmation is embedded in the responses that say which calls are in trouble.
type confirmation struct {
	// Unconfirmed is set if trouble is what the figures show, and may have ended or be no incident. The incident history
	// has a gap in the time range then. Ask again with examine=true.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

var examineParam = apispec.Flag("examine", "Also detects the incidents in the gaps of the incident history, to tell which trouble has ended. That can take seconds.")

// confirm is confirmWith for a route that has examineParam.
func (a *api) confirm(r *http.Request, t tenant.ID, w servicemap.Window, suspects []servicemap.Suspect, out *answer) (hasGap bool, err error) {
	examine, err := frontend.BoolParam(r.URL.Query(), "examine")
	if err != nil {
		return false, err
	}
	return a.confirmWith(r.Context(), t, w, suspects, examine, out), nil
}

// confirmWith makes the trouble of a map or a list agree with the incidents of its window. Without the incidents, the
// trouble stays as the figures show it.
func (a *api) confirmWith(ctx context.Context, t tenant.ID, w servicemap.Window, suspects []servicemap.Suspect, examine bool, out *answer) (hasGap bool) {
	r := findings.Request{Start: w.From.Time(), End: w.To.Time(), Now: w.Now, Rules: a.fe.Traffic(t)}
	if r.End.After(r.Now) && r.Start.Before(r.Now) {
		r.End = r.Now
	}
	ctx, cancel := findings.WithShareOfTime(ctx, 0.5)
	defer cancel()
	err := a.record.keeper().Confirm(ctx, a.q, t, r, suspects, examine)
	hasGap = errors.Is(err, incidents.ErrGap)
	if err != nil && !hasGap {
		out.addTruncation("trouble that has ended is shown as going on: " + findings.Reason(ctx, err))
	}
	return hasGap
}
