// Package stored defines the alerts and objectives that users create in the web app, and keeps them in the
// store.
//
//	Rule ─► text of a rule file ─► rulefile.Parse ─► what the ruler evaluates
//
// A stored rule is evaluated from the same text that an export contains, so the exported file behaves the same.
package stored

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/prometheus/common/model"

	"github.com/clewtrace/clew/internal/setting"
)

// Limits of one rule. Lengths are in characters.
const (
	MaxName   = 200
	MaxQuery  = 8192
	MaxText   = 2000 // a service, an operation, an environment, or the value of a label or an annotation
	MaxLabels = 20   // and as many annotations
	// MaxWait bounds For and Window of an alert.
	MaxWait = 24 * time.Hour
)

// Rule is a stored alert or SLO. All of its texts are plain text, never templates.
//
// Its JSON encoding is both the API's and the stored format. A Rule that was loaded or saved is immutable.
type Rule struct {
	// Clew sets ID, Revision, By and At. Revision counts the saves, from 1. At is in Unix milliseconds.
	ID       string `json:"id,omitempty"`
	Revision int    `json:"revision,omitempty"`
	By       string `json:"by,omitempty"`
	At       int64  `json:"at,omitempty"`
	// Erased is set if a deletion has replaced a value in the rule. It is not evaluated until it is saved again.
	Erased bool `json:"erased,omitempty"`
	// ReadsEnvironments is set if the query named the environment of spans when it was saved. Its text alone does not
	// show that, because a tenant may have an attribute as the label environment.
	ReadsEnvironments bool `json:"readsEnvironments,omitempty"`

	Name        string            `json:"name"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
	// Environment is the only one whose spans count, as in a rule file. Empty means all.
	Environment string `json:"environment,omitempty"`
	// Requests has an SLO, or an alert in PromQL, count requests as the pages do. Otherwise it counts spans.
	Requests bool `json:"requests,omitempty"`
	// Exactly one of Alert and Objective is set.
	Alert     *Alert     `json:"alert,omitempty"`
	Objective *Objective `json:"objective,omitempty"`
}

// Alert fires for each series of a query that stays above or below a threshold.
type Alert struct {
	// Query is PromQL or a TraceQL metrics query, without the comparison.
	Query string `json:"query"`
	// Op is > or <.
	Op        string   `json:"op" enum:">,<"`
	Threshold *float64 `json:"threshold" api:"notnull"`
	// Unit is how values are displayed: ratio, seconds, rate, or empty.
	Unit string `json:"unit,omitempty" enum:",ratio,seconds,rate"`
	// Window is the time range of a TraceQL query, a minute by default, and also its evaluation interval. PromQL has
	// none, and is evaluated every minute. Window and For are whole minutes, up to 1d.
	Window string `json:"window,omitempty"`
	For    string `json:"for,omitempty"`
}

// Objective has the settings of an SLO. They mean the same as in a rule file.
type Objective struct {
	Service             string   `json:"service"`
	SpanName            string   `json:"spanName,omitempty"`
	NormalizedOperation string   `json:"normalizedOperation,omitempty"`
	Kinds               []string `json:"kinds,omitempty"`
	Target              float64  `json:"target"` // a ratio
	FasterThan          string   `json:"fasterThan,omitempty"`
	IgnoreErrors        bool     `json:"ignoreErrors,omitempty"`
	Window              string   `json:"window,omitempty"`
	MinCalls            int      `json:"minCalls,omitempty"`
}

// Error is an error with an HTTP status. Its message tells the user what to do.
type Error struct {
	Status int
	Msg    string
}

func (e *Error) Error() string { return e.Msg }

// HTTPStatus is Status.
func (e *Error) HTTPStatus() int { return e.Status }

// Errorf returns an *Error.
func Errorf(status int, format string, args ...any) error {
	return &Error{status, fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) error { return Errorf(http.StatusBadRequest, format, args...) }

// Holds reports whether a value meets the alert's condition.
func (a *Alert) Holds(v float64) bool {
	return a.Op == ">" && v > *a.Threshold || a.Op == "<" && v < *a.Threshold
}

var labelName = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_]{0,99}$`)

