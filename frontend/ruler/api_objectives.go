package ruler

import (
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
)

type objectiveJSON struct {
	Name                string        `json:"name"`
	Service             string        `json:"service"`
	Operation           string        `json:"operation,omitempty"` // the span name
	NormalizedOperation string        `json:"normalizedOperation,omitempty"`
	Environment         string        `json:"environment,omitempty"`
	Requests            bool          `json:"requests,omitempty"`
	Kinds               []string      `json:"kinds,omitempty"`
	Target              float64       `json:"target"`
	FasterThanSeconds   float64       `json:"fasterThanSeconds,omitempty"`
	IgnoreErrors        bool          `json:"ignoreErrors,omitempty"`
	Window              string        `json:"window"`
	Labels              labels.Labels `json:"labels"`
	Alerts              []alertJSON   `json:"alerts"`
	// Until is the end of all windows. It is absent before the first evaluation, like Weighted, Total and Windows.
	Until    time.Time `json:"until,omitzero"`
	Weighted bool      `json:"weighted,omitempty"`
	Warnings []string  `json:"warnings,omitempty"`
	// BudgetLeft is 1 if all of the error budget remains, and below 0 if the SLO is missed.
	// It is absent before the first evaluation.
	BudgetLeft *float64     `json:"budgetLeft,omitempty"`
	Total      *windowJSON  `json:"total,omitempty"`
	Windows    []windowJSON `json:"windows,omitempty"`
}

// windowJSON describes the calls in a window that ends where all of the SLO's windows end.
type windowJSON struct {
	Window       string           `json:"window"`
	From         time.Time        `json:"from"`
	Calls        objective.Number `json:"calls"`
	Failed       objective.Number `json:"failed"`
	Slow         objective.Number `json:"slow"`
	Undecided    objective.Number `json:"undecided"`             // calls near the threshold whose spans were not read, and which count as good
	StoredCalls  objective.Number `json:"storedCalls,omitempty"` // only with weights
	BurnRate     float64          `json:"burnRate"`
	Incomplete   string           `json:"incomplete,omitempty"`
	FailedTraces string           `json:"failedTraces,omitempty"` // the address of a search
	SlowTraces   string           `json:"slowTraces,omitempty"`   // the address of a search
}

// objectives returns those that the user may see. Operations and environments come from attributes, which may be
// redacted.
func (v *view) objectives() []*rulefile.Objective {
	return slices.DeleteFunc(slices.Clone(v.rules.Objectives), func(o *rulefile.Objective) bool { return v.limited && o.Operation+o.Environment != "" })
}

func (v *view) listObjectives(req *http.Request) (any, error) {
	all := []objectiveJSON{}
	for _, o := range v.objectives() {
		if among(req.Form["name"], o.Name) && among(req.Form["service"], o.Service) {
			all = append(all, v.objective(o))
		}
	}
	return map[string]any{"objectives": all}, nil
}

func (v *view) objective(o *rulefile.Objective) objectiveJSON {
	var alerts []alert
	for _, b := range burnRules(o) {
		alerts = slices.Concat(alerts, v.state.rule(b.key()).Alerts)
	}
	out := objectiveJSON{Name: o.Name, Service: o.Service, Operation: o.SpanName, NormalizedOperation: o.Operation, Kinds: o.Kinds.Names(), Target: o.Target, FasterThanSeconds: o.FasterThan.Seconds(),
		Environment: o.Environment, Requests: o.Requests, IgnoreErrors: o.IgnoreErrors, Window: model.Duration(o.Window).String(), Labels: o.Labels, Alerts: alertsJSON(alerts)}
	out.Warnings = append(v.state.silenceOf(o), v.state.blindness(failuresOfObjective(o), blindObjective)...)
	if problem := v.formerNamesOf(o); problem != "" {
		out.Warnings = append(out.Warnings, problem)
	}
	l := v.state.Ledgers[o.Key()]
	if l == nil {
		return out
	}
	total := v.window(o, l, o.Window)
	out.Until, out.Total, out.BudgetLeft = l.To.Time().UTC(), &total, new(1-total.BurnRate)
	out.Weighted = l.Weighted != nil
	for _, w := range o.Windows() {
		out.Windows = append(out.Windows, v.window(o, l, w))
	}
	return out
}

func (v *view) window(o *rulefile.Objective, l *objective.Ledger, length time.Duration) windowJSON {
	c := l.Count(l.To, length)
	w := windowJSON{Window: model.Duration(length).String(), From: c.From.UTC(), Calls: c.Calls, Failed: c.Errors, Slow: c.Slow, Undecided: c.Undecided,
		BurnRate: o.BurnRate(c), Incomplete: v.reason(countGap(l, length))}
	if l.Weighted != nil {
		w.StoredCalls = c.Stored
	}
	w.FailedTraces, w.SlowTraces = badCalls(o, l, c, l.To, v.ui)
	return w
}
