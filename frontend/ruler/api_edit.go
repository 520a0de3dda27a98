package ruler

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/ruler/propose"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/tenant"
)

// WebAPI serves the alert pages of the web app. Its methods take the user's namespaces from the context, and
// return values for encoding/json. Errors that the user caused have an HTTP status.
type WebAPI struct {
	*Ruler
	previews *evaluator
}

// WebAPI returns the API. Previews run their queries on q, which should enforce the tenant's query limits.
func (r *Ruler) WebAPI(q Querier) *WebAPI { return &WebAPI{r, r.newEvaluator(q)} }

// mayChange returns why a request cannot preview or change the stored rules of a tenant, or nil.
func (r *Ruler) mayChange(ctx context.Context, id tenant.ID) error {
	switch {
	case id.Many():
		return errManyTenants
	case isRestricted(ctx):
		return stored.Errorf(http.StatusForbidden, "namespace-restricted users cannot create, preview or change rules, because rules are evaluated over all namespaces")
	case !r.cfg.Stored.Enabled:
		return stored.Errorf(http.StatusForbidden, "this Clew takes rules only from files (ruler.stored.enabled is false)")
	}
	if r.o.StoreProblem == nil {
		return nil
	}
	if err := r.o.StoreProblem(); err != nil {
		return stored.Errorf(http.StatusServiceUnavailable, "%v", err)
	}
	return nil
}

var errManyTenants = stored.Errorf(http.StatusBadRequest, "rules and SLOs belong to one tenant: specify a single tenant")

// decode reads and checks a rule from the body of a request. unnamed, if not empty, replaces a missing name.
func (a *WebAPI) decode(body []byte, unnamed string) (storedRule, error) {
	rule := &stored.Rule{}
	err := strict.JSON(body, rule, strict.AnyKey)
	if err != nil {
		return storedRule{}, stored.Errorf(http.StatusBadRequest, `want JSON such as {"name": "checkout", "objective": {"service": "checkout", "target": 0.999}}: %.200v`, err)
	}
	return a.parseDraft(rule, unnamed)
}

// parseDraft checks a rule from a request. unnamed is as for decode.
func (a *WebAPI) parseDraft(rule *stored.Rule, unnamed string) (storedRule, error) {
	if strings.TrimSpace(rule.Name) == "" {
		rule.Name = unnamed
	}
	if err := rule.Normalize(); err != nil {
		return storedRule{}, err
	}
	parsed := a.parseStored(rule)
	return parsed, parsed.unused
}

