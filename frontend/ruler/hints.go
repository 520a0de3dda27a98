package ruler

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// conditions maps a label to the value that a query requires. It is empty if the query has several.
type conditions map[string]string

func (c conditions) add(name, value string) {
	if old, ok := c[name]; ok && old != value {
		value = ""
	}
	c[name] = value
}

// hintsOf returns the hints of a rule. attributes lists the attributes that are labels of the tenant's span metrics.
func hintsOf(set *rulefile.Set, rule *rulefile.Rule, attributes *limits.Metrics, jaegerUI bool) *spanHints {
	c := &spanHints{set: set, metrics: attributes, environment: rule.Environment, jaegerUI: jaegerUI, equal: conditions{}, tagOf: map[string]string{}, seen: map[*rulefile.Rule]bool{}}
	fields, names := attributes.Dimensions()
	for i, name := range names {
		c.tagOf[name] = fields[i].Key
	}
	c.requests = rule.Requests
	c.gather(rule)
	return c
}

// spanHints is what a rule, and the rules that it uses, imply about the spans behind its result.
type spanHints struct {
	set         *rulefile.Set
	metrics     *limits.Metrics
	seen        map[*rulefile.Rule]bool
	equal       conditions        // by label
	tagOf       map[string]string // attribute keys by label
	failed      bool
	latency     bool
	minDuration time.Duration
	window      time.Duration

	requests    bool   // the rule counts only those
	environment string // of the rule
	// environmentLabel is the label that has the environment of spans, if the rule reads that. Otherwise a label
	// of that name is an attribute, or a rule has set it.
	environmentLabel string
	// mayDropEnvironment is set if a series can lack that label although its spans have an environment.
	mayDropEnvironment bool
	// Some selectors require that spans have no environment, and others do not.
	selectsNone, selectsMore bool

	milliseconds   bool // the histogram is in milliseconds
	edges          bool // the rule reads service graph metrics
	clientDuration bool // of edges, as the client measured it
	onlyDirect     bool // a selector has connection_type=""
	anyConnection  bool // the rule drops the label connection_type
	jaegerUI       bool // the link opens Jaeger's UI, which has no edge tags
}

const (
	connectionLabel = "connection_type"
	edgeMetrics     = "traces_service_graph_"
)

func (c *spanHints) gather(rule *rulefile.Rule) {
	if c.seen[rule] {
		return
	}
	if c.seen[rule] = true; rule.TraceQL != nil {
		c.gatherTraceQL(rule)
		return
	}
	threshold := 0.0 // of a quantile
	parser.Inspect(rule.PromQL, func(n parser.Node, _ []parser.Node) error {
		switch n := n.(type) {
		case *parser.MatrixSelector:
			c.window = max(c.window, n.Range)
		case *parser.SubqueryExpr:
			c.window = max(c.window, n.Range)
		case *parser.Call:
			makesSeries := n.Func.Name == "vector" || strings.HasPrefix(n.Func.Name, "absent")
			c.mayDropEnvironment = c.mayDropEnvironment || makesSeries
		case *parser.VectorSelector:
			c.gatherSelector(n.LabelMatchers)
			for _, m := range n.LabelMatchers {
				if m.Type != labels.MatchEqual {
					continue
				}
				c.onlyDirect = c.onlyDirect || m.Name == connectionLabel && m.Value == ""
				if c.equal.add(m.Name, m.Value); m.Name == model.MetricNameLabel {
					c.gatherMetric(m.Value)
				}
			}
		case *parser.AggregateExpr:
			keepsLabels := n.Op == parser.TOPK || n.Op == parser.BOTTOMK
			c.anyConnection = c.anyConnection || !keepsLabels && slices.Contains(n.Grouping, connectionLabel) == n.Without
			c.mayDropEnvironment = c.mayDropEnvironment || !keepsLabels && slices.ContainsFunc(n.Grouping, isEnvironmentLabel) == n.Without
		case *parser.BinaryExpr:
			if m := n.VectorMatching; m != nil && m.Card == parser.CardOneToOne && slices.Contains(m.MatchingLabels, connectionLabel) != m.On {
				c.anyConnection = true
			}
			if m := n.VectorMatching; m != nil && m.Card == parser.CardOneToOne && slices.ContainsFunc(m.MatchingLabels, isEnvironmentLabel) != m.On {
				c.mayDropEnvironment = true
			}
			call, ok := n.LHS.(*parser.Call)
			if limit, number := n.RHS.(*parser.NumberLiteral); ok && number && call.Func.Name == "histogram_quantile" && (n.Op == parser.GTR || n.Op == parser.GTE) {
				threshold = limit.Val
			}
		}
		return nil
	})
	subject := rollups.Operations
	if c.edges {
		subject = rollups.Edges
	}
	if slices.ContainsFunc(promeval.LabelsOf(rule.PromQL, c.metrics)[subject], func(l promnames.Label) bool { return l.Field == rollups.ByEnvironment }) {
		c.environmentLabel = promnames.LabelEnvironment
	}
	for _, used := range c.set.Uses(rule) {
		c.gather(used)
	}
	if c.milliseconds {
		threshold /= 1000
	}
	c.above(threshold)
}

