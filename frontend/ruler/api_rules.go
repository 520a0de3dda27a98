package ruler

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/internal/engine/promeval"
)

// The following types have the fields of Prometheus's API responses.

type groupJSON struct {
	Name           string      `json:"name"`
	File           string      `json:"file"`
	Rules          []*ruleJSON `json:"rules"`
	Interval       float64     `json:"interval"`
	Limit          int         `json:"limit"`
	EvaluationTime float64     `json:"evaluationTime"`
	LastEvaluation time.Time   `json:"lastEvaluation"`
}

type ruleJSON struct {
	Type           string        `json:"type"`
	Name           string        `json:"name"`
	Query          string        `json:"query"`
	Labels         labels.Labels `json:"labels"`
	Health         string        `json:"health"`
	LastError      string        `json:"lastError,omitempty"`
	Warnings       []string      `json:"warnings,omitempty"` // Clew's addition: what promeval.Check finds, and names without calls
	EvaluationTime float64       `json:"evaluationTime"`
	LastEvaluation time.Time     `json:"lastEvaluation"`
	*alertingJSON                // nil for a recording rule
	failing        []alert
}

type alertingJSON struct {
	State         string        `json:"state"`
	Duration      float64       `json:"duration"`
	KeepFiringFor float64       `json:"keepFiringFor"`
	Annotations   labels.Labels `json:"annotations"`
	Alerts        []alertJSON   `json:"alerts"`
}

type alertJSON struct {
	Labels          map[string]string `json:"labels"`
	Annotations     map[string]string `json:"annotations"`
	State           string            `json:"state"`
	ActiveAt        time.Time         `json:"activeAt"`
	KeepFiringSince time.Time         `json:"keepFiringSince,omitzero"`
	Value           string            `json:"value"`
}

func alertsJSON(alerts []alert) []alertJSON {
	out := []alertJSON{}
	for _, a := range alerts {
		if a.Annotations == nil {
			a.Annotations = map[string]string{}
		}
		out = append(out, alertJSON{a.Labels, a.Annotations, a.state(), a.ActiveAt.UTC(), a.KeepFiringSince.UTC(), strconv.FormatFloat(a.Value, 'e', -1, 64)})
	}
	return out
}

// add adds a rule to a group, and fills in its state, which is stored under key. formerNames is the result of formerNamesOf.
func (v *view) add(g *groupJSON, key, formerNames string, rule *ruleJSON) {
	rs := v.state.rule(key)
	rs.Error = cmp.Or(v.state.problem(key), formerNames)
	rule.Type, rule.Health, rule.LastError, rule.LastEvaluation = "recording", "ok", v.reason(rs.Error), rs.Evaluated.UTC()
	if rs.Evaluated.IsZero() {
		rule.Health = "unknown"
	} else if rs.Error != "" {
		rule.Health = "err"
	}
	if !v.limited { // the duration would reveal the size of redacted attributes
		rule.EvaluationTime, rule.failing = rs.Took.Seconds(), rs.Failing
	}
	if rule.alertingJSON != nil {
		rule.Type, rule.State, rule.Alerts = "alerting", "inactive", alertsJSON(rs.Alerts)
		for _, a := range rule.Alerts {
			if rule.State != "firing" {
				rule.State = a.State
			}
		}
	}
	g.Rules, g.EvaluationTime = append(g.Rules, rule), g.EvaluationTime+rule.EvaluationTime
	if rule.LastEvaluation.After(g.LastEvaluation) {
		g.LastEvaluation = rule.LastEvaluation
	}
}

// groups returns the groups of the rule files, plus one group for the alerts of each objective.
func (v *view) groups() []*groupJSON {
	out := []*groupJSON{}
	for _, group := range v.rules.Groups {
		if v.limited {
			break
		}
		g := &groupJSON{Name: group.Name, File: group.File, Interval: group.Interval.Seconds(), Limit: group.Limit}
		for _, rule := range group.Rules {
			shown := &ruleJSON{Name: rule.Name, Query: rule.Expr, Labels: rule.Labels, Warnings: v.warningsOf(rule)}
			if rule.PromQL != nil {
				shown.Query = rule.PromQL.String()
			}
			if rule.Alerting {
				shown.alertingJSON = &alertingJSON{Duration: rule.For.Seconds(), KeepFiringFor: rule.KeepFiringFor.Seconds(), Annotations: rule.Annotations}
			}
			v.add(g, rule.Key, v.formerNamesOf(rule), shown)
		}
		out = append(out, g)
	}
	for _, o := range v.objectives() {
		g := &groupJSON{File: o.File, Interval: time.Minute.Seconds()}
		for _, b := range burnRules(o) {
			g.Name = b.group()
			v.add(g, b.key(), v.formerNamesOf(o), &ruleJSON{Name: b.name(), Query: b.query(), Labels: b.labels(), Warnings: v.state.silenceOf(o), alertingJSON: &alertingJSON{Annotations: o.Annotations}})
		}
		out = append(out, g)
	}
	return out
}

