// Package rulefile reads rule files. They use Prometheus's format, with queries in PromQL or TraceQL, and
// can define objectives next to the groups. Every error is reported with its file and line.
package rulefile

import (
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/querier/traceql"
)

// Limits per tenant.
const (
	MaxRules      = 2000
	MaxObjectives = 200
	MaxBytes      = 4 << 20 // of all its files
)

// Set is the parsed content of a tenant's rule files. It is immutable.
type Set struct {
	Groups     []*Group
	Objectives []*Objective
}

// Place is a position in a rule file.
type Place struct {
	File string
	Line int
}

func (p Place) String() string { return fmt.Sprintf("%s:%d", p.File, p.Line) }

// Group is a list of rules that are evaluated together.
type Group struct {
	Place
	Name     string
	Interval time.Duration
	// Offset is the delay between an evaluation timestamp and the moment when the rules run for it.
	Offset time.Duration
	// Limit is the maximum number of series or alerts per rule. 0 means no limit.
	Limit int
	Rules []*Rule
}

// Rule is a recording rule or an alerting rule.
type Rule struct {
	Place
	Group    *Group
	Name     string // of the series, or of the alert
	Alerting bool
	// Key identifies the rule within its Set. It stays the same when the rule's query or file changes.
	Key string
	// Expr is the query text. It is parsed into either PromQL or TraceQL, and the other is nil.
	Expr    string
	PromQL  parser.Expr
	TraceQL *traceql.Query
	// Environment restricts an alerting rule, and the recording rules that it reads, to the spans of one
	// environment, or of derived.NoEnvironment. Empty means all.
	Environment string
	// Requests has the PromQL of an alerting rule, and of the recording rules that it reads, count requests as package
	// traffic defines them, instead of spans.
	Requests bool
	// Range is the time range of spans that a TraceQL rule covers.
	Range              time.Duration
	For, KeepFiringFor time.Duration
	// Labels includes the group's labels. In an alerting rule, the values of both are templates.
	Labels, Annotations labels.Labels
}

// Objective is a service level objective with its name and the settings for its alerts.
type Objective struct {
	Place
	objective.Objective
	Name                string
	Alerts              bool
	Labels, Annotations labels.Labels // no templates
}

// Defaults apply to groups that do not set these values.
type Defaults struct{ Interval, Offset time.Duration }

// File is the name and content of a rule file.
type File struct{ Name, Text string }

// Parse parses one tenant's files. The error has one line per problem, up to maxErrors.
func Parse(files []File, d Defaults) (*Set, error) {
	r := &reader{defaults: d, set: &Set{}, keys: map[string]int{}}
	for _, f := range files {
		r.file = f.Name
		r.readFile(f.Text)
	}
	if len(r.errs) == 0 {
		r.checkUses()
	}
	if len(r.errs) > 0 {
		return nil, errors.Join(r.errs...)
	}
	return r.set, nil
}

func (r *reader) readFile(text string) {
	first := len(r.set.Groups)
	roots, err := configfile.Documents([]byte(text))
	for _, mistake := range configfile.Each(err) {
		r.syntaxError(mistake)
	}
	for _, n := range roots {
		r.readDocument(n, first)
	}
}

// readDocument reads one YAML document. first is the index, in the Set, of the file's first group.
func (r *reader) readDocument(n *yaml.Node, first int) {
	for _, e := range r.entries(n, "a file of rules") {
		switch e.key {
		case "groups":
			for _, item := range r.list(e) {
				r.readGroup(item, first)
			}
		case "objectives":
			for _, item := range r.list(e) {
				r.readObjective(item)
			}
		case "namespace": // written by Mimir's tools; Clew uses the file name instead
		case "apiVersion":
			r.failf(e.line, "this is a Kubernetes object: the file must contain only the contents of its spec, starting with groups")
			return
		default:
			r.unknown(e, "a file of rules", "groups, objectives")
		}
	}
}
