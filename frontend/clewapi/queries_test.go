package clewapi

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/savedqueries"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestSavedQueries(t *testing.T) {
	store, err := local.Open(vfs.OS{}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	s, cfg := savedqueries.New(store), frontend.DefaultConfig()
	cfg.MultiTenantQueries = true
	h := New(cfg, nil, frontend.Options{Multitenancy: true}, SavedQueries(func() (*savedqueries.Store, error) { return s, nil }, slog.New(slog.DiscardHandler))...)
	const slow, other = `{"name": "slow <b>", "query": "{ duration > 1s }"}`, `{"name": "SLOW <b>", "query": "{ duration > 2s }"`
	id := ""
	for _, c := range []struct{ method, tenant, header, body, want string }{
		{"GET", "a", "", "", "200 [] true"},
		{"PUT", "a", tenant.AccountHeader + `: {"user":"ann"}`, "\ufeff" + `{"name": " slow \t <b>\r\n", "query": " { duration > 1s }\r\n"}`, "200 [slow <b>={ duration > 1s }=ann] true"},
		{"GET", "a", tenant.AccountHeader + `: {"readOnly":"no role"}`, "", "200 [slow <b>={ duration > 1s }=ann] false no role"},
		{"PUT", "a", "", slow, "200 [slow <b>={ duration > 1s }=] true"},
		{"PUT", "a", "", other + "}", `409 [] false the team has another query named "slow <b>"`},
		{"PUT", "a", "", other + `, "replace": true}`, "200 [SLOW <b>={ duration > 2s }=] true"},
		{"GET", "b", "", "", "200 [] true"},
		{"DELETE", "b", "", "", "200 [] true"},
		{"GET", "a|b", "", "", "200 [] false the team's queries belong to one tenant"},
		{"PUT", "a|b", "", slow, "400 "},
		{"GET", "a", tenant.NamespacesHeader + ": x", "", "200 [] false namespace-restricted users"},
		{"PUT", "a", tenant.NamespacesHeader + ": x", slow, "403 "},
		{"DELETE", "a", tenant.NamespacesHeader + ": ", "", "403 "},
		{"PUT", "a", "", `{"name": " ", "query": "{ }"}`, "400 [] false parameter name"},
		{"PUT", "a", "", `{"name": "` + strings.Repeat("ن", 101) + `", "query": "{ }"}`, "400 [] false parameter name"},
		{"PUT", "a", "", `{"name": "n", "query": "{ satus = error }"}`, "400 [] false parameter query: "},
		{"PUT", "a", "", `{"name": "n", "query": "{` + strings.Repeat(" ", 4096) + `}"}`, "400 [] false parameter query: want TraceQL of 1 to 4096"},
		{"PUT", "a", "", "name=n", "400 [] false want JSON"},
		{"PUT", "a", "", strings.Repeat(" ", 65<<10), "413 "},
		{"GET", "a", "", "", "200 [SLOW <b>={ duration > 2s }=] true"},
		{"DELETE", "a", "", "", "200 [] true"},
		{"GET", "a", "", "", "200 [] true"},
		{"PUT", "a", "", `{"name": "n", "query": ""}`, "400 [] false parameter query"},
		{"PUT", "a", "", `{"name": "n", "groupBy": "span."}`, "400 [] false parameter groupBy"},
		{"PUT", "a", "", `{"name": "n", "selection": "{ slow"}`, "400 [] false parameter selection"},
		{"PUT", "a", "", `{"name": "n", "query": "", "groupBy": " span.plan "}`, "200 [n=span.plan=] true"},
		{"PUT", "a", "", `{"name": "n", "query": "", "groupBy": "name"}`, "409 "},
		{"PUT", "a", "", `{"name": "n", "groupBy": "name", "selection": "{ status = error }", "replace": true}`, "200 [n=name{ status = error }=] true"},
		{"GET", "a", "", "", "200 [n=name{ status = error }=] true"},
	} {
		path := "/api/clew/queries"
		if c.method == "DELETE" {
			path += "/" + id
		}
		r, w := httptest.NewRequest(c.method, path, strings.NewReader(c.body)), httptest.NewRecorder()
		r.Header.Set(tenant.Header, c.tenant)
		if name, value, ok := strings.Cut(c.header, ": "); ok {
			r.Header.Set(name, value)
		}
		h.ServeHTTP(w, r)
		var a struct {
			queriesAnswer
			Error string
		}
		if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil || w.Code == 200 && a.Queries == nil {
			t.Fatalf("%s: %s: %v", c.method, w.Body, err)
		}
		var list []string
		for _, q := range a.Queries {
			id, list = q.ID, append(list, q.Name+"="+q.Query+q.GroupBy+q.Selection+"="+q.By)
		}
		if got := fmt.Sprintf("%d %v %t %s", w.Code, list, a.MaySave, a.Reason+a.Error); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s of %s, %s, %.60s: %s, want %s", c.method, c.tenant, c.header, c.body, got, c.want)
		}
	}
}
