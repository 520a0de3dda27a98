package zipkinapi

import (
	"net/http"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/tempopb"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// remoteServices lists the services that a service calls, by the names in its spans.
func (a *api) remoteServices(w http.ResponseWriter, r *http.Request) error {
	service := r.URL.Query().Get("serviceName")
	if service == "" {
		return frontend.BadParam("serviceName", "is required")
	}
	q, err := traceql.Parse("{ " + traffic.OfService(service) + " }")
	if err != nil {
		return frontend.BadParam("serviceName", "%s", err)
	}
	return a.listValues(w, r, q.Pipeline.Stages[0].(*traceql.Filter), &traceql.Field{Scope: traceql.ScopeSpan, Name: "service.peer.name"}, &traceql.Field{Scope: traceql.ScopeSpan, Name: "peer.service"})
}

// values lists the values of a tag.
func (a *api) values(w http.ResponseWriter, r *http.Request) error {
	key := r.URL.Query().Get("key")
	if key == "" {
		return frontend.BadParam("key", "is required")
	}
	return a.listValues(w, r, nil, &traceql.Field{Name: key})
}

func (a *api) listValues(w http.ResponseWriter, r *http.Request, filter *traceql.Filter, of ...*traceql.Field) error {
	var c storage.Completeness
	var list []string
	for i, f := range of {
		req := &traceql.TagValuesRequest{Field: f, Filter: filter, Limit: maxNames}
		req.Start, req.End = a.recent()
		got, err := a.ql.TagValues(r.Context(), frontend.TenantOf(r), req)
		if err != nil {
			return err
		}
		for i := range got.Values {
			list = append(list, tempopb.Text(&got.Values[i]))
		}
		if i == 0 {
			c = got.Completeness.Completeness
		} else {
			c = storage.MergeCompleteness(&c, &got.Completeness.Completeness)
		}
	}
	slices.Sort(list)
	return writeNames(w, &c, slices.Compact(list))
}

// keys lists the tag names.
func (a *api) keys(w http.ResponseWriter, r *http.Request) error {
	req := &traceql.TagNamesRequest{Limit: maxNames}
	req.Start, req.End = a.recent()
	got, err := a.ql.TagNames(r.Context(), frontend.TenantOf(r), req)
	if err != nil {
		return err
	}
	var list []string
	for _, s := range got.Scopes {
		if s.Scope == traceql.ScopeSpan || s.Scope == traceql.ScopeResource {
			list = append(list, s.Names...)
		}
	}
	slices.Sort(list)
	return writeNames(w, &got.Completeness.Completeness, slices.Compact(list))
}

func (a *api) recent() (start, end uint64) {
	end = uint64(a.now().UnixNano())
	return end - min(end, uint64(recentWindow)), frontend.OpenEnd(end, a.now())
}
