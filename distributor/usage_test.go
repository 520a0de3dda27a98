package distributor

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// TestPurgeUsage follows the labels of /usage_metrics and of /metrics through deletions and redactions.
func TestPurgeUsage(t *testing.T) {
	d := limitedDistributor(t, limits.Ingest{UsageAttribute: "team", UsageDimensions: []string{"span.user"}}, Options{}, new(recorder))
	push := func(id tenant.ID) {
		td := ptrace.NewTraces()
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("team", "red")
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID([16]byte{1})
		s.SetSpanID([8]byte{1})
		s.Attributes().PutStr("user", "alice")
		body, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td) // it cannot fail
		if _, err := d.Push(t.Context(), id, body); err != nil {
			t.Fatal(err)
		}
	}
	push("other")
	first := deletion.Record{ID: ulid.Make()}
	erasing := func(round string) deletion.Record {
		return deletion.Record{ID: first.ID, Purge: deletion.Purge{Step: deletion.Erasing, Round: round}}
	}
	for i, c := range []struct {
		record       deletion.Record
		users, teams int // the series that are left, with that of the other tenant
	}{
		{first, 1, 1},
		{first, 2, 2}, // a repeated call must not reset the counters again
		{erasing("a"), 1, 1},
		{erasing("a"), 2, 2},
		{erasing("b"), 1, 1},
		{deletion.Record{ID: ulid.Make(), Attribute: "span.user"}, 1, 2},
		{deletion.Record{ID: ulid.Make(), Attribute: ".team"}, 2, 1},
		{deletion.Record{ID: ulid.Make(), Attribute: "resource.user"}, 2, 2},
		{deletion.Record{ID: ulid.Make(), Attribute: "span.team"}, 2, 2},
	} {
		push("acme")
		done, _, err := d.PurgeUsage(t.Context(), "acme", &c.record)
		page := httptest.NewRecorder()
		d.UsageMetrics().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/usage_metrics", nil))
		if users := strings.Count(page.Body.String(), "alice"); !done || err != nil || users != c.users || seriesOf(d.m.usedBytes) != c.teams || seriesOf(d.m.usedSpans) != c.teams {
			t.Errorf("step %d: %d series by user and %d by team, want %d and %d: %v", i, users, seriesOf(d.m.usedBytes), c.users, c.teams, err)
		}
	}
}
