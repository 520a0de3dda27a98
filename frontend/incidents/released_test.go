package incidents

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend/backendtest"
)

// TestIncidentOfRelease reads the objects that releases have stored while calls to checkout were failing.
func TestIncidentOfRelease(t *testing.T) {
	for commit, want := range map[string]struct {
		lost   int
		impact string
	}{
		"03fa2427": {100, "About 100 requests failed."},
		"4d53d9ba": {96, "About 96 requests failed for 5 customers, all or nearly all on POST /order. Affected callers: web."},
	} {
		r := storedByRelease(t, commit)
		if !r.isOpen() || r.Finding.Service != "checkout" || int(r.Finding.Harm.Lost) != want.lost {
			t.Errorf("the incident of %s is %+v", commit, r.Finding)
		}
		three := r.listed().Finding.Lines
		if three.Impact != want.impact || !strings.HasPrefix(three.Evidence, "Error rate of checkout") {
			t.Errorf("the lines of %s are %q", commit, three)
		}
	}
}

// storedByRelease returns the one incident of a release's object, of which nothing may be lost in reading.
func storedByRelease(t *testing.T, commit string) *incident {
	t.Helper()
	raw, err := os.ReadFile("testdata/" + commit + ".state")
	if err != nil {
		t.Fatal(err)
	}
	store := &backendtest.Memory{}
	err = store.Put(t.Context(), "acme/state/findings", raw)
	if err != nil {
		t.Fatal(err)
	}
	object := duty.NewState(store, acme, dutyName)
	want, _, err := object.Load(t.Context(), version)
	if err != nil {
		t.Fatal(err)
	}
	s, err := load(t.Context(), object)
	if err != nil || len(s.Incidents) != 1 {
		t.Fatalf("%+v, %v", s, err)
	}
	got, err := json.Marshal(s)
	if err != nil || string(got) != string(want) {
		t.Errorf("got\n%s, %v\nwant\n%s", got, err, want)
	}
	return s.Incidents[0]
}