// isEnvironmentLabel also accepts the label that a rule in TraceQL gives its series.
func isEnvironmentLabel(name string) bool {
	return name == promnames.LabelEnvironment || name == labelName(traceql.SpanEnvironment.String())
}

func (c *spanHints) gatherSelector(matchers []*labels.Matcher) {
	requiresNone := func(m *labels.Matcher) bool {
		return isEnvironmentLabel(m.Name) && m.Type == labels.MatchEqual && m.Value == ""
	}
	if slices.ContainsFunc(matchers, requiresNone) {
		c.selectsNone = true
	} else {
		c.selectsMore = true
	}
	// The objectives and alerts of all environments have no label either.
	for _, name := range []string{rulefile.MetricAlerts, rulefile.MetricBudgetLeft, rulefile.MetricBurnRate} {
		c.mayDropEnvironment = c.mayDropEnvironment || rulefile.Named(matchers, name)
	}
}

// environmentOf returns the environment of the spans behind a series, or "" if they may have several.
func (c *spanHints) environmentOf(series labels.Labels) string {
	if c.environment != "" || c.environmentLabel == "" {
		return c.environment
	}
	name := cmp.Or(series.Get(c.environmentLabel), c.equal[c.environmentLabel])
	if name == "" && (!c.mayDropEnvironment || c.selectsNone && !c.selectsMore) {
		return derived.NoEnvironment
	}
	return name
}

func (c *spanHints) gatherMetric(name string) {
	spanDuration := strings.HasPrefix(name, promnames.MetricLatency) || strings.HasPrefix(name, "traces_span_metrics_duration_")
	c.latency = c.latency || spanDuration && !strings.HasSuffix(name, "_count") || strings.HasSuffix(name, "_seconds_bucket")
	c.milliseconds = c.milliseconds || strings.Contains(name, "_milliseconds_")
	c.failed = c.failed || name == promnames.MetricFailed
	c.edges = c.edges || strings.HasPrefix(name, edgeMetrics)
	c.clientDuration = c.clientDuration || strings.HasPrefix(name, promnames.MetricClientSeconds)
}

// above records that a quantile exceeds a threshold. Quantiles are interpolated in power-of-two buckets,
// so the spans behind it may be as short as the lower bound of the threshold's bucket.
func (c *spanHints) above(seconds float64) {
	if seconds > 0.002 && seconds < 1e6 {
		c.minDuration = time.Duration(1 << (rollups.BucketOf(int64(seconds*1e9)).Exponent() - 1)).Truncate(time.Millisecond)
	}
}

