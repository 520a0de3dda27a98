package compactor

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/usage"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// suggestion returns a saving of the Usage page, or nil if it has none of that kind.
func (l *rulesLab) suggestion(kind string, multitenancy bool) *usage.Saving {
	l.t.Helper()
	read := func(ctx context.Context, id tenant.ID) (*manifest.State, error) { return l.manifests.Read(ctx, id, 0) }
	page := usage.New(usage.DefaultConfig(), usage.Options{Store: l.store, Manifest: read, Ready: func() error { return nil },
		Archive: archive.New(l.store, archive.DefaultConfig(), read), Retention: l.cfg.RetentionOf, Multitenancy: multitenancy})
	r, c, err := page.Report(l.t.Context(), thinned, &usage.Request{Limit: 10})
	if err != nil || !c.Complete() {
		l.t.Fatal(err, c)
	}
	if i := slices.IndexFunc(r.Savings, func(s usage.Saving) bool { return s.Kind == kind }); i >= 0 {
		return &r.Savings[i]
	}
	return nil
}

// TestSuggestedRules copies the rules that the Usage page suggests into the file, one suggestion after the other.
// The compactor must then do what the page has promised.
func TestSuggestedRules(t *testing.T) {
	for _, multitenancy := range []bool{false, true} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newRulesLab(t, 1, "", func(c *Config) { c.RetentionRulesDelay = DefaultConfig().RetentionRulesDelay })
			// Of ten traces, three are health checks, of which one fails, and one of the others fails too.
			var spans [][]byte
			isHealthCheck, fails := func(n int) bool { return n%10 < 3 }, func(n int) bool { return n%10 == 0 || n%10 == 9 }
			const traces = 200
			for n := 1; n <= traces; n++ {
				name, status := "GET /cart", unset
				if isHealthCheck(n) {
					name = "GET /healthz"
				}
				if fails(n) {
					status = failure
				}
				spans = append(spans, spanOf(n, 1, name, status), spanOf(n, 2, "query", unset))
			}
			l.push(spans...)
			l.at(4 * day)
			kept := func(int) bool { return true }
			for _, step := range []struct {
				kind  string
				keeps func(n int) bool
			}{
				{"thinning", func(n int) bool { return fails(n) || retention.Position(new(numbered(n))) < retention.All/10 }},
				{"health-checks", func(n int) bool { return fails(n) || !isHealthCheck(n) }},
			} {
				s := l.suggestion(step.kind, multitenancy)
				if s == nil {
					t.Fatalf("the page suggests no %s", step.kind)
				}
				expect := func() {
					want := map[int]int{}
					for n := 1; n <= traces; n++ {
						if want[n] = 0; kept(n) {
							want[n] = 2
						}
					}
					l.expect(want)
					l.checkAllRollups(l.all())
				}
				l.setRules(s.Config)
				began := time.Since(l.began)
				l.at(began + time.Hour)
				l.at(began + day - time.Hour) // the rules take effect a day after they are added
				expect()
				before := kept
				kept = func(n int) bool { return before(n) && step.keeps(n) }
				l.at(began + day + 2*time.Hour)
				if expect(); l.suggestion(step.kind, multitenancy) != nil {
					t.Errorf("the page still suggests %s", step.kind)
				}
			}
		})
	}
}
