package compactor

import (
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
)

// TestNoteTraces checks that the trace index is built when queries would have to check many blocks, and is
// rebuilt when many blocks are new, also after a restart. The index of a tenant without blocks is deleted.
func TestNoteTraces(t *testing.T) {
	l, store := newMemoryLab(t, 3)
	c := l.compactor(DefaultConfig())
	// missing is how many blocks are not in the table; -1: there is none.
	missing := func() int {
		t.Helper()
		l.now = l.now.Add(time.Minute)
		if err := c.indexAllTraces(t.Context()); err != nil {
			t.Fatal(err)
		}
		table, n := traceindex.New(store, nil).Of(t.Context(), "a"), 0
		if table == nil {
			return -1
		}
		for _, e := range l.blocks("a") {
			if _, noted := table.Part(e.ID, false); !noted {
				n++
			}
		}
		return n
	}
	for range maxUnindexedBlocks {
		l.add("a", 8)
	}
	if n := missing(); n != -1 {
		t.Errorf("few blocks: %d are not noted, want no table", n)
	}
	for range 5 * maxUnindexedBlocks {
		l.add("a", 8)
	}
	if n := missing(); n != 0 {
		t.Errorf("%d blocks are not noted", n)
	}
	l.add("a", 1)
	if n := missing(); n != 1 {
		t.Errorf("%d blocks are not noted, want one, for which it is not done again", n)
	}
	c = l.compactor(DefaultConfig())
	if n := missing(); n != 1 {
		t.Errorf("%d blocks are not noted after a restart, want one", n)
	}
	for range maxUnindexedBlocks {
		l.add("a", 8)
	}
	if n := missing(); n != 0 {
		t.Errorf("%d new blocks are not noted", n)
	}
	x := manifest.Expire{Job: job.NewID(l.now)}
	for _, e := range l.blocks("a") {
		x.Blocks = append(x.Blocks, e.ID)
	}
	if err := l.commit("a", x); err != nil {
		t.Fatal(err)
	}
	if n := missing(); n != -1 {
		t.Errorf("a table of no blocks is kept: %d", n)
	}
	if err := store.List(t.Context(), "a/", func(o backend.Object) error {
		if strings.HasPrefix(o.Key, traceindex.Prefix("a")) {
			t.Errorf("%s is left", o.Key)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}
