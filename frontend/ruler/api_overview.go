package ruler

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
)

// maxListedAlerts bounds the alerts of one rule in a response, and the firing alerts.
const maxListedAlerts = 100

// The following types follow the conventions of Clew's own API: times are Unix milliseconds.

type overviewJSON struct {
	Rules []*entryJSON `json:"rules"`
	// Removed is the history of rules that were deleted or renamed.
	Removed []episodeJSON `json:"removed"`
	MayEdit bool          `json:"mayEdit"`
	Reason  string        `json:"reason,omitempty"` // why MayEdit is false
	// CanCountRequests is always set, for pages that were opened before an upgrade: a rule may have `requests`.
	CanCountRequests bool `json:"canCountRequests,omitempty"`
	// CanUseOutcomes is always set, for the same reason: a query may have span:outcome.
	CanUseOutcomes bool `json:"canUseOutcomes,omitempty"`
	// Notifies is false if the tenant has neither an Alertmanager nor a receiver.
	Notifies   bool     `json:"notifies"`
	Restricted bool     `json:"restricted,omitempty"`
	Warnings   []string `json:"warnings,omitempty"`
}

// entryJSON is an alerting rule or an SLO.
type entryJSON struct {
	Name        string `json:"name"`
	Environment string `json:"environment,omitempty"`
	// Either File or Stored says where it comes from. Namespace-restricted users get neither.
	File   string       `json:"file,omitempty"`
	Stored *stored.Rule `json:"stored,omitempty"`
	// State is firing, pending, failing, ok, new (not evaluated yet) or unused.
	State    string   `json:"state" enum:"firing,pending,failing,ok,new,unused"`
	Error    string   `json:"error,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Query and For describe an alerting rule.
	Query     string         `json:"query,omitempty"`
	For       string         `json:"for,omitempty"`
	Objective *objectiveJSON `json:"objective,omitempty"`
	// Alerts are pending or firing, and History has the resolved ones, newest first.
	Alerts        []episodeJSON `json:"alerts"`
	OmittedAlerts int           `json:"omittedAlerts,omitempty"`
	History       []episodeJSON `json:"history"`
	// Mutes has the IDs of the mutes that select all its alerts, or else its next one, as far as that is known.
	Mutes []string `json:"mutes,omitempty"`
	// Routing says who gets its alerts. It is absent if it has none, or if the user may not know.
	Routing *notify.Routing `json:"routing,omitempty"`

	owner string
	// One of these is set, unless the rule is unused.
	rule      *rulefile.Rule
	objective *rulefile.Objective
	// former has ruleState.Former of the rule, or of each burn rule.
	former [][]receivers.Former
}

// episodeJSON is an alert that is pending, firing or resolved.
type episodeJSON struct {
	// Rule is the name of its rule or SLO.
	Rule   string            `json:"rule"`
	State  string            `json:"state" enum:"pending,firing,resolved"`
	Labels map[string]string `json:"labels"`
	// Services are the services that it is about, and Operation their operation or span name, if known.
	// Environment is set if it is about only one.
	Services    []string `json:"services,omitempty"`
	Operation   string   `json:"operation,omitempty"`
	Environment string   `json:"environment,omitempty"`
	// ServiceNamespace is the service.namespace that its query selects, if that is only one.
	ServiceNamespace string `json:"serviceNamespace,omitempty"`
	Summary          string `json:"summary,omitempty"`
	Description      string `json:"description,omitempty"`
	Since            int64  `json:"since"`
	ResolvedAt       int64  `json:"resolvedAt,omitempty"`
	Search           string `json:"search,omitempty"` // the parameters of the search page
	// Measure is set if its rule is known to be about failed or about slow calls.
	Measure string `json:"measure,omitempty" enum:"errors,duration"`
	// Mutes has the IDs of the mutes that select an active alert.
	Mutes []string `json:"mutes,omitempty"`
	// Erased is set if a deletion has removed its labels.
	Erased bool `json:"erased,omitempty"`
	// Outcome is set if it may not have recovered: its service, operation or peer had no more calls, these could not be read,
	// its rule was edited or removed, or spans were deleted.
	Outcome string `json:"outcome,omitempty" enum:"vanished,unchecked,edited,removed,withdrawn"`
	// Measured is set for an active alert of a stored rule that has no description of its own.
	Measured *measuredJSON `json:"measured,omitempty"`
	// Delivery says who has been told of a firing alert, if the user may know.
	Delivery *notify.Delivery `json:"delivery,omitempty"`

	offeredID string
	isUnsent  bool
	former    []receivers.Former
}

// measuredJSON is the latest value of an alert, with the condition that it meets.
type measuredJSON struct {
	Value     float64 `json:"value"`
	Op        string  `json:"op"`
	Threshold float64 `json:"threshold"`
	Unit      string  `json:"unit,omitempty" enum:"ratio,seconds,rate"`
	// Estimate is set if the value is a quantile from a histogram.
	Estimate bool `json:"estimate,omitempty"`
}

// hasQuantiles reports whether a query in PromQL or TraceQL takes quantiles from histograms.
var hasQuantiles = regexp.MustCompile(`(\bhistogram_quantile|\|\s*quantile_over_time)\s*\(`).MatchString

// measuredBy returns nil unless the description of the rule's alerts only states their value. rule may be nil.
func measuredBy(rule *stored.Rule, value float64) *measuredJSON {
	if rule == nil || rule.Alert == nil || rule.Annotations["description"] != "" || math.IsInf(value, 0) || math.IsNaN(value) {
		return nil
	}
	return &measuredJSON{Value: value, Op: rule.Alert.Op, Threshold: *rule.Alert.Threshold, Unit: rule.Alert.Unit, Estimate: hasQuantiles(rule.Alert.Query)}
}

func episodeOf(rule, state string, labels map[string]string, search string) episodeJSON {
	link, _ := url.ParseQuery(search) // the ruler has encoded it
	e := episodeJSON{Rule: rule, State: state, Labels: labels, Search: search, Operation: link.Get("operation"), Environment: link.Get(environmentParam)}
	e.ServiceNamespace = serviceNamespaceOf(link)
	e.Measure = measureOf(link)
	if own := cmp.Or(link.Get("service"), labels["service"]); own != "" {
		e.Services = []string{own}
	}
	for _, end := range []string{labels["server"], labels["client"]} {
		if end != "" && !slices.Contains(e.Services, end) {
			e.Services = append(e.Services, end)
		}
	}
	return e
}

// addState adds the state that is stored under a key.
func (v *view) addState(e *entryJSON, key string) {
	rs := v.state.rule(key)
	rs.Error = v.state.problem(key)
	e.owner, e.Error = ownerOf(key), cmp.Or(e.Error, v.reason(rs.Error))
	state := "ok"
	if rs.Evaluated.IsZero() {
		state = "new"
	} else if rs.Error != "" {
		state = "failing"
	}
	e.State = worse(e.State, state)
	e.former = append(e.former, rs.Former)
	for _, a := range rs.Alerts {
		episode := a.episode(e.Name)
		episode.Measured, episode.former = measuredBy(e.Stored, a.Value), rs.Former
		e.Alerts = append(e.Alerts, episode)
		e.State = worse(e.State, a.state())
	}
	for _, a := range rs.Failing {
		if a.firing() && !v.limited {
			e.Alerts = append(e.Alerts, a.episode(e.Name))
		}
	}
}

// addFormerNames keeps a rule that has a former name from being ok.
func (v *view) addFormerNames(e *entryJSON, rule any) {
	if problem := v.formerNamesOf(rule); problem != "" {
		e.Error = cmp.Or(e.Error, v.reason(problem))
		e.State = worse(e.State, "failing")
	}
}

func (a *alert) episode(rule string) episodeJSON {
	e := episodeOf(rule, a.state(), a.Labels, searchOfLink(a.Link))
	e.Summary, e.Description, e.Since = a.Annotations["summary"], a.Annotations["description"], later(a.ActiveAt, a.FiredAt).UnixMilli()
	e.offeredID = a.offeredID()
	e.isUnsent = a.Unsent
	return e
}

var statesByUrgency = []string{"firing", "failing", "pending", "unused", "new", "ok", ""}

func compareStates(a, b string) int {
	return slices.Index(statesByUrgency, a) - slices.Index(statesByUrgency, b)
}

func worse(a, b string) string { return slices.MinFunc([]string{a, b}, compareStates) }

// compareEpisodes puts firing alerts first, then the critical ones, then the newest.
func compareEpisodes(a, b episodeJSON) int {
	rank := func(e *episodeJSON) int { return slices.Index([]string{"warning", "critical"}, e.Labels["severity"]) }
	return cmp.Or(compareStates(a.State, b.State), rank(&b)-rank(&a), cmp.Compare(b.Since, a.Since))
}

// entries returns the alerting rules and objectives that the user may see, with all their alerts.
func (v *view) entries() []*entryJSON {
	out := []*entryJSON{}
	definitions := map[any]*stored.Rule{}
	for _, s := range v.rules.stored {
		switch {
		case s.rule != nil:
			definitions[s.rule] = s.Rule
		case s.objective != nil:
			definitions[s.objective] = s.Rule
		case !v.limited:
			out = append(out, &entryJSON{Name: s.Name, Environment: s.Environment, Stored: s.Rule, State: "unused", Error: s.unused.Error()})
		}
	}
	add := func(e *entryJSON, parsed any, at rulefile.Place) {
		if out = append(out, e); v.limited {
			return
		}
		if e.Stored = definitions[parsed]; e.Stored == nil {
			e.File = exportName(at.File)
		}
	}
	for rule := range v.rules.Rules {
		if !rule.Alerting || v.limited {
			continue
		}
		e := &entryJSON{Name: rule.Name, Environment: rule.Environment, Query: rule.Expr, Warnings: v.warningsOf(rule), rule: rule}
		if rule.For > 0 {
			e.For = model.Duration(rule.For).String()
		}
		add(e, rule, rule.Place)
		v.addState(e, rule.Key)
		v.addFormerNames(e, rule)
	}
	for _, o := range v.objectives() {
		shown := v.objective(o)
		e := &entryJSON{Name: o.Name, Environment: o.Environment, Objective: &shown, Warnings: shown.Warnings, State: "ok", owner: ownerOf(burnRule{Objective: o}.key())}
		e.objective = o
		if shown.BudgetLeft == nil {
			e.State = "new"
		}
		for _, b := range burnRules(o) {
			v.addState(e, b.key())
		}
		v.addFormerNames(e, o)
		add(e, o, o.Place)
	}
	return out
}

// wasNarrower reports whether an objective had an operation or an environment when an alert with some labels fired.
// The link cannot tell, because Jaeger's UI has neither.
func wasNarrower(o *objectiveJSON, of map[string]string) bool {
	environment := of[promnames.LabelEnvironment]
	return of[promnames.LabelOperation] != "" || environment != "" && environment != o.Labels.Get(promnames.LabelEnvironment)
}

// addHistory gives each entry its alerts that were resolved since start, and returns those that belong to none.
func (v *view) addHistory(entries []*entryJSON, start time.Time) []episodeJSON {
	removed, byOwner := []episodeJSON{}, map[string]*entryJSON{}
	for _, e := range slices.Backward(entries) {
		byOwner[e.owner] = e
	}
	for _, p := range slices.Backward(v.state.History) {
		owner, name := byOwner[p.Owner], p.Labels[model.AlertNameLabel]
		hidden := v.limited && (owner == nil || wasNarrower(owner.Objective, p.Labels) || name == notEvaluated)
		if hidden || p.agesFrom().Before(start) {
			continue
		}
		e := episodeOf(cmp.Or(p.Labels["objective"], name), "resolved", p.Labels, p.Search)
		e.Since, e.ResolvedAt, e.Erased = p.FiredAt.UnixMilli(), p.ResolvedAt.UnixMilli(), p.Erased
		e.Outcome = p.Outcome
		if owner == nil {
			removed = append(removed, e)
			continue
		}
		e.Rule, owner.History = owner.Name, append(owner.History, e)
	}
	return removed
}

// Rules returns the tenant's alerting rules and objectives with their state and history. readOnly is the
// gateway's reason why the user may not change them, if it has one.
func (a *WebAPI) Rules(ctx context.Context, id tenant.ID, readOnly string) (any, error) {
	if id.Many() {
		return nil, errManyTenants
	}
	out := overviewJSON{Reason: readOnly, Notifies: a.o.Notifier.Notifies(id), CanCountRequests: true, CanUseOutcomes: true}
	if err := a.mayChange(ctx, id); err != nil {
		out.Reason = err.Error()
	}
	unread := a.refreshStored(ctx, id) // another frontend may have saved a rule just now
	v, err := a.viewOf(ctx, id)
	if err != nil {
		return nil, stored.Errorf(http.StatusServiceUnavailable, "cannot read the state of the alerts: %s", v.reason(err.Error()))
	}
	if unread != nil {
		out.Warnings = []string{"the stored rules may be out of date: " + v.reason(unread.Error())}
	}
	out.Rules, out.MayEdit, out.Restricted = v.entries(), out.Reason == "", v.limited
	a.addReceivers(ctx, id, out.Rules)
	_, start := a.historyStart(ctx, v.state)
	out.Removed = v.addHistory(out.Rules, start)
	for _, e := range out.Rules {
		slices.SortStableFunc(e.Alerts, compareEpisodes)
		e.OmittedAlerts = max(0, len(e.Alerts)-maxListedAlerts)
		e.Alerts, e.History = append([]episodeJSON{}, e.Alerts[:len(e.Alerts)-e.OmittedAlerts]...), append([]episodeJSON{}, e.History...)
	}
	slices.SortStableFunc(out.Rules, func(a, b *entryJSON) int {
		return cmp.Or(compareStates(a.State, b.State), strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)))
	})
	return out, nil
}

type firingAlertsJSON struct {
	// Alerts has at most 100, the most urgent first. Omitted counts the others.
	Alerts  []episodeJSON `json:"alerts"`
	Omitted int           `json:"omitted,omitempty"`
}

// Firing returns the alerts that fire now, the most urgent first. If service is not empty, it returns only
// those about that service. If environment is not empty, it leaves out those about another one.
// A cross-tenant query has none.
func (a *WebAPI) Firing(ctx context.Context, id tenant.ID, service, environment string) (any, error) {
	out := firingAlertsJSON{Alerts: []episodeJSON{}}
	if id.Many() {
		return out, nil
	}
	v, err := a.viewOf(ctx, id)
	if err != nil {
		return nil, stored.Errorf(http.StatusServiceUnavailable, "cannot read the state of the alerts: %s", v.reason(err.Error()))
	}
	entries := slices.DeleteFunc(v.entries(), func(e *entryJSON) bool { return len(e.Alerts) == 0 })
	a.addReceivers(ctx, id, entries)
	for _, entry := range entries {
		for _, e := range entry.Alerts {
			own := cmp.Or(entry.Environment, e.Environment) // a link to Jaeger's UI has none
			elsewhere := environment != "" && own != "" && own != environment
			if e.State == "firing" && !elsewhere && (service == "" || slices.Contains(e.Services, service)) {
				out.Alerts = append(out.Alerts, e)
			}
		}
	}
	slices.SortStableFunc(out.Alerts, compareEpisodes)
	out.Omitted = max(0, len(out.Alerts)-maxListedAlerts)
	out.Alerts = out.Alerts[:len(out.Alerts)-out.Omitted]
	return out, nil
}
