package ruler

import (
	"cmp"
	"encoding/json"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/ruler/rulefile"
	"github.com/clewtrace/clew/storage/limits"
)

// search is one of the UI's search page. It knows equality and the least duration; what else a rule
// asks for is left out, so the page has the traces behind an alert, and may have more.
type search struct {
	service, operation string
	tags               map[string]string
	minDuration        time.Duration
	slowest            bool
	window             time.Duration
}

// link returns the address of the search over the window before a time.
func (s *search) link(ui string, at time.Time) string {
	v := url.Values{}
	put := func(name, value string) {
		if value != "" {
			v.Set(name, value)
		}
	}
	put("service", s.service)
	put("operation", s.operation)
	if len(s.tags) > 0 {
		text, _ := json.Marshal(s.tags) // strings
		put("tags", string(text))
	}
	if s.minDuration%time.Millisecond != 0 {
		put("minDuration", strconv.FormatInt(s.minDuration.Microseconds(), 10)+"us")
	} else if s.minDuration > 0 {
		put("minDuration", strconv.FormatInt(s.minDuration.Milliseconds(), 10)+"ms")
	}
	if s.slowest {
		put("sort", "slowest")
	}
	put("start", strconv.FormatInt(at.Add(-s.window).UnixMicro(), 10))
	put("end", strconv.FormatInt(at.UnixMicro(), 10))
	return ui + "/search?" + v.Encode()
}

// conditions are the values that a query asks fields for. One for which it asks several is empty.
type conditions map[string]string

func (c conditions) add(name, value string) {
	if old, ok := c[name]; ok && old != value {
		value = ""
	}
	c[name] = value
}

// searchOf returns a function that gives the search for a series of a rule's query. attributes are
// those that are labels of the tenant's span metrics.
func searchOf(set *rulefile.Set, rule *rulefile.Rule, attributes *limits.Metrics) func(labels.Labels) search {
	c := spanHints{set: set, equal: conditions{}, tagOf: map[string]string{}, seen: map[*rulefile.Rule]bool{}}
	fields, names := attributes.Dimensions()
	for i, name := range names {
		c.tagOf[name] = fields[i].Key
	}
	c.gather(rule)
	return c.search
}

// spanHints is what a rule and the rules that it uses say of spans.
type spanHints struct {
	set         *rulefile.Set
	seen        map[*rulefile.Rule]bool
	equal       conditions        // by label
	tagOf       map[string]string // the keys of attributes, by label
	failed      bool
	latency     bool
	minDuration time.Duration
	window      time.Duration
}

func (c *spanHints) gather(rule *rulefile.Rule) {
	if c.seen[rule] {
		return
	}
	if c.seen[rule] = true; rule.TraceQL != nil {
		c.gatherTraceQL(rule)
		return
	}
	parser.Inspect(rule.PromQL, func(n parser.Node, _ []parser.Node) error {
		switch n := n.(type) {
		case *parser.MatrixSelector:
			c.window = max(c.window, n.Range)
		case *parser.SubqueryExpr:
			c.window = max(c.window, n.Range)
		case *parser.VectorSelector:
			for _, m := range n.LabelMatchers {
				if m.Type != labels.MatchEqual {
					continue
				}
				if c.equal.add(m.Name, m.Value); m.Name == model.MetricNameLabel {
					c.failed = c.failed || m.Value == minutes.MetricFailed
					c.latency = c.latency || strings.HasPrefix(m.Value, minutes.MetricLatency) && !strings.HasSuffix(m.Value, "_count") || strings.HasSuffix(m.Value, "_seconds_bucket")
				}
			}
		case *parser.BinaryExpr: // a quantile above a number of seconds
			call, ok := n.LHS.(*parser.Call)
			if limit, number := n.RHS.(*parser.NumberLiteral); ok && number && call.Func.Name == "histogram_quantile" && (n.Op == parser.GTR || n.Op == parser.GTE) {
				c.above(limit.Val)
			}
		}
		return nil
	})
	for _, used := range c.set.Uses(rule) {
		c.gather(used)
	}
}

// above notes that a quantile is above some seconds. Quantiles come from buckets of powers of two, so
// the spans that make it so may be shorter: down to the lower bound of its bucket.
func (c *spanHints) above(seconds float64) {
	if seconds > 0.002 && seconds < 1e6 {
		c.minDuration = time.Duration(1 << (minutes.BucketOf(int64(seconds*1e9)) - 1)).Truncate(time.Millisecond)
	}
}

// gatherTraceQL looks at the first pipeline: of a ratio, that counts the spans that matter.
func (c *spanHints) gatherTraceQL(rule *rulefile.Rule) {
	c.window = max(c.window, rule.Range)
	pipelines := rulefile.Pipelines(rule.TraceQL)
	if len(pipelines) == 0 {
		return
	}
	p := pipelines[0]
	for _, f := range p.By {
		c.labelOf(f)
	}
	c.latency = c.latency || p.Attr != nil && p.Attr.Intrinsic == traceql.SpanDuration
	if f, ok := p.Pipeline.Stages[0].(*traceql.Filter); ok {
		c.gatherFilter(f.Expr)
	}
}

func (c *spanHints) gatherFilter(e traceql.FieldExpr) {
	b, ok := e.(*traceql.Binary)
	if !ok {
		return
	}
	if b.Op == traceql.OpAnd {
		c.gatherFilter(b.L)
		c.gatherFilter(b.R)
	}
	f, isField := b.L.(*traceql.Field)
	v, isValue := b.R.(*traceql.Literal)
	switch {
	case !isField || !isValue || f.Parent:
	case f.Intrinsic == traceql.SpanDuration && v.Value.Type == traceql.Duration && (b.Op == traceql.OpGreater || b.Op == traceql.OpGreaterEqual):
		c.minDuration = max(0, time.Duration(v.Value.N))
	case b.Op == traceql.OpEqual:
		c.equal.add(c.labelOf(f), labelValue(v.Value))
	}
}

// labelOf returns the label of a field, and notes if it is an attribute.
func (c *spanHints) labelOf(f *traceql.Field) string {
	name := labelName(f.String())
	if !f.Parent && f.Intrinsic == traceql.NotIntrinsic && f.Scope != traceql.ScopeLink && f.Name != "service.name" {
		c.tagOf[name] = f.Name
	}
	return name
}

func (c *spanHints) search(series labels.Labels) search {
	value := func(names ...string) string {
		for _, name := range names {
			if v := cmp.Or(series.Get(name), c.equal[name]); v != "" {
				return v
			}
		}
		return ""
	}
	s := search{service: value("service", "resource_service_name", "service_name"), operation: value("span_name", "name"), tags: map[string]string{},
		minDuration: c.minDuration, slowest: c.latency, window: max(c.window, 5*time.Minute)}
	if s.service == "" { // an edge, of whose ends only services have spans
		if s.service = value("server", "client"); value("connection_type") != "" {
			s.service = value("client")
		}
	}
	if status := value("status_code", "status"); c.failed || status == "STATUS_CODE_ERROR" || status == "error" {
		s.tags["error"] = "true"
	}
	if kind := strings.TrimPrefix(strings.ToLower(value("span_kind", "kind")), "span_kind_"); kind != "" && kind != "unspecified" {
		s.tags["span.kind"] = kind
	}
	for label, key := range c.tagOf {
		if v := value(label); v != "" {
			s.tags[key] = v
		}
	}
	return s
}
