package archived_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/archived"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/frontend/jaegerapi"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/archive"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

var start = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// traceOf returns some spans of trace n. Odd spans are in the namespace odd.
func traceOf(n int, numbers ...int) *trace.Trace {
	var list []at.Span
	for _, i := range numbers {
		namespace := []string{"even", "odd"}[i%2]
		list = append(list, at.Span{Trace: n, N: i, Service: namespace, Namespace: namespace, Name: "work", Start: start, Attributes: map[string]any{"card": "card-" + namespace, "n": i}})
	}
	return at.Must(trace.Assemble(at.OTLP(list...)))
}

type fixture struct {
	*at.Fixture
	*archived.Service
	blocks *frontendtest.Querier
	mux    *http.ServeMux
	down   bool // the store
}

func newFixture(t *testing.T, stored ...*trace.Trace) *fixture {
	f := &fixture{Fixture: at.New(t), blocks: &frontendtest.Querier{Tenant: at.Tenant, Stored: stored}, mux: http.NewServeMux()}
	store := f.Store.Client(func(_, _ string, do func() error) error {
		if f.down {
			return backend.ErrUnavailable
		}
		return do()
	})
	f.Service = archived.New(struct {
		frontend.Querier
		frontend.Counter
	}{Querier: f.blocks}, archived.Options{Store: archive.New(store, archive.Config{MaxTraces: 3, MaxBytes: 1 << 20}, f.Manifest), Ready: func() error { return nil }, Logger: slog.New(slog.DiscardHandler)})
	cfg, o := frontend.DefaultConfig(), frontend.Options{Multitenancy: true, Archive: f.Archive}
	cfg.MultiTenantQueries = true
	f.mux.Handle("/api/clew/", clewapi.New(cfg, f.Service, o, clewapi.Archive(f.Service)...))
	f.mux.Handle("/", jaegerapi.New(cfg, f.Service, o))
	return f
}

