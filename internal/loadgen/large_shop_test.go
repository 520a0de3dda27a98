package loadgen

import (
	"regexp"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestLargeShop counts in the decoded requests what the help of clew load promises.
func TestLargeShop(t *testing.T) {
	effort.Require(t, effort.Full)
	cfg := DefaultConfig()
	cfg.Fleet = LargeShop
	cfg.Spans = 2_000_000
	operations := map[[2]string]bool{}
	values := map[string]map[string]bool{"user.id": {}, "db.statement": {}, "url.path": {}}
	each(t, cfg, func(r Request) {
		for _, rs := range decode(t, r).ResourceSpans {
			var service string
			for _, kv := range rs.Resource.Attributes {
				if kv.Key == "service.name" {
					service = kv.Value.GetStringValue()
				}
			}
			for _, ss := range rs.ScopeSpans {
				for _, s := range ss.Spans {
					operations[[2]string{service, s.Name}] = true
					for _, kv := range s.Attributes {
						if seen := values[kv.Key]; seen != nil {
							seen[kv.Value.GetStringValue()] = true
						}
					}
				}
			}
		}
	})
	if len(operations) <= 600 {
		t.Errorf("%d operations, want over 600", len(operations))
	}
	users := len(values["user.id"])
	if users <= 100_000 {
		t.Errorf("%d users, want over 100,000", users)
	}
	if n := len(values["db.statement"]); n <= users {
		t.Errorf("%d statements, want more than the %d users", n, users)
	}
	for _, rare := range [][2]string{{"db.statement", `[0-9]{13,16}`}, {"db.statement", `(?i)pg_sleep`}, {"url.path", `/users/[0-9]*777$`}} {
		pattern := regexp.MustCompile(rare[1])
		hits := 0
		for v := range values[rare[0]] {
			if pattern.MatchString(v) {
				hits++
			}
		}
		if hits == 0 {
			t.Errorf("no %s matches %s", rare[0], rare[1])
		}
	}
	t.Logf("%d operations, %d users, %d statements", len(operations), users, len(values["db.statement"]))
}
