// Package rulefile reads files of rules: Prometheus's format, with queries in PromQL or TraceQL, and
// objectives beside the groups. Every mistake is reported with its file and line.
package rulefile

import (
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/ruler/objective"
	"github.com/clewtrace/clew/storage/configfile"
)

// What one tenant may have.
const (
	MaxRules      = 2000
	MaxObjectives = 200
	MaxBytes      = 4 << 20 // of all its files
)

// Set is what the files of a tenant say. It never changes.
type Set struct {
	Groups     []*Group
	Objectives []*Objective
}

// Place is where something stands.
type Place struct {
	File string
	Line int
}

func (p Place) String() string { return fmt.Sprintf("%s:%d", p.File, p.Line) }

// Group is rules that are evaluated together.
type Group struct {
	Place
	Name     string
	Interval time.Duration
	// Offset is how long after a time the rules are evaluated for it.
	Offset time.Duration
	// Limit bounds the series or alerts of each rule; 0: it does not.
	Limit int
	Rules []*Rule
}

// Rule is a recording rule or an alerting one.
type Rule struct {
	Place
	Group    *Group
	Name     string // of the series, or of the alert
	Alerting bool
	// Key tells the rule from all others of its Set, and stays when its query or its file changes.
	Key string
	// Expr is the text of PromQL or TraceQL, one of which is nil.
	Expr    string
	PromQL  parser.Expr
	TraceQL *traceql.Query
	// Range is for how long a time TraceQL looks at spans.
	Range              time.Duration
	For, KeepFiringFor time.Duration
	// Labels has those of the group too. Both are templates if the rule is Alerting.
	Labels, Annotations labels.Labels
}

// Objective is one with its name and what its alerts need.
type Objective struct {
	Place
	objective.Objective
	Name                string
	Alerts              bool
	Labels, Annotations labels.Labels // no templates
}

// Defaults are for groups that say nothing else.
type Defaults struct{ Interval, Offset time.Duration }

// File is the content of one.
type File struct{ Name, Text string }

// Parse reads the files of one tenant. The error has a line for each mistake, up to a number.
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
	if err != nil {
		r.noYAML(err)
	}
	for _, n := range roots {
		r.readDocument(n, first)
	}
}

// readDocument reads one of a file whose groups begin at an index of the set's.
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
		case "namespace": // Mimir's tools write it; here the file's name says as much
		case "apiVersion":
			r.failf(e.line, "this is an object of Kubernetes: the file has to have what stands below its spec, from groups on")
			return
		default:
			r.unknown(e, "a file of rules", "groups, objectives")
		}
	}
}