// Normalize trims a new rule's texts and checks its fields. Parse checks the rest.
func (r *Rule) Normalize() error {
	r.Name, r.Erased = strings.Join(strings.Fields(r.Name), " "), false
	if n := utf8.RuneCountInString(r.Name); n == 0 || n > MaxName || strings.ContainsFunc(r.Name, unicode.IsControl) {
		return invalid("name: want 1 to %d printable characters", MaxName)
	}
	if err := cmp.Or(checkTexts("labels", r.Labels), checkTexts("annotations", r.Annotations)); err != nil {
		return err
	}
	if _, set := r.Labels[model.AlertNameLabel]; set {
		return invalid("labels: %s is always the name of the alert: leave it out", model.AlertNameLabel)
	}
	switch {
	case utf8.RuneCountInString(r.Environment) > MaxText:
		return invalid("environment: want at most %d characters", MaxText)
	case (r.Alert == nil) == (r.Objective == nil):
		return invalid("a rule needs either alert or objective")
	case r.Alert != nil:
		return r.Alert.normalize()
	}
	return r.Objective.normalize()
}

// checkTexts checks labels or annotations, and removes the empty ones.
func checkTexts(what string, texts map[string]string) error {
	maps.DeleteFunc(texts, func(_, value string) bool { return value == "" })
	if len(texts) > MaxLabels {
		return invalid("%s: a rule can have at most %d", what, MaxLabels)
	}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if !labelName.MatchString(name) {
			return invalid("%s: %.40q: a name starts with a letter and has at most 100 letters, digits and underscores", what, name)
		}
		if utf8.RuneCountInString(texts[name]) > MaxText {
			return invalid("%s: %s: want at most %d characters", what, name, MaxText)
		}
	}
	return nil
}

func (a *Alert) normalize() error {
	a.Query, a.Op = strings.TrimSpace(a.Query), strings.TrimSpace(a.Op)
	switch {
	case a.Query == "" || utf8.RuneCountInString(a.Query) > MaxQuery:
		return invalid("query: want PromQL or a TraceQL metrics query of 1 to %d characters", MaxQuery)
	case a.Op != ">" && a.Op != "<":
		return invalid("op: %.20q: want > or <", a.Op)
	case a.Threshold == nil:
		return invalid("threshold: want a number")
	case !slices.Contains([]string{"", "ratio", "seconds", "rate"}, a.Unit):
		return invalid("unit: %.20q: want ratio, seconds or rate, or leave it out", a.Unit)
	}
	return cmp.Or(wholeMinutes("for", &a.For), wholeMinutes("window", &a.Window))
}

// wholeMinutes rewrites a duration in Prometheus's syntax. Zero becomes empty.
func wholeMinutes(key string, text *string) error {
	given := strings.ToLower(strings.Join(strings.Fields(*text), ""))
	if *text = ""; given == "" {
		return nil
	}
	d, err := setting.ParseDuration(given)
	if err != nil || d < 0 || d > MaxWait || d%time.Minute != 0 {
		return invalid("%s: %.40q: want whole minutes up to %s, such as 5m or 1h", key, given, model.Duration(MaxWait))
	}
	if d > 0 {
		*text = model.Duration(d).String()
	}
	return nil
}

func (o *Objective) normalize() error {
	o.FasterThan, o.Window = strings.Join(strings.Fields(o.FasterThan), ""), strings.Join(strings.Fields(o.Window), "")
	if o.Target <= 0 || o.Target >= 1 {
		return invalid("target: %v: want the share of good calls, above 0 and below 1, such as 0.999", o.Target)
	}
	tooLong := func(text string) bool { return utf8.RuneCountInString(text) > MaxText }
	if slices.ContainsFunc([]string{o.Service, o.SpanName, o.NormalizedOperation, o.FasterThan, o.Window, strings.Join(o.Kinds, " ")}, tooLong) {
		return invalid("objective: a field can have at most %d characters", MaxText)
	}
	return nil
}
