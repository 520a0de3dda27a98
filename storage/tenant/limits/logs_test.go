package limits

import (
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

func TestAllowlistsReachLogRecords(t *testing.T) {
	const keys = "http.route user.email reason log.body log.severity_number event.name exception.message"
	for keep, want := range map[string]string{
		"span.http.*":              "http.route log.body log.severity_number event.name exception.message",
		"span.http.* event.reason": "reason log.severity_number",
		".http.* event.log.body":   "http.route log.body log.severity_number",
		"resource.host.name":       keys,
	} {
		cfg := DefaultConfig()
		cfg.Ingest.KeepAttributes = strings.Fields(keep)
		rules := open(t, cfg, nil).Of(tenant.ID("a").Logs()).rules
		var kept []string
		for key := range strings.FieldsSeq(keys) {
			if rules.Of(Event, []byte(key)) == Keep {
				kept = append(kept, key)
			}
		}
		if got := strings.Join(kept, " "); got != want {
			t.Errorf("with %s, a record keeps %s, want %s", keep, got, want)
		}
	}
}
