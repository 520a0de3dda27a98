package storecopy_test

import (
	"math"
	"testing"

	"github.com/clewtrace/clew/internal/cluster/logouts"
	"github.com/clewtrace/clew/internal/transfer/storecopy"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
)

func TestLogoutsAreCopiedAndMerged(t *testing.T) {
	w := newWorld(t)
	loggedOut := func(user string) side {
		s := w.newSide()
		at.Must(logouts.InStore(s.Store, nil)(t.Context(), logouts.List{{User: user, Began: 1, Until: math.MaxInt64}}))
		return s
	}
	dst := loggedOut("ann").copy()
	must(t, run(t, loggedOut("bob").Store, dst.Store, storecopy.Options{Merge: true}))
	if got := at.Must(logouts.InStore(dst.Store, nil)(t.Context(), nil)); len(got) != 2 {
		t.Errorf("the destination has %v", got)
	}
}
