package ruler

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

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
