package main

import (
	"strings"
)

// board is the source form of a dashboard.
type board struct {
	file, title, about string
	tenant             bool // the dashboard has a tenant filter
	rows               []row
}

type row struct {
	title  string
	graphs []graph
}

// graph is one panel with lines over time.
type graph struct {
	title, about string
	unit         string // as Grafana names it
	stacked      bool
	// failuresOnly means that the series do not exist until the first failure.
	failuresOnly bool
	lines        []line
}

// line is a query. In its selectors, @ expands to the label matchers of the dashboard's variables, and [@]
// to a range that fits the resolution.
type line struct {
	expr, legend string
	exemplars    bool
}

const (
	perRow = 3
	width  = 24 / perRow
	height = 8
)

var prometheus = &datasource{"prometheus", "${datasource}"}

// build lays a board out for Grafana.
func (b *board) build() *dashboard {
	d := &dashboard{
		UID: "clew-" + b.file, Title: "Clew / " + b.title, Description: b.about, Tags: []string{"clew"},
		SchemaVersion: 39, GraphTooltip: 1, Refresh: "30s", Time: timeRange{"now-1h", "now"},
		Links: []link{{Type: "dashboards", Title: "Clew", Tags: []string{"clew"}, AsDropdown: true, KeepTime: true, IncludeVars: true}},
		Templating: templating{[]variable{
			{Type: "datasource", Name: "datasource", Label: "Data source", Query: "prometheus"},
			choice("namespace", "Namespace", "label_values(clew_build_info, namespace)"),
		}},
	}
	selector := `namespace=~"$namespace"`
	if b.tenant {
		d.Templating.List = append(d.Templating.List, choice("tenant", "Tenant", `label_values(clew_distributor_spans_total{namespace=~"$namespace"}, tenant)`))
		selector += `, tenant=~"$tenant"`
	}
	expand := strings.NewReplacer("[@]", "[$__rate_interval]", "@", selector)
	y := 0
	for _, r := range b.rows {
		open := false
		d.Panels = append(d.Panels, panel{ID: len(d.Panels) + 1, Type: "row", Title: r.title, GridPos: position{H: 1, W: 24, Y: y}, Collapsed: &open})
		y++
		for i, g := range r.graphs {
			p := g.build(expand)
			p.ID, p.GridPos = len(d.Panels)+1, position{H: height, W: width, X: i % perRow * width, Y: y + i/perRow*height}
			d.Panels = append(d.Panels, p)
		}
		y += (len(r.graphs) + perRow - 1) / perRow * height
	}
	return d
}

// choice returns a variable over the values of a label, with "All" selected by default. "All" also matches
// series without the label.
func choice(name, label, query string) variable {
	return variable{Type: "query", Name: name, Label: label, Datasource: prometheus, Query: query, Refresh: 2, Sort: 1,
		IncludeAll: true, AllValue: ".*", Multi: true, Current: &selected{"All", "$__all"}}
}

func (g *graph) build(expand *strings.Replacer) panel {
	zero := 0
	p := panel{Type: "timeseries", Title: g.title, Description: g.about, Datasource: prometheus,
		FieldConfig: &fieldConfig{Defaults: defaults{Unit: g.unit, Min: &zero, Custom: custom{DrawStyle: "line", FillOpacity: 10, ShowPoints: "never"}}, Overrides: []override{}},
		Options:     &options{legend{"list", "bottom", true}, tooltip{"multi", "desc"}}}
	if g.stacked {
		p.FieldConfig.Defaults.Custom.FillOpacity, p.FieldConfig.Defaults.Custom.Stacking = 40, &stacking{"normal"}
	}
	if g.failuresOnly {
		p.FieldConfig.Defaults.NoValue = "none so far"
	}
	for i, l := range g.lines {
		p.Targets = append(p.Targets, target{RefID: string(rune('A' + i)), Datasource: prometheus, Expr: expand.Replace(l.expr), LegendFormat: l.legend, Exemplar: l.exemplars})
	}
	return p
}

// quantiles returns the median and the 99th percentile of a histogram, grouped by the labels in by.
func quantiles(histogram, selector, by, legend string) []line {
	of := func(q string) string {
		return "histogram_quantile(" + q + ", sum by (" + strings.TrimSuffix("le, "+by, ", ") + ") (rate(" + histogram + "_bucket{" + selector + "}[@])))"
	}
	return []line{
		{expr: of("0.99"), legend: strings.TrimSpace("p99 " + legend), exemplars: true},
		{expr: of("0.5"), legend: strings.TrimSpace("median " + legend)},
	}
}

// rate returns the rate of a counter, summed by the labels in by.
func rate(counter, by, legend string) line {
	return line{expr: sum(by) + "(rate(" + counter + "{@}[@]))", legend: legend}
}

// gauge returns a gauge, summed by the labels in by.
func gauge(name, by, legend string) line {
	return line{expr: sum(by) + "(" + name + "{@})", legend: legend}
}

func sum(by string) string {
	if by == "" {
		return "sum "
	}
	return "sum by (" + by + ") "
}
