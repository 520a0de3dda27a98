package usage

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func savingOf(t *testing.T, r *Report, kind string) Saving {
	t.Helper()
	i := slices.IndexFunc(r.Savings, func(s Saving) bool { return s.Kind == kind })
	if i < 0 {
		t.Fatalf("no saving of the kind %s: %+v", kind, r.Savings)
	}
	return r.Savings[i]
}

// matching returns the number of traces that a query selects.
func matching(t *testing.T, query string, otlp []byte) (n int) {
	program := at.Must(engine.New(at.Must(traceql.Parse(query)).Pipeline, storage.TimeRange{}))
	for _, b := range at.Must(at.Must(columns.Assemble(otlp)).Batches(t.Context())) {
		n += len(at.Must(program.Match(derivedtest.Context(t), b, nil)))
	}
	return n
}

func (f *fixture) setRules(rules []retention.Rule) {
	if err := retention.Write(f.T.Context(), f.Store, at.Tenant, &retention.History{Current: retention.Rules{List: rules}}); err != nil {
		f.T.Fatal(err)
	}
}

func TestSuggestedAttributeIsDropped(t *testing.T) {
	for _, key := range []string{"http.request.body", `a: "b" #c`, "two\nlines", "${SECRET}", "items[0]", strings.Repeat("long key ", 20), "null"} {
		f, cfg := newFixture(t), limits.DefaultConfig()
		f.AddBlock(noon.Add(time.Hour), at.OTLP(without(shop(0, 300, noon), func(s *at.Span) bool {
			if body, ok := s.Attributes["http.request.body"]; ok {
				delete(s.Attributes, "http.request.body")
				s.Attributes[key] = body
			}
			return false
		})...))
		cfg.Ingest.DropAttributes = []string{".earlier.*"}
		f.s.o.Limits, f.s.o.Multitenancy = at.Must(limits.New(cfg, limits.Options{})), true
		s := savingOf(t, f.report(Request{}), "attribute")
		if want := "`" + key + "` of checkout is " + percent(s.Share, 1) + " of all bytes"; s.Text != want || s.Share < 0.2 || s.MonthlyCost == 0 {
			t.Errorf("%+v, want %s", s, want)
		}
		cfg.File = filepath.Join(t.TempDir(), "overrides.yaml")
		if err := os.WriteFile(cfg.File, []byte(s.Config), 0o600); err != nil {
			t.Fatal(err)
		}
		f.s.o.Limits = at.Must(limits.New(cfg, limits.Options{}))
		if r := f.s.o.Limits.Of(at.Tenant).Rules(); r.Of(limits.Span, []byte(key)) != limits.Drop || r.Of(limits.Span, []byte("earlier.x")) != limits.Drop || r.Of(limits.Span, []byte("policy")) != limits.Keep {
			t.Errorf("these lines do not drop %q alone:\n%s", key, s.Config)
		}
		if f.s.o.Limits.Of(at.Tenant).KeepsLogText() {
			t.Errorf("these lines bring back the text of log records:\n%s", s.Config)
		}
		if slices.ContainsFunc(f.report(Request{}).Savings, func(again Saving) bool { return again.Text == s.Text }) {
			t.Errorf("%q is still suggested", key)
		}
	}
}

func TestAdviceCostsNoLogText(t *testing.T) {
	f := newFixture(t)
	f.AddBlock(noon.Add(time.Hour), at.OTLP(shop(0, 300, noon)...))
	cfg := limits.DefaultConfig()
	f.s.o.Limits = at.Must(limits.New(cfg, limits.Options{}))
	f.s.o.Multitenancy = true
	advice := savingOf(t, f.report(Request{}), "attribute").Config
	cfg.File = filepath.Join(t.TempDir(), "overrides.yaml")
	if err := os.WriteFile(cfg.File, []byte(advice), 0o600); err != nil {
		t.Fatal(err)
	}
	if l := at.Must(limits.New(cfg, limits.Options{})).Of(at.Tenant); l.Rules() == nil || !l.KeepsLogText() {
		t.Errorf("the advice is\n%s", advice)
	}
}

