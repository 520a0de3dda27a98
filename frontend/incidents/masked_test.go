package incidents

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend/backendtest"
)

// TestIncidentOfReleaseIsMasked plants secrets in the incidents of releases that did not mask, with and without facts.
func TestIncidentOfReleaseIsMasked(t *testing.T) {
	const quote = "GET /rates?api_key=hush for hush@example.com"
	for _, commit := range []string{"03fa2427", "4d53d9ba"} {
		r := storedByRelease(t, commit)
		f := r.Finding
		for _, text := range []*string{&f.Title, &f.Summary, &f.Message, &f.RootCause} {
			*text = quote
		}
		f.Details = []string{quote}
		f.Statement = "SELECT a FROM t WHERE name = 'hush'"
		f.Causes = []findings.Cause{{Attribute: "span.url.query", Value: "q=hush", Condition: `span.url.query = "q=hush"`}}
		if r.Facts == nil {
			r.OngoingTitle = quote
		} else {
			r.Facts.Title[0].Values[0] = quote
		}
		data, err := json.Marshal(&state{Incidents: []*incident{r}})
		if err != nil {
			t.Fatal(err)
		}
		object := duty.NewState(&backendtest.Memory{}, acme, dutyName)
		if err := object.Save(t.Context(), version, data); err != nil {
			t.Fatal(err)
		}
		s, err := load(t.Context(), object)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Incidents[0].Finding.Message; got != "GET /rates?api_key=<hidden> for <hidden>" {
			t.Errorf("%s: the message is %q", commit, got)
		}
		stored, err := s.encode(time.UnixMilli(r.Lasted), 1<<20)
		if err != nil || strings.Contains(string(stored), "hush") {
			t.Errorf("%s is stored again as %s, %v", commit, stored, err)
		}
	}
}