// gatherTraceQL looks only at the first pipeline. In a ratio it is the numerator, which counts the relevant spans.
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
	isEnvironment := func(f *traceql.Field) bool { return *f == traceql.Field{Intrinsic: traceql.SpanEnvironment} }
	c.mayDropEnvironment = c.mayDropEnvironment || !slices.ContainsFunc(p.By, isEnvironment)
	only, restricted := p.Pipeline.Environment()
	if restricted && only == "" {
		c.selectsNone = true
	} else {
		c.selectsMore = true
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
	case !isField || !isValue || f.Parent || f.Scope == traceql.ScopeTrace:
	case f.Intrinsic == traceql.SpanDuration && v.Value.Type == traceql.Duration && (b.Op == traceql.OpGreater || b.Op == traceql.OpGreaterEqual):
		c.minDuration = max(0, time.Duration(v.Value.N))
	case b.Op == traceql.OpEqual:
		c.equal.add(c.labelOf(f), labelValue(v.Value))
	}
}

// labelOf returns the label for a field, and records its key if it is an attribute.
func (c *spanHints) labelOf(f *traceql.Field) string {
	name := labelName(f.String())
	if !f.Parent && f.Intrinsic == traceql.SpanEnvironment {
		c.environmentLabel = name
	}
	if !f.Parent && f.Intrinsic == traceql.NotIntrinsic && f.Scope != traceql.ScopeLink && f.Scope != traceql.ScopeTrace && f.Name != "service.name" {
		c.tagOf[name] = f.Name
	}
	return name
}

// search returns the search for a series of the rule's result.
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
	s.isSpanName = s.operation != ""
	if s.operation == "" && !c.jaegerUI && c.tagOf[promnames.LabelOperation]+c.tagOf["span_operation"] == "" {
		if operation := value(promnames.LabelOperation, "span_operation"); operation != rollups.OtherOperations {
			s.operation = operation
		}
	}
	if environment := c.environmentOf(series); !c.jaegerUI && rollups.IsOneEnvironment(environment) {
		s.environment = environment
	}
	edge := spanfilter.EdgeFilter{Client: value("client"), Server: value("server"), Connection: value(connectionLabel)}
	if edge != (spanfilter.EdgeFilter{}) && (c.edges || s.service == "" && c.tagOf["client"]+c.tagOf["server"] == "") {
		c.selectEdge(&s, edge)
	}
	if namespace := value(promnames.LabelNamespace); namespace != "" && s.service != "" {
		s.tags[semconv.ServiceNamespace] = namespace
	}
	s.requests = c.requests && s.service != "" && !c.jaegerUI
	switch status := value("status_code", "status"); {
	case !c.failed && status != "STATUS_CODE_ERROR" && status != "error":
	case c.requests && !c.jaegerUI:
		s.tags[traffic.OutcomeTag] = string(derived.OutcomeFailed)
	default:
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

// selectEdge restricts a search to the calls of a service graph edge. The labels do not say which end is
// a service, so the search API resolves the edge.
func (c *spanHints) selectEdge(s *search, edge spanfilter.EdgeFilter) {
	if edge.Connection == "" && (c.onlyDirect || c.edges && !c.anyConnection) {
		edge.Connection = spanfilter.DirectTagValue
	}
	// A direct call is found by its server span, which can be short while the client waits.
	if c.clientDuration && (edge.Connection == "" || edge.Connection == spanfilter.DirectTagValue) {
		s.minDuration = 0
	}
	if c.jaegerUI {
		s.service = likelyService(edge)
		return
	}
	s.service = ""
	for tag, value := range map[string]string{spanfilter.TagClient: edge.Client, spanfilter.TagServer: edge.Server, spanfilter.TagConnection: edge.Connection} {
		if value != "" {
			s.tags[tag] = value
		}
	}
}

// likelyService returns the end of an edge that most likely has spans.
func likelyService(edge spanfilter.EdgeFilter) string {
	if edge.Client == "user" || edge.Connection == spanfilter.DirectTagValue && edge.Server != "" {
		return edge.Server
	}
	return cmp.Or(edge.Client, edge.Server)
}
