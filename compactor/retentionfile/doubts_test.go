package retentionfile

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/retention"
)

// TestDoubtfulRules has mistakes that earlier releases accepted. A server starts with them, and removes nothing
// that they concern. A reload refuses them.
func TestDoubtfulRules(t *testing.T) {
	for text, want := range map[string]string{
		"rules: [{query: '{} | order by duration desc limit 5', retention: 1h}]":                              "rule 1: query: has limit 5",
		"tenants: {a: [{query: '{ status = error } | count() > 1 | order by start limit 1', retention: 1h}]}": "tenant a, rule 1: query: has limit 1",
		"rules: [{query: '{}', share: null, retention: 1h}]":                                                  "share: has no value",
		"rules: [null, {query: '{}', share: '', retention: 1h}]":                                              "share: has no value",
		"{rules: [{query: '{}', retention: 90d}], tenants: {a: }}":                                            "tenant a has no value",
	} {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "rules.yaml")
			write := func(text string) {
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				time.Sleep(maxAge)
			}
			write(text)
			if _, err := Read(path); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", text, err, want)
			}
			r, err := Open(path, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			check := func(when string, keeps time.Duration, invalid bool) {
				if rules := r.File().Of("a"); len(rules) != 1 || rules[0].Retention != keeps || (r.Err() != nil) != invalid {
					t.Errorf("%s, %s: %v, %v", text, when, rules, r.Err())
				}
			}
			check("at the start", retention.Forever, true)
			write("rules: [{query: '{}', retention: 2h}]")
			check("corrected", 2*time.Hour, false)
			write(text)
			check("reloaded", 2*time.Hour, true)
		})
	}
}

func TestSlipsInRules(t *testing.T) {
	for key, values := range map[string][]string{
		"retention": {"null", "''", "0", "6", "6m", "${UNSET:-}"},
		"query":     {"null", "''", "0", "'{} | limit 5'", "'({} | order by start limit 5) && {}'", "'{} | rate() | topk(5)'", "'{} | compare({})'", "'{} with (most_recent=true)'"},
		"share":     {"null", "''", "0", "6", "6m", "${UNSET:-}"},
	} {
		for _, value := range values {
			rule := map[string]string{"query": "'{}'", "retention": "1d", "share": "5%", key: value}
			text := "rules:\n- query: " + rule["query"] + "\n  retention: " + rule["retention"] + "\n  share: " + rule["share"]
			if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), "rule 1: "+key) {
				t.Errorf("%s: %s: %v", key, value, err)
			}
		}
	}
	// These stages match the same traces in a rule as in a search.
	for _, stage := range []string{"order by duration", "select(name)", "by(name) | count() > 2 | coalesce()"} {
		if _, err := Parse([]byte("rules: [{query: '{} | " + stage + "', retention: 1d}]")); err != nil {
			t.Errorf("%s: %v", stage, err)
		}
	}
}
