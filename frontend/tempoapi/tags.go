package tempoapi

import (
	"net/url"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/tempopb"
	"github.com/clewtrace/clew/querier/traceql"
)

// maxTags caps the limit parameter of requests for names and values.
const maxTags = 1 << 30

const scopeIntrinsic = "intrinsic"

var scopes = map[string]traceql.Scope{
	"": traceql.ScopeNone, "none": traceql.ScopeNone, "all": traceql.ScopeNone,
	"span": traceql.ScopeSpan, "resource": traceql.ScopeResource, "event": traceql.ScopeEvent,
	"link": traceql.ScopeLink, "instrumentation": traceql.ScopeInstrumentation,
}

// tagNamesRequest parses a request for tag names. intrinsic reports whether the result includes the
// intrinsic fields. r is nil if only those are requested.
func tagNamesRequest(v url.Values) (r *traceql.TagNamesRequest, intrinsic bool, err error) {
	name := v.Get("scope")
	if name == scopeIntrinsic {
		return nil, true, nil
	}
	scope, ok := scopes[name]
	if !ok {
		return nil, false, frontend.BadParam("scope", "%.40q: want resource, span, event, link, instrumentation, intrinsic or none", name)
	}
	r = &traceql.TagNamesRequest{Scope: scope, Filter: traceql.Matchers(v.Get("q"))}
	if r.Start, r.End, err = rangeParams(v); err != nil {
		return nil, false, err
	}
	r.MaxSpans, err = sampleParam(v)
	if err != nil {
		return nil, false, err
	}
	r.Limit, err = countParam(v, "limit", 0, maxTags)
	return r, scope == traceql.ScopeNone, err
}

// sampledSpans is the size of the sample from which a list may come.
const sampledSpans = 8_000_000

// sampleParam returns how many spans a list needs to look at, or 0 for all.
func sampleParam(v url.Values) (int64, error) {
	allowed, err := frontend.BoolParam(v, "sample")
	if !allowed {
		return 0, err
	}
	return sampledSpans, nil
}

// withScopeNames converts scopes to their names, and adds the scope of the intrinsic fields if intrinsic
// is set.
func withScopeNames(found []traceql.ScopeNames, intrinsic bool) []tempopb.ScopedNames {
	var out []tempopb.ScopedNames
	for _, s := range found {
		out = append(out, tempopb.ScopedNames{Scope: s.Scope.String(), Names: s.Names})
	}
	if intrinsic {
		out = append(out, tempopb.ScopedNames{Scope: scopeIntrinsic, Names: traceql.ListedIntrinsics()})
	}
	return out
}

func withoutIntrinsic(list []tempopb.ScopedNames) []tempopb.ScopedNames {
	return slices.DeleteFunc(list, func(s tempopb.ScopedNames) bool { return s.Scope == scopeIntrinsic })
}

// union returns the distinct names of all scopes, sorted.
func union(list []tempopb.ScopedNames) []string {
	var out []string
	for _, s := range list {
		out = append(out, s.Names...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// textValues returns the distinct values as strings, sorted.
func textValues(list []traceql.Value) []string {
	out := make([]string, len(list))
	for i := range list {
		out[i] = tempopb.Text(&list[i])
	}
	slices.Sort(out)
	return slices.Compact(out)
}
