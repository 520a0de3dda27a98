package notify

import (
	"encoding/json"
	"os"
	"path"
	"slices"
	"testing"

	"github.com/clewtrace/clew/cluster/duty"
	"github.com/clewtrace/clew/notify/receivers"
)

// TestOutboxOfRelease reads an object that release 03fa2427 has stored. It has the delivered alerts of an SLO and of an
// incident, and a mute with wildcards.
func TestOutboxOfRelease(t *testing.T) {
	inLab(t, func(l *lab) {
		raw, err := os.ReadFile("testdata/03fa2427.state")
		must(l, err)
		must(l, l.store.Put(l.Context(), path.Join(string(acme), duty.Folder, Object), raw))
		want, _, err := duty.NewState(l.store, acme, Object).Load(l.Context(), 1)
		must(l, err)
		if got := l.stored(); got != string(want) {
			l.Errorf("got\n%s\nwant\n%s", got, want)
		}
		patterns, err := MutedPatterns(l.Context(), l.store, acme)
		must(l, err)
		if !slices.Equal(patterns, []string{"many*", "pr-*"}) {
			l.Errorf("the mute has the patterns %q", patterns)
		}
	})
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
