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

func TestAutoKeepsTextOnlyIfAskedTo(t *testing.T) {
	for _, c := range []struct {
		ingest Ingest
		want   bool
	}{
		{Ingest{MaxAttributeBytes: 100}, true},
		{Ingest{DropAttributes: []string{"span.card"}}, false},
		{Ingest{DropAttributes: []string{"span.card", "event.log.body"}}, true},
		{Ingest{DropAttributes: []string{"span.log.body"}}, true},
		{Ingest{DropAttributes: []string{"resource.log.body"}}, false},
		{Ingest{HashAttributes: []string{".log.*"}}, true},
		{Ingest{KeepAttributes: []string{".http.*"}}, false},
		{Ingest{KeepAttributes: []string{"event.exception.*"}}, true},
		{Ingest{KeepAttributes: []string{"span.http.*", ".exception.type"}}, true},
		{Ingest{KeepAttributes: []string{"event.log.body"}}, true},
		{Ingest{KeepAttributes: []string{"event.log.*"}}, true},
		{Ingest{KeepAttributes: []string{"event.reason"}}, false},
		{Ingest{KeepAttributes: []string{"event.log.body"}, DropAttributes: []string{".password"}}, false},
		// These would let bodies pass without naming them.
		{Ingest{KeepAttributes: []string{"span.exception.*"}}, false},
		{Ingest{KeepAttributes: []string{"event.exception.*", "event.*"}}, false},
		{Ingest{KeepAttributes: []string{".log.*"}}, false},
	} {
		cfg := DefaultConfig()
		cfg.Ingest = c.ingest
		cfg.Ingest.RateStrategy = "local"
		cfg.HashKey = "key"
		source := open(t, cfg, nil)
		for _, id := range []tenant.ID{"a", tenant.ID("a").Logs()} {
			if got := source.Of(id).KeepsLogText(); got != c.want || !source.Of(id).KeepsLogs() {
				t.Errorf("with %+v, %s keeps the text of records: %t, want %t", c.ingest, id, got, c.want)
			}
		}
	}
}

func TestKeepEvents(t *testing.T) {
	logs := Logs{KeepEvents: []string{"cart.emptied", "audit.*"}}
	for name, want := range map[string]bool{"cart.emptied": true, "cart.emptied.twice": false, "audit.login": true, "audit": false} {
		if got := logs.KeepsEvent([]byte(name)); got != want {
			t.Errorf("%s is kept: %t, want %t", name, got, want)
		}
	}
	for text, wantRefused := range map[string]bool{"*": false, "audit.*": false, "*.emptied": true, "": true} {
		cfg := DefaultConfig()
		cfg.Logs.KeepEvents = []string{text}
		if got := cfg.Check(); len(got) > 0 != wantRefused {
			t.Errorf("%q: %v", text, got)
		}
	}
}
