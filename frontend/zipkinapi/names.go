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

// remoteServices lists the services that a service calls, by the names in its spans. That takes a scan, so it looks
// beyond recentWindow only if the service has no span there, as for a weekly job.
func (a *api) remoteServices(w http.ResponseWriter, r *http.Request) error {
	service := r.URL.Query().Get("serviceName")
	if service == "" {
		return frontend.BadParam("serviceName", "is required")
	}
	q, err := traceql.Parse("{ " + traffic.OfService(service) + " }")
	if err != nil {
		return frontend.BadParam("serviceName", "%s", err)
	}
	filter := q.Pipeline.Stages[0].(*traceql.Filter)
	peers := []*traceql.Field{{Scope: traceql.ScopeSpan, Name: "service.peer.name"}, {Scope: traceql.ScopeSpan, Name: "peer.service"}}
	start, end := a.recent()
	names, _, err := a.listValues(r, start, end, filter, &traceql.Field{Intrinsic: traceql.SpanName})
	if err != nil {
		return err
	}
	if len(names) == 0 {
		start = 0
	}
	list, c, err := a.listValues(r, start, end, filter, peers...)
	if err != nil {
		return err
	}
	return writeNames(w, &c, list)
}

// values lists the values of a tag.
func (a *api) values(w http.ResponseWriter, r *http.Request) error {
	key := r.URL.Query().Get("key")
	if key == "" {
		return frontend.BadParam("key", "is required")
	}
	start, end := a.recent()
	list, c, err := a.listValues(r, start, end, nil, &traceql.Field{Name: key})
	if err != nil {
		return err
	}
	return writeNames(w, &c, list)
}

func (a *api) listValues(r *http.Request, start, end uint64, filter *traceql.Filter, of ...*traceql.Field) (list []string, c storage.Completeness, err error) {
	for i, f := range of {
		req := &traceql.TagValuesRequest{Field: f, Filter: filter, Start: start, End: end, Limit: maxNames}
		got, err := a.ql.TagValues(r.Context(), frontend.TenantOf(r), req)
		if err != nil {
			return nil, c, err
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
	return slices.Compact(list), c, nil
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
