package ruler

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// A change of the rules is no recovery, and ends no mute. The state has the definition of each alerting rule, so that
// an edit shows also if it was made while Clew was down. The state of an edited rule passes to its new form.

// maxFormer bounds the earlier forms of a rule by which mutes still select it.
const maxFormer = 16

var (
	ruleEdited  = doubt{outcome: receivers.Edited, reason: "Its rule was changed. If that still finds the problem, another alert says so."}
	ruleRemoved = doubt{outcome: receivers.Removed, reason: "Its rule was deleted or turned off, " + mayNotBeOver}
)

// definition is what the state knows of an alerting rule. It is stored, so fields must keep their names and types.
type definition struct {
	// StoredID is empty for the rule of a file.
	StoredID string `cbor:",omitempty"`
	// Labels are those that the rule gives its alerts, with its name. They may be templates.
	Labels map[string]string
	// Condition is a hash of all that decides whether its alerts are found. Measure leaves out the threshold.
	Condition, Measure uint64
	// Selected is what mutes see of it.
	Selected receivers.Former
}

// threshold matches the comparison that ends a query.
var threshold = regexp.MustCompile(`\s*[<>]=?\s*[-+]?[\d.][\w.+-]*$`)

func hashOf(parts ...any) uint64 {
	h := fnv.New64a()
	fmt.Fprintln(h, parts...)
	return h.Sum64()
}

// definitionsOf returns the rules by their keys in state.Rules. A recording rule has the value nil.
func (w *worker) definitionsOf(rules *tenantRules) map[string]*definition {
	ruleIDs, objectiveIDs := map[*rulefile.Rule]string{}, map[*rulefile.Objective]string{}
	for _, s := range rules.stored {
		ruleIDs[s.rule], objectiveIDs[s.objective] = s.ID, s.ID
	}
	all := map[string]*definition{}
	var ofObjectives uint64
	for _, o := range rules.Objectives {
		condition := hashOf(o.Key(), o.Target, o.Window, o.MinCalls)
		ofObjectives += hashOf(o.Name, condition)
		next, _ := w.nextAlerts(w.id, nil, o)
		for i, b := range burnRules(o) {
			d := &definition{Labels: b.labels().Map(), Condition: hashOf(b.fast, condition), Measure: hashOf(b.fast, o.Key()), Selected: selectedOf(&next[i])}
			d.Labels[model.AlertNameLabel] = b.name()
			if id := objectiveIDs[o]; id != "" {
				d.StoredID = id + " " + b.name()
			}
			all[b.key()] = d
		}
	}
	for rule := range rules.Rules {
		all[rule.Key] = nil
		if rule.Alerting {
			all[rule.Key] = w.definitionOf(rules, rule, ofObjectives)
			all[rule.Key].StoredID = ruleIDs[rule]
		}
	}
	return all
}

// definitionOf takes a hash of all objectives, whose series the rule may read.
func (w *worker) definitionOf(rules *tenantRules, rule *rulefile.Rule, ofObjectives uint64) *definition {
	var reads watchedRule
	reads.gather(rules.Set, rule, map[*rulefile.Rule]time.Duration{})
	if !reads.readsObjectives {
		ofObjectives = 0
	}
	next, _ := w.nextAlerts(w.id, rule, nil)
	d := &definition{Labels: rule.Labels.Map(), Condition: hashOf(reads.texts, ofObjectives), Selected: selectedOf(&next[0])}
	d.Measure = hashOf(threshold.ReplaceAllString(rule.Expr, ""), rule.Environment)
	d.Labels[model.AlertNameLabel] = rule.Name
	if rule.Environment != "" && !rule.Labels.Has(promnames.LabelEnvironment) {
		d.Labels[promnames.LabelEnvironment] = rule.Environment
	}
	return d
}

func selectedOf(a *notify.Alert) receivers.Former {
	f := receivers.Former{Labels: maps.Clone(a.Labels), ServiceNamespace: a.ServiceNamespace}
	f.Service = cmp.Or(a.Labels["service"], a.Service)
	f.Environment = cmp.Or(a.Labels[promnames.LabelEnvironment], a.Environment)
	maps.DeleteFunc(f.Labels, func(name, _ string) bool {
		return name != model.AlertNameLabel && name != "objective" && name != receivers.SeverityLabel
	})
	return f
}

// traits has what two forms of one rule may have in common, the surest first. An empty one says nothing.
type traits [8]string

// traitsOf takes a definition that may be nil.
func traitsOf(key string, d *definition) traits {
	if d == nil {
		return traits{3: key}
	}
	name := fmt.Sprintf("%q %q", d.Labels[model.AlertNameLabel], d.Labels["objective"])
	condition, measure := fmt.Sprint(d.Condition), fmt.Sprint(d.Measure)
	return traits{key + " " + condition, d.StoredID, name + condition, key, condition, name + measure, name, measure}
}

// heirsOf returns the new key of each old rule that goes on in some form.
func heirsOf(old map[string]*ruleState, next map[string]*definition) map[string]string {
	heirs, isTaken := map[string]string{}, map[string]bool{}
	oldKeys, nextKeys := slices.Sorted(maps.Keys(old)), slices.Sorted(maps.Keys(next))
	for rank := range len(traits{}) {
		free := map[string][]string{}
		for _, key := range nextKeys {
			if trait := traitsOf(key, next[key])[rank]; trait != "" {
				free[trait] = append(free[trait], key)
			}
		}
		for _, key := range oldKeys {
			if trait := traitsOf(key, old[key].Definition)[rank]; len(free[trait]) > 0 {
				heirs[key], free[trait] = free[trait][0], free[trait][1:]
				isTaken[heirs[key]] = true
			}
		}
		oldKeys = slices.DeleteFunc(oldKeys, func(key string) bool { return heirs[key] != "" })
		nextKeys = slices.DeleteFunc(nextKeys, func(key string) bool { return isTaken[key] })
	}
	return heirs
}