func (v *view) listAlerts(*http.Request) (any, error) {
	all := []alertJSON{}
	for _, g := range v.groups() {
		for _, rule := range g.Rules {
			if rule.alertingJSON != nil {
				all = append(all, rule.Alerts...)
			}
			all = append(all, alertsJSON(rule.failing)...)
		}
	}
	return map[string]any{"alerts": all}, nil
}

func (v *view) listRules(req *http.Request) (any, error) {
	p := req.Form
	keep, err := ruleFilter(p)
	if err != nil {
		return nil, err
	}
	groups := slices.DeleteFunc(v.groups(), func(g *groupJSON) bool {
		g.Rules = slices.DeleteFunc(g.Rules, func(rule *ruleJSON) bool { return !keep(rule) })
		return len(g.Rules) == 0 || !among(p["rule_group[]"], g.Name) || !among(p["file[]"], g.File)
	})
	var page struct {
		Groups []*groupJSON `json:"groups"`
		Next   string       `json:"groupNextToken,omitempty"`
	}
	page.Groups, page.Next, err = pageOf(groups, p.Get("group_limit"), p.Get("group_next_token"))
	return page, err
}

// among reports whether asked is empty or contains value.
func among(asked []string, value string) bool {
	return len(asked) == 0 || slices.Contains(asked, value)
}

// ruleFilter returns a function that reports whether a rule matches the request's parameters. The function
// also removes the alerts that the parameters exclude.
func ruleFilter(p url.Values) (func(*ruleJSON) bool, error) {
	kind, ok := map[string]string{"": "", "alert": "alerting", "record": "recording"}[strings.ToLower(p.Get("type"))]
	if !ok {
		return nil, badParameter("type", "%.40q: want alert or record", p.Get("type"))
	}
	exclude, err := strconv.ParseBool(strings.ToLower(p.Get("exclude_alerts")))
	if err != nil && p.Get("exclude_alerts") != "" {
		return nil, badParameter("exclude_alerts", "%.40q: want true or false", p.Get("exclude_alerts"))
	}
	selectors, err := promeval.Parser.ParseMetricSelectors(p["match[]"])
	if err != nil {
		return nil, badParameter("match[]", "%v", err)
	}
	return func(rule *ruleJSON) bool {
		if exclude && rule.alertingJSON != nil {
			rule.Alerts = nil
		}
		return (kind == "" || kind == rule.Type) && among(p["rule_name[]"], rule.Name) &&
			(len(selectors) == 0 || slices.ContainsFunc(selectors, func(s []*labels.Matcher) bool { return matches(s, rule.Labels) }))
	}, nil
}

func pageOf(groups []*groupJSON, limit, token string) (page []*groupJSON, next string, err error) {
	if limit == "" && token == "" {
		return groups, "", nil
	}
	n, err := strconv.Atoi(limit)
	if err != nil || n < 1 {
		return nil, "", badParameter("group_limit", "%.40q: want a number from 1", limit)
	}
	tokenOf := func(g *groupJSON) string {
		sum := sha256.Sum256([]byte(g.File + "\x00" + g.Name))
		return hex.EncodeToString(sum[:16])
	}
	if token != "" {
		i := slices.IndexFunc(groups, func(g *groupJSON) bool { return tokenOf(g) == token })
		if i < 0 {
			return nil, "", badParameter("group_next_token", "there is no such group, or no longer: begin with the first page")
		}
		groups = groups[i:]
	}
	if len(groups) > n {
		return groups[:n], tokenOf(groups[n]), nil
	}
	return groups, "", nil
}
