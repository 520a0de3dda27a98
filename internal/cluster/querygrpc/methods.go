package querygrpc

import (
	"slices"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
)

// variants are further names of methods, under which release 0.6.0 sends and expects some requests. A querier serves
// them like the name of their kind. The first that applies is used.
var variants = []struct {
	method  string
	kind    call.AnyKind
	applies func(request any) bool
}{
	{"CountDistinctMetrics", call.CountMetrics, func(r any) bool { return r.(*call.Count).Query.CountsDistinct() }},
	{"CountWeightedMetrics", call.CountMetrics, func(r any) bool { return r.(*call.Count).Query.Extrapolates() }},
	{"RollupsWithFacts", call.Rollups, func(r any) bool { return r.(*rollups.Request).By&rollups.ByFacts != 0 }},
	{"RollupsWithEnvironments", call.Rollups, func(request any) bool {
		r := request.(*rollups.Request)
		return r.Environment != nil || r.By&(rollups.ByEnvironment|rollups.ByStage|rollups.ByNoParent) != 0
	}},
}

// These end the name of a method if the call has a plan.Task, as release 0.6.0 sends them. A querier serves them like
// the plain name.
const (
	shardSuffix = "Shard"    // the task is a shard
	ledSuffix   = "LedShard" // it is a shard without live spans, or a scan that is too large for one querier
)

// withTraceScope follows the name of a kind if the query has a field trace.KEY. Release 0.6.0 would fail with a syntax
// error. It lacks these methods, so another querier is asked instead.
const withTraceScope = "WithTraceScope"

func hasTraceScope(c call.Call) bool {
	var fields []*traceql.Field
	if f := c.Kind.FieldsOf(c.Request); f.Query != nil {
		fields = traceql.Fields(*f.Query)
	} else if f.Filter != nil {
		fields = traceql.Fields(*f.Filter)
	}
	if r, ok := c.Request.(*traceql.TagValuesRequest); ok {
		fields = append(fields, traceql.Fields(r.Field)...)
	}
	return slices.ContainsFunc(fields, func(f *traceql.Field) bool { return f.Scope == traceql.ScopeTrace })
}

// methodOf returns the name under which a call is sent, without a suffix.
func methodOf(c call.Call) string {
	if hasTraceScope(c) {
		return c.Kind.Method() + withTraceScope
	}
	for _, v := range variants {
		if v.kind == c.Kind && v.applies(c.Request) {
			return v.method
		}
	}
	return c.Kind.Method()
}

// servedKinds returns the kind of each method, by its name without a suffix.
func servedKinds() map[string]call.AnyKind {
	kinds := call.Defined()
	for name, kind := range call.Defined() {
		kinds[name+withTraceScope] = kind
	}
	for _, v := range variants {
		kinds[v.method] = v.kind
	}
	return kinds
}
