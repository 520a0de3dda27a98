package ruler

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strconv"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/internal/mask"
)

// A label that a rule asks for leaves Clew as it is. A selector that is not aggregated also brings along labels that
// nobody has asked for, such as the name of a span. Those are masked in alerts and in recorded series.

// seriesLabel tells alerts, and recorded series, apart whose masked labels may be equal.
const seriesLabel = "clew_series"

// askedLabels is a set of names.
type askedLabels map[string]bool

// asked returns the labels that a rule or one that it uses names, and the attributes that the tenant has made labels.
func (c *spanHints) asked() askedLabels {
	asked := askedLabels{model.MetricNameLabel: true}
	for name := range c.tagOf {
		asked[name] = true
	}
	for rule := range c.seen {
		rule.Labels.Range(func(l labels.Label) { asked[l.Name] = true })
		if rule.TraceQL == nil {
			asked.addQuery(rule.PromQL)
			continue
		}
		for _, p := range rulefile.Pipelines(rule.TraceQL) {
			for _, f := range p.By {
				asked[labelName(f.String())] = true
			}
		}
	}
	return asked
}

// addQuery adds the labels by which a query groups, and those whose value it states.
func (asked askedLabels) addQuery(query parser.Expr) {
	parser.Inspect(query, func(n parser.Node, _ []parser.Node) error {
		switch n := n.(type) {
		case *parser.AggregateExpr:
			for _, name := range n.Grouping {
				asked[name] = asked[name] || !n.Without
			}
		case *parser.VectorSelector:
			for _, m := range n.LabelMatchers {
				asked[m.Name] = asked[m.Name] || m.Type == labels.MatchEqual
			}
		case *parser.Call:
			if n.Func.Name != "label_replace" && n.Func.Name != "label_join" {
				break
			}
			if name, ok := n.Args[1].(*parser.StringLiteral); ok {
				asked[name.Val] = true
			}
		}
		return nil
	})
}

// withQuery returns a set that also has the labels which the query of a template asks for.
func (asked askedLabels) withQuery(text string) askedLabels {
	more := maps.Clone(asked)
	if query, err := promeval.Parser.ParseExpr(text); err == nil {
		more.addQuery(query)
	}
	return more
}

// masked returns a series with the other labels masked, and the names of those that this has changed.
func (asked askedLabels) masked(series labels.Labels) (_ labels.Labels, changed []string) {
	b := labels.NewBuilder(series)
	series.Range(func(l labels.Label) {
		if asked[l.Name] {
			return
		}
		if shown := mask.Text(l.Value); shown != l.Value {
			b.Set(l.Name, shown)
			changed = append(changed, l.Name)
		}
	})
	return b.Labels(), changed
}

// maskedSamples numbers the samples whose labels have become equal, in the order of their own labels. So their sum stays
// right. It does not modify v.
func (asked askedLabels) maskedSamples(v promql.Vector) promql.Vector {
	var sensitive []int
	out := slices.Clone(v)
	for i := range out {
		if series, changed := asked.masked(v[i].Metric); changed != nil {
			out[i].Metric = series
			sensitive = append(sensitive, i)
		}
	}
	slices.SortFunc(sensitive, func(a, b int) int { return labels.Compare(v[a].Metric, v[b].Metric) })
	numbers := map[string]int{}
	for _, i := range sensitive {
		id := out[i].Metric.String()
		numbers[id]++
		out[i].Metric = labels.NewBuilder(out[i].Metric).Set(seriesLabel, strconv.Itoa(numbers[id])).Labels()
	}
	return out
}

// namesFromSpans are the labels that Clew derives from spans.
var namesFromSpans = []string{"service", "span_name", "operation", "client", "server", "dependency"}

// markVerbatim says which texts of an offered alert need no masking.
func (a *alert) markVerbatim(out *notify.Alert) {
	unasked := a.Unasked
	if !a.Masked { // an earlier release has found it
		unasked = slices.DeleteFunc(slices.Clone(namesFromSpans), func(name string) bool { return mask.Text(a.Labels[name]) == a.Labels[name] })
	}
	if len(unasked) > 0 {
		sum := sha256.Sum256([]byte(out.ID)) // which has a random part, so that the labels cannot be guessed from it
		out.Labels[seriesLabel] = hex.EncodeToString(sum[:8])
	}
	isUnasked := func(name string) bool { return slices.Contains(unasked, name) }
	out.Verbatim = receivers.Verbatim{Labels: slices.DeleteFunc(slices.Sorted(maps.Keys(out.Labels)), isUnasked)}
	mayQuote := len(unasked) > 0 || a.Labels[model.AlertNameLabel] == notEvaluated
	if a.Masked || !mayQuote {
		out.Verbatim.Annotations = slices.Sorted(maps.Keys(a.Annotations))
		out.Verbatim.Link = true
	}
}
