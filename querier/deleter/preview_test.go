package deleter

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestPreviewOfRedactionNamesRetentionRules(t *testing.T) {
	const day = 24 * time.Hour
	l := newLab(t)
	p := l.start(nil)
	for _, c := range []struct {
		query     string
		retention time.Duration
		attribute string
		want      string
	}{
		{`{ span.hold = true }`, retention.Forever, "span.hold", `end the protection of retention rule "r", which reads this attribute. Traces that no longer match may be removed at the age of 3d, instead of being kept forever.`},
		{`{ .hold = true }`, 90 * day, "resource.hold", "being kept for 90d"},
		{`{ event.hold != nil }`, 90 * day, ".hold", "end the protection"},
		{`{ link.hold = 1 } >> { }`, 90 * day, "link.hold", "end the protection"},
		{`{ instrumentation.hold = 1 }`, 90 * day, ".hold", "end the protection"},
		{`{ parent.span.hold = 1 }`, 90 * day, ".hold", "end the protection"},
		{`{ trace.hold = "1" }`, 90 * day, "span.hold", "end the protection"},
		{`{ } | max(span.amount) > 100`, 90 * day, ".amount", "end the protection"},
		{`{ tag("hold", "yes") }`, 90 * day, "span.hold", "end the protection"},
		{`{ span:operation = "GET /pay" }`, 90 * day, ".http.route", "end the protection"},
		{`{ has("legal") }`, 90 * day, ".any", "which may read"},
		{`{ span.hold = nil }`, time.Hour, ".hold", "begins to match is kept only for 1h"},
		{`{ span.hold = true }`, 90 * day, "resource.hold", ""},
		{`{ span.hold = true }`, 90 * day, ".other", ""},
		{`{ span.hold = true }`, 90 * day, "", ""},
	} {
		rules := retention.Rules{List: []retention.Rule{
			{Name: "r", Query: c.query, Retention: c.retention, Share: retention.All},
			{Query: "{ }", Retention: 3 * day, Share: retention.All}}}
		p.o.Retention = func(context.Context, tenant.ID) (*retention.Policy, error) {
			return &retention.Policy{Default: day, Lists: []retention.Rules{rules, rules}}, nil
		}
		m := l.delete(p, deletion.Record{Kind: deletion.All, Attribute: c.attribute, DryRun: true}).Match
		if len(m.WaitingFor) > 0 || len(m.Notes) != min(len(c.want), 1) || !strings.Contains(strings.Join(m.Notes, ""), c.want) {
			t.Errorf("%s without %q: %q %q, want %q", c.query, c.attribute, m.Notes, m.WaitingFor, c.want)
		}
	}
}

func TestPreviewSaysWhatItCannotRead(t *testing.T) {
	l := newLab(t)
	l.pushBlock(callsOf(0, 6))
	l.check(l.store.Put(t.Context(), "acme/quarantine/1", []byte("portion")))
	p := l.start(nil)
	p.o.Previews = []deletion.Preview{{Place: "the archive", Notes: func(context.Context, *deletion.Record) ([]string, error) {
		return []string{"Of alice."}, errors.New("no answer")
	}}}
	r := byQuery(`{ .user = "alice" }`)
	r.DryRun = true
	m := l.delete(p, r).Match
	const want = "Of ***.|Quarantined portions that would be deleted whole, because they cannot be searched: 1."
	if m.Traces != 2 || m.Estimated || strings.Join(m.Notes, "|") != want || strings.Join(m.WaitingFor, "|") != "the archive: no answer" {
		t.Errorf("%+v", m)
	}
}

func TestPreviewNamesRollupsOfTenant(t *testing.T) {
	l := newLab(t)
	l.pushBlock(callsOf(0, 6))
	notes := func() string {
		return strings.Join(l.delete(l.start(nil), deletion.Record{Kind: deletion.All, DryRun: true}).Match.Notes, "|")
	}
	if got := notes(); got != "" {
		t.Errorf("before thinning: %q", got)
	}
	s := l.manifest()
	e := s.Blocks[0]
	thinned := &manifest.Entry{ID: ulid.Make(), Committed: e.Committed, Normal: manifest.Part{MinStart: e.Normal.MinStart, MaxStart: e.Normal.MaxStart, MaxEnd: e.Normal.MaxEnd}}
	must(l.manifests().Commit(t.Context(), acme, manifest.Replace{Job: ulid.Make(), Inputs: []ulid.ULID{e.ID}, Outputs: []*manifest.Entry{thinned}, Why: manifest.Merged, BegunAt: s.Version}))
	if got := notes(); !strings.HasPrefix(got, "The rollups of spans that retention rules have removed would be deleted") {
		t.Errorf("after thinning: %q", got)
	}
}

func TestPreviewWarnsOfDamagedBlocks(t *testing.T) {
	l := newLab(t)
	l.pushBlock(callsOf(0, 6))
	dry := byQuery(aliceQuery)
	dry.DryRun = true
	if m := l.delete(l.start(nil), dry).Match; len(m.Notes) > 0 {
		t.Errorf("with an intact block: %q", m.Notes)
	}
	broken := new(atomic.Bool)
	broken.Store(true)
	p := l.start(failing(backend.BlockPrefix(acme, l.manifest().Blocks[0].ID), broken))
	if m := l.delete(p, dry).Match; len(m.Notes) != 1 || !strings.Contains(m.Notes[0], "unreadable traces would be deleted too") {
		t.Errorf("with an unreadable block: %q", m.Notes)
	}
}

// TestDocumentsGoWithTheBlocks deletes a tenant while an ingester is unreachable, which keeps the request matching.
func TestDocumentsGoWithTheBlocks(t *testing.T) {
	l := newLab(t)
	l.pushBlock(callsOf(0, 6))
	p, calls := l.start(nil), 0
	p.o.DeleteDocuments = func(context.Context, *deletion.Record) error {
		if calls++; calls == 1 {
			return errors.New("the store is away")
		}
		return nil
	}
	l.delete(p, deletion.Record{Kind: deletion.All, DryRun: true})
	l.delete(p, deletion.Record{Kind: deletion.All, Attribute: ".user", StartedBefore: at(10)})
	if calls > 0 {
		t.Fatal("a dry run or a redaction deletes the documents")
	}
	p.liveFails = true
	id := l.request(deletion.Record{Kind: deletion.All})
	for range 3 {
		if p.job(id).attempt(t.Context()) == nil {
			t.Fatal("the deletion does not wait for the ingester")
		}
	}
	if calls != 2 || !l.record(id).Match.DocumentsDeleted {
		t.Errorf("%d calls, want one that fails and one that succeeds", calls)
	}
}
