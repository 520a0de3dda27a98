package tempoapi

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/tempopb"
	"github.com/clewtrace/clew/querier/traceql"
)

// limitTagValues returns the part of an answer that fits into frontend.max_list_bytes.
func (a *api) limitTagValues(ctx context.Context, all *traceql.TagValuesAnswer) *traceql.TagValuesAnswer {
	values, truncated := frontend.LimitList(ctx, a.fe, all.Values, frontend.ListLimit[traceql.Value]{What: "values", Bytes: func(v *traceql.Value) int {
		return len(tempopb.Text(v)) + len(`{"type":"string","value":""},`)
	}})
	out := &traceql.TagValuesAnswer{Values: values, Completeness: all.Completeness}
	out.Truncated = cmp.Or(truncated, out.Truncated)
	return out
}

// limitTagNames is limitTagValues for names. The scopes take turns, so that a large one does not push out
// the others.
func (a *api) limitTagNames(ctx context.Context, all *traceql.TagNamesAnswer) *traceql.TagNamesAnswer {
	type name struct{ scope, at int }
	var names []name
	for scope, s := range all.Scopes {
		for at := range s.Names {
			names = append(names, name{scope, at})
		}
	}
	slices.SortStableFunc(names, func(a, b name) int { return cmp.Compare(a.at, b.at) })
	names, truncated := frontend.LimitList(ctx, a.fe, names, frontend.ListLimit[name]{What: "names", Bytes: func(n *name) int {
		return len(all.Scopes[n.scope].Names[n.at]) + len(`"",`)
	}})
	if truncated == "" {
		return all
	}
	out := &traceql.TagNamesAnswer{Scopes: make([]traceql.ScopeNames, len(all.Scopes)), Completeness: all.Completeness}
	out.Truncated = truncated
	for _, n := range names {
		out.Scopes[n.scope] = traceql.ScopeNames{Scope: all.Scopes[n.scope].Scope, Names: all.Scopes[n.scope].Names[:n.at+1]}
	}
	out.Scopes = slices.DeleteFunc(out.Scopes, func(s traceql.ScopeNames) bool { return len(s.Names) == 0 })
	return out
}
