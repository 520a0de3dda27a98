package traceql

import "math"

var scopeNames = [...]string{"", "span", "resource", "event", "link", "instrumentation", "trace"}

// String returns the name of the scope. It returns "" for ScopeNone and for a scope that only a newer
// version knows.
func (s Scope) String() string {
	if int(s) >= len(scopeNames) {
		return ""
	}
	return scopeNames[s]
}

// Known reports whether this version knows the field. A field that came from another process may have been
// defined by a newer version.
func (f *Field) Known() bool {
	return int(f.Scope) < len(scopeNames) && (f.Intrinsic == NotIntrinsic || f.Intrinsic.String() != "")
}

// scopeOf leaves out ScopeTrace, which has no place after `parent.`: parent.trace.id is the parent's attribute trace.id.
func scopeOf(name string) Scope {
	for s := ScopeSpan; s < ScopeTrace; s++ {
		if scopeNames[s] == name {
			return s
		}
	}
	return ScopeNone
}

// constants are the keyword literals.
var constants = map[string]Value{
	"nil":         {},
	"true":        {Type: Bool, N: 1},
	"false":       {Type: Bool},
	"minInt":      {Type: Int, N: math.MinInt64},
	"maxInt":      {Type: Int, N: math.MaxInt64},
	"unset":       {Type: Status, N: 0},
	"ok":          {Type: Status, N: 1},
	"error":       {Type: Status, N: 2},
	"unspecified": {Type: Kind, N: 0},
	"internal":    {Type: Kind, N: 1},
	"server":      {Type: Kind, N: 2},
	"client":      {Type: Kind, N: 3},
	"producer":    {Type: Kind, N: 4},
	"consumer":    {Type: Kind, N: 5},
}

var (
	statusNames    = [...]string{"unset", "ok", "error"}
	kindNames      = [...]string{"unspecified", "internal", "server", "client", "producer", "consumer"}
	aggregateNames = [...]string{"count", "avg", "min", "max", "sum", "count_distinct"}
	metricsNames   = [...]string{
		"rate", "count_over_time", "min_over_time", "max_over_time", "avg_over_time",
		"sum_over_time", "quantile_over_time", "histogram_over_time", "compare", "count_distinct_over_time",
	}
	secondNames = [...]string{"topk", "bottomk"}
	orderNames  = [...]string{"start", "duration", "errors"}
	// stageWords lists the words that can start a stage, for suggestions in error messages.
	stageWords = append(append(append([]string{"by", "coalesce", "select", "order"},
		aggregateNames[:]...), metricsNames[:]...), secondNames[:]...)
)

func (f AggregateFunc) String() string { return aggregateNames[f] }
func (f MetricsFunc) String() string   { return metricsNames[f] }
func (k OrderKey) String() string      { return orderNames[k] }