// Preview returns when the rule in body would have fired in the last week.
func (a *WebAPI) Preview(ctx context.Context, id tenant.ID, body []byte) (any, error) {
	if err := a.mayChange(ctx, id); err != nil {
		return nil, err
	}
	rule, err := a.decode(body, "preview")
	if err != nil {
		return nil, err
	}
	return a.previews.preview(ctx, id, rule)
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
	// Target and MinCalls are those of an SLO, and Calls and BadCalls its totals.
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

// Save stores the rule in body and returns it. It replaces the rule with ruleID, or adds one if that is empty.
// If body has a revision, it must be that of the replaced rule.
func (a *WebAPI) Save(ctx context.Context, id tenant.ID, ruleID, user string, body []byte) (any, error) {
	if err := a.mayChange(ctx, id); err != nil {
		return nil, err
	}
	rule, err := a.decode(body, "")
	if err != nil {
		return nil, err
	}
	rule.ReadsEnvironments = rule.rule != nil && rule.rule.ReadsEnvironments(&a.o.Limits.Of(id).Metrics)
	if ruleID != "" && rule.ID != "" && rule.ID != ruleID {
		return nil, stored.Errorf(http.StatusBadRequest, "id: the body and the URL name different rules")
	}
	if rule.rule != nil {
		if err := failsWithoutSpans(ctx, rule.rule, id, &a.o); err != nil {
			return nil, stored.Errorf(http.StatusBadRequest, "query: every evaluation would fail: %v", err)
		}
	}
	action, based := "edit", rule.Revision
	if rule.ID = ruleID; ruleID == "" {
		action, rule.ID = "create", stored.NewID()
	}
	rule.By, rule.At = shorten.Prefix(user, stored.MaxName), time.Now().UnixMilli()
	attempted := false
	err = a.change(ctx, id, action, func(all []*stored.Rule) ([]*stored.Rule, error) {
		at := slices.IndexFunc(all, func(o *stored.Rule) bool { return o.ID == rule.ID })
		switch {
		case at < 0 && ruleID != "":
			return nil, errNoSuchRule
		case at < 0:
			rule.Revision = 1
		case attempted && all[at].Revision == rule.Revision && all[at].At == rule.At && all[at].By == rule.By:
			return all, nil // only the response of the store was lost
		case based != 0 && based != all[at].Revision:
			return nil, stored.Errorf(http.StatusConflict, "somebody has changed this rule since you opened it: open it again, and repeat your change")
		default:
			if err := checkNulls(body, all[at], rule.Rule); err != nil {
				return nil, err
			}
			rule.Revision = all[at].Revision + 1
			all = slices.Delete(all, at, at+1)
		}
		attempted = true
		return append(all, rule.Rule), a.checkFits(id, all, rule, at < 0)
	})
	if err != nil {
		return nil, err
	}
	a.o.Logger.Info("rule saved", "tenant", id, "id", rule.ID, "revision", rule.Revision, "by", rule.By)
	return rule.Rule, nil
}

// checkNulls refuses a body with null in place of a setting of old. next is the rule in body.
func checkNulls(body []byte, old, next *stored.Rule) error {
	settings := stored.Rule{Labels: old.Labels, Annotations: old.Annotations, Environment: old.Environment, Requests: old.Requests}
	if next.Alert != nil {
		settings.Alert = old.Alert
	} else {
		settings.Objective = old.Objective
	}
	replaced, err := json.Marshal(settings)
	if err != nil {
		return err
	}
	if err := strict.JSONFunc(body, new(stored.Rule), strict.AbsentFrom(replaced)); err != nil {
		return stored.Errorf(http.StatusBadRequest, "%v", err)
	}
	return nil
}

var errNoSuchRule = stored.Errorf(http.StatusNotFound, "there is no stored rule with this ID: it was deleted, or it comes from a file, which only the operator can change")

// checkFits returns an error unless a rule can be evaluated and exported beside the files and other stored rules.
func (a *WebAPI) checkFits(id tenant.ID, others []*stored.Rule, rule storedRule, isNew bool) error {
	if slices.ContainsFunc(others, func(o *stored.Rule) bool { return strings.EqualFold(o.Name, rule.Name) }) {
		return stored.Errorf(http.StatusConflict, "there is already a rule named %q: choose another name", rule.Name)
	}
	if isNew && len(others) >= a.cfg.Stored.MaxRules {
		return stored.Errorf(http.StatusConflict, "the tenant has %d stored rules, which is the limit (ruler.stored.max_rules): delete one, or move some to files", len(others))
	}
	var list []storedRule
	for _, o := range others {
		list = append(list, a.parseStored(o))
	}
	a.sourcesMu.Lock()
	files := a.fromFiles[id]
	a.sourcesMu.Unlock()
	merged := merge(files, append(list, rule))
	if err := merged.stored[len(list)].unused; err != nil {
		return stored.Errorf(http.StatusConflict, "%v", err)
	}
	exported, err := merged.export()
	size := 0
	for _, f := range exported {
		size += len(f.Text)
	}
	if size > rulefile.MaxBytes {
		return stored.Errorf(http.StatusConflict, "the rules of the tenant, including those in files, would exceed 4 MiB: delete some")
	}
	return err
}

// Delete removes a stored rule.
func (a *WebAPI) Delete(ctx context.Context, id tenant.ID, ruleID, user string) (any, error) {
	if err := a.mayChange(ctx, id); err != nil {
		return nil, err
	}
	found := false
	err := a.change(ctx, id, "delete", func(all []*stored.Rule) ([]*stored.Rule, error) {
		rest := slices.DeleteFunc(all, func(o *stored.Rule) bool { return o.ID == ruleID })
		if found = found || len(rest) < len(all); !found {
			return nil, errNoSuchRule
		}
		return rest, nil
	})
	if err != nil {
		return nil, err
	}
	a.o.Logger.Info("stored rule deleted", "tenant", id, "id", ruleID, "by", user)
	return struct{}{}, nil
}

// change edits the stored rules of a tenant, makes the result current, and notifies the other frontends.
func (a *WebAPI) change(ctx context.Context, id tenant.ID, action string, edit func([]*stored.Rule) ([]*stored.Rule, error)) error {
	err := a.withStored(ctx, id, func() (stored.List, error) { return stored.Change(ctx, a.o.Store, id, edit) })
	if errors.As(err, new(*stored.Error)) {
		return err
	}
	if a.o.Notify != nil {
		a.o.Notify(id) // also after an error, because the write may have been applied
	}
	if err != nil {
		a.Changed(id)
		return stored.Errorf(http.StatusServiceUnavailable, "the store did not confirm the change; check the list of rules before you try again: %v", err)
	}
	a.m.storedChanges.WithLabelValues(string(id), action).Inc()
	return nil
}

type exportJSON struct {
	Files []fileJSON `json:"files"`
}

type fileJSON struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// Export returns all rules of a tenant as files for ruler.path: its own files, and one with the stored rules.
func (a *WebAPI) Export(ctx context.Context, id tenant.ID) (any, error) {
	switch {
	case id.Many():
		return nil, errManyTenants
	case isRestricted(ctx):
		return nil, stored.Errorf(http.StatusForbidden, "namespace-restricted users cannot export rules, which may mention data that is hidden from them")
	}
	if err := a.refreshStored(ctx, id); err != nil {
		return nil, stored.Errorf(http.StatusServiceUnavailable, "cannot read the stored rules: %v", err)
	}
	files, err := a.rulesOf(id).export()
	return exportJSON{files}, err
}

// export leaves out the stored rules that are not evaluated, so that the files load together.
func (t *tenantRules) export() ([]fileJSON, error) {
	files := []fileJSON{}
	for _, f := range t.files {
		files = append(files, fileJSON{exportName(f.Name), f.UTF8()})
	}
	var used []*stored.Rule
	for _, s := range t.stored {
		if s.unused == nil {
			used = append(used, s.Rule)
		}
	}
	if len(used) == 0 {
		return files, nil
	}
	name := stored.FileName
	for n := 2; slices.ContainsFunc(files, func(f fileJSON) bool { return strings.EqualFold(f.Name, name) }); n++ {
		name = fmt.Sprintf("%s-%d.yaml", strings.TrimSuffix(stored.FileName, ".yaml"), n)
	}
	text, err := stored.File(used)
	return append(files, fileJSON{name, text}), err
}

// exportName returns a name under which a folder of rule files loads a file.
func exportName(path string) string {
	name := strings.TrimLeft(filepath.Base(path), ".")
	if !rulefile.HasExtension(name) {
		name += ".yaml"
	}
	return name
}
