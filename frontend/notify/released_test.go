package notify

import (
	"encoding/json"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/cluster/duty"
)

// TestOutboxOfRelease reads the objects that releases have stored. Each has the delivered alerts of an SLO and of an
// incident, and a mute: with wildcards in 03fa2427, and of a service namespace in 4d53d9ba.
func TestOutboxOfRelease(t *testing.T) {
	for commit, mute := range map[string]string{
		"03fa2427": `"name":"many*"`,
		"4d53d9ba": `"serviceNamespace":"`,
	} {
		inLab(t, func(l *lab) {
			raw, err := os.ReadFile("testdata/" + commit + ".state")
			must(l, err)
			must(l, l.store.Put(l.Context(), path.Join(string(acme), duty.Folder, Object), raw))
			want, _, err := duty.NewState(l.store, acme, Object).Load(l.Context(), 1)
			must(l, err)
			stored, err := read(l.Context(), l.store, acme)
			must(l, err)
			m := &stored.Mutes[0]
			if got := asJSON(m); !strings.Contains(got, mute) || strings.Contains(got, `\n`) {
				l.Errorf("%s has the mute %s", commit, got)
			}
			m.encode()
			if m.ServiceNamespace != nil { // as 0.6.0 has stored it
				m.Service, m.ServiceNamespace = m.Service+"\n"+*m.ServiceNamespace+"\n", nil
			}
			if got := asJSON(stored); got != string(want) {
				l.Errorf("%s: got\n%s\nwant\n%s", commit, got, want)
			}
		})
	}
}

// TestMuteOfRenamedService reads an object of release 5d311dea, whose incidents had the name of a sidecar as their service.
func TestMuteOfRenamedService(t *testing.T) {
	inLab(t, func(l *lab) {
		raw, err := os.ReadFile("testdata/5d311dea.state")
		must(l, err)
		must(l, l.store.Put(l.Context(), path.Join(string(acme), duty.Folder, Object), raw))
		var stored outbox
		must(l, json.Unmarshal([]byte(l.stored()), &stored))
		for sidecar, want := range map[string]bool{"ratings.shop": true, "ratings.bank": false} {
			incident := receivers.Details{Labels: map[string]string{"service": "ratings", "service_sidecar": sidecar}}
			if stored.Mutes[0].Matches(&incident) != want {
				l.Errorf("%+v mutes the incident of %s: want %t", stored.Mutes[0], sidecar, want)
			}
		}
	})
}
