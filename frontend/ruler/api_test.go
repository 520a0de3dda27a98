package ruler

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const apiRules = `groups:
- name: one
  rules:
  - record: r
    expr: vector(1)
    labels: {team: x}
- name: two
  rules:
  - alert: Secret
    expr: '{ span.http.route = "/cart" } | count_over_time() by (span.http.route) > 0'
    for: 1m
objectives:
- {service: shop, target: 99%, window: 1h, faster_than: 1s}
`

func TestParametersOfRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", apiRules)
		r, _ := l.start(nil)
		var page struct {
			Groups         []struct{ Name string }
			GroupNextToken string
		}
		for _, c := range [][2]string{
			{"", "one,two,objective shop,"}, {"type=RECORD", "one,"}, {"type=alert&rule_name[]=Secret", "two,"}, {"rule_group[]=two&rule_group[]=one", "one,two,"},
			{"file[]=other", ""}, {`match[]={team="x"}`, "one,"}, {"group_limit=2", "one,two,"}, {"group_limit=2&group_next_token=", "objective shop,"},
			{"type=x", "400"}, {"exclude_alerts=x", "400"}, {"match[]={", "400"}, {"group_limit=0", "400"}, {"group_next_token=x", "400"}, {"group_limit=1&group_next_token=x", "400"},
		} {
			if strings.HasSuffix(c[0], "=") {
				c[0] += page.GroupNextToken
			}
			got := "400"
			if code, _ := ask(l.single(), t, r, "/api/v1/rules?"+c[0], &page); code != 400 {
				got = ""
				for _, g := range page.Groups {
					got += g.Name + ","
				}
			}
			if got != c[1] {
				t.Errorf("%s: got %q, want %q", c[0], got, c[1])
			}
		}
	})
}

func TestWhoSeesWhat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.many = true
		l.write("a/a.yaml", apiRules)
		l.calls("a", 0, 5, 1, failed)
		r, _ := l.start(nil)
		l.until(2)
		l.spans.do(func() { l.spans.lacking = true })
		l.until(10)
		for path := range r.Handlers() {
			ctx := tenant.NewContext(t.Context(), "a")
			if _, body := ask(ctx, t, r, path, nil); !strings.Contains(body, "block 7") || !strings.Contains(body, "/cart") && path != "/api/v1/objectives" {
				t.Errorf("%s has nothing to hide: %s", path, body)
			}
			_, body := ask(redact.NewContext(ctx, redact.Parse("bank")), t, r, path, nil)
			if !strings.Contains(body, "ErrorBudgetBurningFast") || strings.Contains(body, "cart") || strings.Contains(body, "Secret") || strings.Contains(body, "block") {
				t.Errorf("%s for a reader of some namespaces: %s", path, body)
			}
			if _, body := ask(tenant.NewContext(t.Context(), "b"), t, r, path, nil); !strings.HasSuffix(body, "\":[]}}\n") {
				t.Errorf("%s for another tenant: %s", path, body)
			}
			if code, body := ask(tenant.NewContext(t.Context(), "a|b"), t, r, path, nil); code != 400 {
				t.Errorf("%s for two tenants: %s", path, body)
			}
		}
	})
}

// TestKeptState reads what the first release with rules has saved.
func TestKeptState(t *testing.T) {
	const file = "testdata/state-1.hex"
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", apiRules)
		text, err := os.ReadFile(file)
		must(t, err)
		data, err := hex.DecodeString(strings.TrimSpace(string(text)))
		must(t, err)
		must(t, l.store.Put(t.Context(), "single-tenant/state/rules", data))
		l.spans.lacking = true
		l.until(2)
		r, _ := l.start(nil)
		if a := l.wantFiring(3, "ErrorBudgetBurningFast Secret")[1]; a.StartsAt.Sub(l.began) != 150*time.Second || a.Labels["span_http_route"] != "/cart" {
			t.Errorf("got %+v", a)
		}
		if o := objectiveOf(l, r); o.Total.Calls != 2 || o.Total.Failed != 2 {
			t.Errorf("got %+v", o.Total)
		}
	})
}