// followEdits gives the state a new set of rules. stateMu is held, and no evaluation is running.
func (w *worker) followEdits(next map[string]*definition) {
	heirs := heirsOf(w.state.Rules, next)
	states := map[string]*ruleState{}
	for key, d := range next {
		states[key] = &ruleState{Definition: d, labelledAt: time.Now()}
	}
	w.alertBytes = 0
	for key, old := range w.state.Rules {
		heir, goesOn := heirs[key]
		if !goesOn {
			w.end(key, slices.Concat(old.Alerts, old.Failing), ruleRemoved)
			continue
		}
		states[heir] = w.edit(key, *old, next[heir])
		w.alertBytes += bytesOf(states[heir].Alerts)
	}
	w.state.Rules = states
}

// edit returns the state of a rule for its next definition, which may be the same.
func (w *worker) edit(key string, rs ruleState, next *definition) *ruleState {
	old := rs.Definition
	rs.Definition = next
	if old == nil || next == nil {
		return &rs
	}
	if !reflect.DeepEqual(old.Selected, next.Selected) {
		rs.Former = withFormer(rs.Former, old.Selected, len(rs.Alerts) > 0)
	}
	switch {
	case !maps.Equal(old.Labels, next.Labels): // receivers know an alert by its labels
		w.end(key, slices.Concat(rs.Alerts, rs.Failing), ruleEdited)
		rs.Alerts, rs.Failing = relabelled(rs.Alerts, old.Labels, next.Labels), nil
		rs.labelledAt = time.Now()
	case old.Condition != next.Condition:
		rs.Alerts = slices.Clone(rs.Alerts)
		for i := range rs.Alerts {
			rs.Alerts[i].Edited = true
		}
	}
	return &rs
}

// withFormer adds the form that a rule has had until now. Without alerts, only the mutes of its name follow it.
func withFormer(list []receivers.Former, f receivers.Former, hasAlerts bool) []receivers.Former {
	if !hasAlerts {
		f = nameOf(f)
	}
	f.Until = time.Now().UnixMilli()
	list = slices.DeleteFunc(slices.Clone(list), func(old receivers.Former) bool { return time.Since(time.UnixMilli(old.Until)) > notify.LongestMute })
	return append(list[max(0, len(list)-maxFormer+1):], f)
}

func nameOf(f receivers.Former) receivers.Former {
	f = receivers.Former{Labels: maps.Clone(f.Labels), Until: f.Until}
	delete(f.Labels, receivers.SeverityLabel)
	return f
}

// outlived leaves only the names of those forms whose alerts have all ended, because later alerts may be of another
// service or environment. The first evaluation after an edit may have found the old alerts under other labels.
func outlived(list []receivers.Former, active []alert, interval time.Duration) []receivers.Former {
	list = slices.Clone(list)
	for i, f := range list {
		if !slices.ContainsFunc(active, func(a alert) bool { return a.ActiveAt.Add(-interval).UnixMilli() <= f.Until }) {
			list[i] = nameOf(f)
		}
	}
	return list
}

// relabelled returns pending alerts with the labels of an edited rule. Those that it finds again need not wait for its
// `for` a second time. A changed template stands for its value until the next evaluation.
func relabelled(alerts []alert, old, next map[string]string) (pending []alert) {
	for _, a := range alerts {
		a.Labels, a.FiredAt = maps.Clone(a.Labels), time.Time{}
		maps.DeleteFunc(a.Labels, func(name, _ string) bool { return old[name] != next[name] })
		for name, value := range next {
			if value != old[name] {
				a.Labels[name] = value
			}
		}
		pending = append(pending, a)
	}
	return pending
}

// expanded returns the alerts with the labels that an evaluation has found for the templates that relabelled has left.
func (rs *ruleState) expanded(found []alert) []alert {
	old := rs.Alerts
	if rs.Definition == nil {
		return old
	}
	var names []string
	for name, text := range rs.Definition.Labels {
		if strings.Contains(text, "{{") && slices.ContainsFunc(old, func(a alert) bool { return a.Labels[name] == text }) {
			names = append(names, name)
		}
	}
	if names == nil {
		return old
	}
	rest := func(a alert) string {
		return labels.NewBuilder(labels.FromMap(a.Labels)).Del(names...).Labels().String()
	}
	byRest := map[string]map[string]string{}
	for _, a := range found {
		byRest[rest(a)] = a.Labels
	}
	old = slices.Clone(old)
	for i, a := range old {
		if next := byRest[rest(a)]; next != nil && !a.firing() {
			old[i].Labels = next
		}
	}
	return old
}

// end resolves those of some alerts that fire, without a recovery. stateMu is held.
func (w *worker) end(key string, alerts []alert, why doubt) {
	var ended []alert
	for _, a := range alerts {
		if a.firing() {
			a.endWith(why)
			ended = append(ended, a)
		}
	}
	w.resolve(key, ended)
}