func TestAdviceSaysWhatPagesLose(t *testing.T) {
	for key, want := range map[string]string{"db.query.text": "statements", "network.peer.address": "the Map", "http.request.body": ""} {
		f := newFixture(t)
		f.AddBlock(noon.Add(time.Hour), at.OTLP(without(shop(0, 300, noon), func(s *at.Span) bool {
			body, ok := s.Attributes["http.request.body"]
			if ok {
				delete(s.Attributes, "http.request.body")
				s.Attributes[key] = body
			}
			return false
		})...))
		s := savingOf(t, f.report(Request{}), "attribute")
		if !strings.Contains(s.Text, key) || (s.NeededFor == "") != (want == "") || !strings.Contains(s.NeededFor, want) || !strings.Contains(s.Effect, want) {
			t.Errorf("%s: got %+v, want it to name %q", key, s, want)
		}
	}
}

func TestAdviceKnowsTheTenantsSettings(t *testing.T) {
	cfg := limits.DefaultConfig()
	cfg.Metrics.EnvironmentAttribute, cfg.Metrics.WeightAttribute, cfg.Metrics.Attributes = "stage", "SampleRate", []string{"span.plan"}
	own := at.Must(limits.New(cfg, limits.Options{})).Of(at.Tenant)
	for key, want := range map[string]string{"stage": "environments", "SampleRate": "sampled", "plan": "label", "other": ""} {
		got := neededFor(key, own)
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want it to name %q", key, got, want)
		}
	}
}

