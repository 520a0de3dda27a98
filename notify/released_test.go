package notify

import (
	"os"
	"path"
	"slices"
	"testing"

	"github.com/clewtrace/clew/cluster/duty"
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
