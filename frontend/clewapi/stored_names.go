package clewapi

import (
	"net/http"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/storage/rollups"
)

// nameParams are the parameters that name a service, an operation or a dependency.
var nameParams = []string{"service", "operation", "dependency", "name"}

// withStoredNames gives a request the stored bytes of the names that it has from an earlier answer, in which U+FFFD has
// replaced invalid UTF-8. The analyses compare names exactly. A name that the time range does not have stays as it is.
func (a *api) withStoredNames(r *http.Request) *http.Request {
	v := r.URL.Query()
	var stored []string
	for _, param := range nameParams {
		if !validtext.MayBeRepaired(v.Get(param)) {
			continue
		}
		if stored == nil {
			stored = a.storedNames(r)
		}
		if at := slices.IndexFunc(stored, func(name string) bool { return validtext.Matches(v.Get(param), name) }); at >= 0 {
			v.Set(param, stored[at])
		}
	}
	if stored == nil {
		return r
	}
	r = r.Clone(r.Context())
	r.URL.RawQuery = v.Encode()
	return r
}

// storedNames returns the names in the time range of a request, the busiest first. It ignores errors, which the route
// itself will meet and report.
func (a *api) storedNames(r *http.Request) (names []string) {
	t := frontend.TenantOf(r)
	w, _, err := a.window(r.URL.Query(), t, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil
	}
	reader := a.newReader(t, w)
	for _, req := range []rollups.Request{{By: rollups.ByService | rollups.ByOperation}, {Subject: rollups.Edges, By: rollups.ByClient | rollups.ByServer}} {
		keys, _ := busiest(r.Context(), reader, t, w, req, new(answer))
		for _, k := range keys {
			names = append(names, k.Service, k.Operation, k.Client.Name, k.Server.Name)
		}
	}
	return names
}