func (f *fixture) send(method, path, body string, headers ...string) (int, string) {
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set(tenant.Header, string(at.Tenant))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	f.mux.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func (f *fixture) archive(n int) {
	if _, _, err := f.Add(f.T.Context(), at.Tenant, at.ID(n), "ann", "why"); err != nil {
		f.T.Fatal(err)
	}
}

func TestLookupsCountEachSpanOnce(t *testing.T) {
	f := newFixture(t, traceOf(1, 1, 2))
	f.archive(1)
	for name, c := range map[string]struct {
		inBlocks, want *trace.Trace
	}{
		"in both":           {traceOf(1, 1, 2), traceOf(1, 1, 2)},
		"with a late span":  {traceOf(1, 1, 2, 3), traceOf(1, 1, 2, 3)},
		"only the late one": {traceOf(1, 3), traceOf(1, 1, 2, 3)},
		"expired":           {traceOf(2, 1), traceOf(1, 1, 2)},
	} {
		f.blocks.Stored = []*trace.Trace{c.inBlocks}
		for _, id := range []tenant.ID{at.Tenant, "bank|shop"} {
			f.blocks.Tenant = id
			got, on, err := f.Traces(t.Context(), id, []trace.ID{at.ID(7), at.ID(1)}, storage.TimeRange{})
			if err != nil || !on.Complete() || got[0] != nil || !bytes.Equal(got[1].Wire(), c.want.Wire()) {
				t.Errorf("%s, tenant %s: %v, %v", name, id, got, err)
			}
		}
	}
	if got, _, err := f.Trace(t.Context(), "bank", at.ID(1), storage.TimeRange{}); got != nil || err != nil {
		t.Errorf("another tenant gets %v, %v", got, err)
	}
}

func TestRestrictedUsersGetRedactedCopies(t *testing.T) {
	f, reader := newFixture(t, traceOf(1, 1, 2)), redact.Parse("odd")
	f.archive(1)
	want := at.Must(reader.Trace(t.Context(), traceOf(1, 1, 2)))
	for _, f.blocks.Stored = range [][]*trace.Trace{{want}, nil} {
		got, _, err := f.Trace(redact.NewContext(t.Context(), reader), at.Tenant, at.ID(1), storage.TimeRange{})
		if err != nil || !bytes.Equal(got.Wire(), want.Wire()) || bytes.Contains(got.Wire(), []byte("card-even")) {
			t.Errorf("with %d traces in blocks: %v", len(f.blocks.Stored), err)
		}
	}
}

// TestRedactionBeforeTheQuerierKnows must neither show the value nor double the spans.
func TestRedactionBeforeTheQuerierKnows(t *testing.T) {
	f := newFixture(t, traceOf(1, 1, 2))
	f.archive(1)
	f.Tombstone(manifest.AddTombstone{Attribute: "span.card", Traces: []trace.ID{at.ID(1)}})
	if got, _, err := f.Trace(t.Context(), at.Tenant, at.ID(1), storage.TimeRange{}); err != nil || len(got.Spans) != 2 || bytes.Contains(got.Wire(), []byte("card-")) {
		t.Errorf("%q, %v", got.Wire(), err)
	}
}

func TestUnreadableArchiveIsNamed(t *testing.T) {
	f := newFixture(t, traceOf(1, 1), traceOf(2, 1))
	f.archive(1)
	at.Must(f.List(t.Context(), at.Tenant))
	f.down = true
	if code, body := f.send("GET", "/api/traces/"+at.ID(1).String(), ""); code != 200 || !strings.Contains(body, "could not be read: the archive") {
		t.Errorf("an archived trace that is still in blocks: %d %s", code, body)
	}
	if code, body := f.send("GET", "/api/traces/"+at.ID(2).String(), ""); code != 200 || strings.Contains(body, "archive") {
		t.Errorf("a trace that is not archived: %d %s", code, body)
	}
	f.blocks.Stored = nil
	if code, body := f.send("GET", "/api/traces/"+at.ID(1).String(), "", tenant.NamespacesHeader, "odd"); code != 503 || strings.Contains(body, "breaker") {
		t.Errorf("an expired trace, for a restricted user: %d %s", code, body)
	}
}

func TestMatch(t *testing.T) {
	f := newFixture(t, traceOf(1, 1, 2), traceOf(2, 1), traceOf(3, 1, 2))
	f.archive(1)
	f.archive(2)
	f.blocks.Stored = []*trace.Trace{traceOf(2, 4), traceOf(3, 1, 2)}
	for _, c := range []struct {
		query string
		start time.Time
		want  []int
	}{
		{"{}", start, []int{1, 2}},
		{"{}", start.Add(time.Hour), nil},
		{"{ span.n = 2 }", start, []int{1}},
		{"{ span.n = 1 } > { span.n = 4 }", start, []int{2}}, // across the archive and a block
		{`{ span.card = "none" }`, start, nil},
	} {
		got := at.Must(f.Match(t.Context(), at.Tenant, c.query, uint64(c.start.UnixNano()), 0))
		if len(got) != len(c.want) || slices.ContainsFunc(c.want, func(n int) bool { return !slices.Contains(got, at.ID(n)) }) {
			t.Errorf("%s from %s: %v, want traces %v", c.query, c.start, got, c.want)
		}
	}
}

func TestMatchAppliesTheTenantsPatterns(t *testing.T) {
	f := newFixture(t, traceOf(1, 1))
	f.archive(1)
	cfg := limits.DefaultConfig()
	cfg.Metrics.OperationPatterns = []string{"^.+$ => any"}
	source := at.Must(limits.New(cfg, limits.Options{Store: f.Store}))
	store := archive.New(f.Store, archive.Config{MaxTraces: 3, MaxBytes: 1 << 20}, f.Manifest)
	s := archived.New(f.Service, archived.Options{Store: store, Limits: source})
	if got := at.Must(s.Match(t.Context(), at.Tenant, `{ span:operation = "any" }`, 0, 0)); len(got) != 1 {
		t.Errorf("a deletion by operation finds the archived traces %v", got)
	}
}

func TestAPI(t *testing.T) {
	f := newFixture(t, traceOf(1, 1), traceOf(2, 1), traceOf(3, 1), traceOf(4, 1))
	own := func(n int) string { return "/api/clew/archive/" + at.ID(n).String() }
	jaeger := func(n int) string { return "/api/archive/" + at.ID(n).String() }
	ann := []string{tenant.AccountHeader, `{"user":"ann"}`}
	restricted := []string{tenant.NamespacesHeader, "odd"}
	for _, c := range []struct {
		method, path, body string
		headers            []string
		code               int
		want               string
	}{
		{"POST", jaeger(1) + "?by=mallory", "", ann, 200, `{"data":[],"total":0,"limit":0,"offset":0,"errors":null}`},
		{"PUT", own(2), "\ufeff" + `{"by":"bob","reason":" incident\r\n42 <b> "}`, nil, 200, `"by":"bob","reason":"incident 42 \u003cb\u003e"`},
		{"PUT", strings.Replace(own(3), at.ID(3).String(), strings.ToUpper(at.ID(3).String()), 1) + "?reason=audit", "", nil, 200, `"reason":"audit"`},
		{"PUT", own(4), "", nil, 409, "archive.max_traces"},
		{"POST", jaeger(4), "", nil, 409, "archive.max_traces"},
		{"POST", jaeger(9), "", nil, 404, "trace not found"},
		{"POST", "/api/archive/xyz", "", nil, 400, "traceID"},
		{"PUT", "/api/clew/archive/xyz", "", nil, 400, "hexadecimal"},
		{"PUT", own(1), "reason=x", nil, 400, "JSON such as"},
		{"PUT", own(1), `{"reason":"` + strings.Repeat("é", archived.MaxReason+1) + `"}`, nil, 400, "the maximum is 500"},
		{"PUT", own(1), strings.Repeat(" ", 1<<20), nil, 400, "16 KiB"},
		{"POST", jaeger(1), "", restricted, 403, "namespace-restricted"},
		{"DELETE", own(1), "", restricted, 403, "namespace-restricted"},
		{"GET", "/api/clew/archive", "", restricted, 403, "namespace-restricted"},
		{"GET", own(1), "", restricted, 200, `{"traces":[],"mayChange":false,"readOnly":"namespace-restricted`},
		{"GET", "/api/clew/archive", "", []string{tenant.Header, "bank|shop"}, 400, "one tenant"},
		{"DELETE", own(1), "", []string{tenant.Header, "bank"}, 404, "not in the archive"},
		{"GET", own(1), "", []string{tenant.AccountHeader, `{"readOnly":"no role"}`}, 200, `"mayChange":false,"readOnly":"no role"`},
		{"DELETE", own(3), "", nil, 200, `"traces":[]`},
		{"GET", own(3), "", nil, 200, `"traces":[]`},
	} {
		if code, body := f.send(c.method, c.path, c.body, c.headers...); code != c.code || !strings.Contains(body, c.want) {
			t.Errorf("%s %s %v: %d %.300s, want %d %s", c.method, c.path, c.headers, code, body, c.code, c.want)
		}
	}
	var list struct{ Traces []archive.Entry }
	_, body := f.send("GET", "/api/clew/archive", "")
	var got []string
	if err := json.Unmarshal([]byte(body), &list); err != nil {
		t.Fatal(err)
	}
	for _, e := range list.Traces {
		got = append(got, fmt.Sprint(e.By, ": ", e.Reason, e.Object))
	}
	if slices.Sort(got); !slices.Equal(got, []string{"ann: ", "bob: incident 42 <b>"}) {
		t.Errorf("listed: %s", body)
	}
}