func TestNegligibleAdviceIsMarked(t *testing.T) {
	for _, c := range []struct {
		stored, share float64
		want          bool
	}{{17e6, 0.07, true}, {17e6, 0.4, false}, {1e12, 0.02, false}} {
		rows := map[rowKey]*amount{{name: nameLabel("span.request.id")}: {stored: c.share * c.stored}}
		all := &sums{total: amount{stored: c.stored}, rows: map[Dimension]map[rowKey]*amount{ByAttribute: rows}}
		got := newFixture(t).s.savings(at.Tenant, all, nil, axis{}, nil, false)
		if len(got) != 1 || got[0].Negligible != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestSuggestedRuleMatchesOnlyHealthChecks(t *testing.T) {
	var spans []at.Span
	add := func(name, key, value string) {
		root := at.Span{Trace: len(spans), N: 1, Service: "web", Name: name, Start: noon, Attributes: map[string]any{key: value}}
		spans = append(spans, root, at.Span{Trace: root.Trace, N: 2, Service: "db", Name: "GET /health", Start: noon})
	}
	add("GET /health", "a", "b")
	add("grpc.health.v1.Health/Check", "a", "b")
	add("GET", "url.path", "/actuator/health/readiness")
	add("HTTP GET", "http.target", "/-/ready")
	add("GET /", "user_agent.original", "kube-probe/1.31")
	add("GET /orders/ready", "http.route", "/patients/health")
	add("POST /checkout", "user_agent.original", "curl/8")
	add("GET /healthcare", "url.path", "/pings")
	add("GET /health", "a", "b")
	spans[len(spans)-2].Failed = true
	add("GET /cart", "a", "b")
	for _, multitenancy := range []bool{false, true} {
		f := newFixture(t)
		f.s.o.Multitenancy = multitenancy
		f.AddBlock(noon, at.OTLP(spans...))
		own := at.Must(retentionfile.Parse([]byte(`rules: [{name: "slow: 'all'", query: '{ duration > 2s }', retention: 90m, share: 0.07%}, {query: '{}', retention: forever}]`))).Of(at.Tenant)
		f.setRules(own)
		s := savingOf(t, f.report(Request{}), "health-checks")
		rules := at.Must(retentionfile.Parse([]byte(s.Config))).Of(at.Tenant)
		if !strings.HasPrefix(s.Text, "Health checks are 50 % of spans") || !slices.Equal(rules[1:], own) || rules[0].Retention != time.Hour {
			t.Errorf("%s:\n%s", s.Text, s.Config)
		}
		if probes, others := matching(t, rules[0].Query, at.OTLP(spans[:10]...)), matching(t, rules[0].Query, at.OTLP(spans[10:]...)); probes != 5 || others != 0 {
			t.Errorf("%s matches %d of 5 health checks, and %d other traces", rules[0].Query, probes, others)
		}
		f.setRules(rules)
		if again := f.report(Request{}); slices.ContainsFunc(again.Savings, func(s Saving) bool { return s.Kind != "attribute" }) {
			t.Errorf("with the rule in place: %+v", again.Savings)
		}
	}
}

func TestSuggestedThinning(t *testing.T) {
	f := newFixture(t)
	old, recent := f.AddBlock(noon.Add(time.Hour), at.OTLP(shop(0, 500, noon)...)), time.Now().Add(-2*time.Hour)
	f.AddBlock(recent.Add(time.Hour), at.OTLP(shop(500, 500, recent)...))
	s := savingOf(t, f.report(Request{}), "thinning")
	if share := float64(s.StoredBytes) / float64(old.Bytes()); share < 0.85 || share > 0.9 {
		t.Errorf("saves %.2f of the old block", share)
	}
	p := retention.Policy{Default: 14 * 24 * time.Hour, Lists: []retention.Rules{{List: at.Must(retentionfile.Parse([]byte(s.Config))).Of(at.Tenant)}}}
	left := func(failed bool, days time.Duration) uint32 {
		share, _ := p.Fate(func(query string) bool {
			return matching(t, query, at.OTLP(at.Span{N: 1, Start: noon, Failed: failed})) > 0
		}).At(days * 24 * time.Hour)
		return share * 100 / retention.All
	}
	if got := []uint32{left(false, 2), left(false, 4), left(true, 13), left(true, 15)}; !slices.Equal(got, []uint32{100, 10, 100, 0}) {
		t.Errorf("percent left: %v, with\n%s", got, s.Config)
	}
}

func TestWhatRulesKeep(t *testing.T) {
	f := newFixture(t)
	f.AddBlock(noon.Add(time.Hour), at.OTLP(shop(0, 5, noon)...))
	if r := f.report(Request{}); len(r.Retention) != 1 || *r.Retention[0].Retention != 14*86400 || r.Retention[0].StoredBytes != r.Blocks.Bytes {
		t.Errorf("without rules: %+v", r.Retention)
	}
	rules := at.Must(retentionfile.Parse([]byte(`rules: [{name: errors, query: '{ status = error }', retention: forever}, {query: '{}', retention: 30d, share: 5%}]`))).Of(at.Tenant)
	f.setRules(rules)
	judged := f.AddBlock(noon.Add(time.Hour), at.OTLP(shop(5, 5, noon)...))
	kept, rollups := *judged, manifest.Entry{ID: ulid.Make(), IndexBytes: 700, Removed: 90, Normal: manifest.Part{MinStart: judged.Normal.MinStart, MaxStart: judged.Normal.MaxStart, MaxEnd: judged.Normal.MaxEnd}}
	kept.Thinning = &block.Thinning{Share: retention.All, Weight: 1, Kept: []block.Kept{{Rule: rules[0].ID(), Traces: 5, Spans: 9}}}
	f.s.o.Manifest = func(ctx context.Context, id tenant.ID) (*manifest.State, error) {
		s := *at.Must(f.Manifest(ctx, id))
		s.Blocks = append(slices.DeleteFunc(slices.Clone(s.Blocks), func(e *manifest.Entry) bool { return e.ID == kept.ID }), &kept, &rollups)
		return &s, nil
	}
	r := f.report(Request{})
	var got []string
	for _, row := range r.Retention {
		got = append(got, fmt.Sprint(row.Kind, " ", row.Name, " ", *cmp.Or(row.Retention, new(-1.0))/86400 >= 1, row.Share, row.Spans, row.StoredBytes == int64(kept.Bytes())))
	}
	if want := []string{"rule errors false 1 9 true", "rule  true 0.05 0 false", "unjudged  false 0 9 false", "rollups  false 0 90 false"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if r.Total.StoredBytes != r.Blocks.Bytes || math.Abs(float64(rowOf(r, ByService, rollupsLabel.name).StoredBytes-700)) > 1 {
		t.Errorf("the rollups of removed spans: %+v", r.By[ByService].Rows)
	}
}
