package rulefile

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

func (r *reader) readObjective(n *yaml.Node) {
	if len(r.set.Objectives) == MaxObjectives {
		r.failf(n.Line, "a tenant has at most %d SLOs", MaxObjectives)
		return
	}
	o := &Objective{Place: Place{r.file, n.Line}, Alerts: true}
	o.Window = objective.DefaultWindow
	before := len(r.errs)
	for _, e := range r.entries(n, "an SLO") {
		r.readObjectiveKey(e, o)
	}
	if o.Kinds == 0 && o.SpanName+o.Operation == "" && !o.Requests {
		o.Kinds = objective.Incoming
	}
	o.Name = cmp.Or(o.Name, defaultName(&o.Indicator))
	same := slices.IndexFunc(r.set.Objectives, func(other *Objective) bool { return other.Name == o.Name })
	switch {
	case len(r.errs) > before:
	case o.Service == "":
		r.failf(n.Line, "the SLO has no service")
	case o.SpanName != "" && o.Operation != "":
		r.failf(n.Line, "SLO %.80q has both a span name and a normalized_operation: use one of them", o.Name)
	case o.Operation == rollups.OtherOperations:
		r.failf(n.Line, "SLO %.80q: %s is not an operation, but stands for the rare ones: leave normalized_operation out", o.Name, o.Operation)
	case o.Target == 0:
		r.failf(n.Line, "SLO %.80q has no target, such as 99.9%%", o.Name)
	case o.IgnoreErrors && o.FasterThan == 0:
		r.failf(n.Line, "SLO %.80q ignores errors and has no faster_than: every call would be good", o.Name)
	case same >= 0:
		r.failf(n.Line, "there is an SLO %.80q at %s already: give each a name of its own", o.Name, r.set.Objectives[same].Place)
	}
	r.set.Objectives = append(r.set.Objectives, o)
}

func defaultName(i *objective.Indicator) string {
	name := strings.TrimSpace(i.Service + " " + i.SpanName + i.Operation)
	if i.Environment != "" {
		name += " in " + i.Environment
	}
	return name
}

// environment reads the name of one environment, or derived.NoEnvironment.
func (r *reader) environment(e entry) string {
	name := r.text(e)
	if !rollups.IsOneEnvironment(name) {
		r.failf(e.line, "environment: %s is not one environment: give a name, or %s for the spans that have none", name, derived.NoEnvironment)
	}
	if name == derived.NoEnvironment {
		return name
	}
	return derived.EnvironmentNamed(name) // a long one is cut as it is in spans
}

func (r *reader) readObjectiveKey(e entry, o *Objective) {
	plain := func(text string) error {
		if strings.Contains(text, "{{") {
			return errors.New("SLOs do not support templates")
		}
		return nil
	}
	switch e.key {
	case "name":
		o.Name = r.text(e)
	case "service":
		o.Service = r.text(e)
	case "span_name", "operation": // the second is the older name of the key
		if o.SpanName != "" {
			r.failf(e.line, "span_name and operation both give the exact span name: use one of them, or normalized_operation for a name with placeholders")
		}
		o.SpanName = r.text(e)
	case "normalized_operation":
		o.Operation = r.text(e)
	case "environment":
		o.Environment = r.environment(e)
	case "requests":
		o.Requests = r.boolean(e)
	case "kind":
		o.Kinds = r.kinds(e)
	case "target":
		o.Target = r.share(e)
	case "faster_than":
		o.FasterThan = r.duration(e)
	case "ignore_errors":
		o.IgnoreErrors = r.boolean(e)
	case "window":
		if o.Window = cmp.Or(r.duration(e), o.Window); o.Window%time.Hour != 0 || o.Window > objective.MaxWindow {
			r.failf(e.line, "window: %s: want whole hours, from 1h to %s", model.Duration(o.Window), model.Duration(objective.MaxWindow))
		}
	case "min_calls":
		o.MinCalls = uint64(r.number(e))
	case "alerts":
		o.Alerts = r.boolean(e)
	case "labels":
		o.Labels = r.labels(e, plain)
	case "annotations":
		o.Annotations = r.labels(e, plain)
	default:
		r.unknown(e, "an SLO", "name, service, span_name, operation, normalized_operation, environment, requests, kind, target, faster_than, ignore_errors, window, min_calls, alerts, labels, annotations")
	}
}

// kinds reads a span kind or a list of span kinds.
func (r *reader) kinds(e entry) (kinds objective.Kinds) {
	items := []*yaml.Node{e.value}
	if e.value == nil || e.value.Kind == yaml.SequenceNode {
		items = r.list(e)
	}
	for _, item := range items {
		text := r.text(entry{e.key, e.line, item})
		kind := slices.Index(objective.KindNames, strings.TrimPrefix(strings.ToLower(text), "span_kind_"))
		if kind < 0 {
			r.failf(e.line, "kind: %.80q: want one of %s, or a list of them", text, strings.Join(objective.KindNames, ", "))
			continue
		}
		kinds |= 1 << kind
	}
	return kinds
}

// share parses a ratio, written as 99.9%, 99.9 or 0.999.
func (r *reader) share(e entry) float64 {
	text := r.text(e)
	number, percent := strings.CutSuffix(strings.TrimSpace(text), "%")
	number = strings.TrimSpace(number)
	v, err := strconv.ParseFloat(number, 64)
	if err == nil && (percent || v > 1) {
		v, err = strconv.ParseFloat(number+"e-2", 64) // 99.9/100 is not 0.999
	}
	if err != nil || !(v > 0 && v <= objective.MaxTarget) {
		r.failf(e.line, "target: %.80q: want a share above 0 and below 100%%, such as 99.9%% or 0.999, with at most 6 decimal places in a percentage", text)
	}
	return v
}
