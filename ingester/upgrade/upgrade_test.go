package upgrade

import (
	"log/slog"
	"reflect"
	"testing"
	"time"
	"uuid"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/versions"
)

// otherTable is what is written beside a process with another table of dialects that migrates nothing.
var otherTable = versions.Set{RPC: 1, Log: 1, Block: 7}

// TestCommon checks which versions can be written in a mixed-version cluster.
func TestCommon(t *testing.T) {
	newest := versions.Newest()
	sameTable := versions.Set{RPC: 1, Log: 1, Block: 7, Dialects: newest.Dialects}
	corrected, mixed := newest, newest
	corrected.Dialects, mixed.Dialects = newest.Dialects+1, 0
	member := func(name string, reads versions.Set) *ring.Instance {
		return &ring.Instance{Name: name, State: ring.Active, Roles: ring.Querier, Reads: reads}
	}
	entry := func(name string, s roster.State, reads versions.Set) roster.Entry {
		return roster.Entry{Name: name, Incarnation: uuid.UUID{1}, State: s, Reads: reads}
	}
	for name, c := range map[string]struct {
		ring   []*ring.Instance
		roster []roster.Entry
		reads  versions.Set
		older  []string
	}{
		"all new":                   {[]*ring.Instance{member("a", newest), member("b", newest)}, []roster.Entry{entry("c", roster.Serving, newest)}, newest, []string{}},
		"a newer one":               {[]*ring.Instance{member("a", versions.Set{RPC: 99, Log: 99, Block: 99, Dialects: newest.Dialects, Migrations: 99})}, nil, newest, []string{}},
		"one that says nothing":     {[]*ring.Instance{member("b", versions.Set{}), member("a", newest)}, nil, otherTable, []string{"b"}},
		"a corrected row":           {[]*ring.Instance{member("b", corrected), member("a", newest)}, nil, mixed, []string{"b"}},
		"one that is dead":          {[]*ring.Instance{member("dead", sameTable), member("a", newest)}, nil, sameTable, []string{"dead"}},
		"one that has left":         {[]*ring.Instance{{Name: "b", State: ring.Left}, member("a", newest)}, nil, newest, []string{}},
		"forgotten, in the roster":  {[]*ring.Instance{member("a", newest)}, []roster.Entry{entry("c", roster.Serving, sameTable)}, sameTable, []string{"c"}},
		"0.5.0, in the roster":      {[]*ring.Instance{member("a", newest)}, []roster.Entry{entry("c", roster.Serving, versions.Set{RPC: 1, Log: 1, Block: 6})}, otherTable, []string{"c"}},
		"its disk is lost":          {[]*ring.Instance{member("a", newest)}, []roster.Entry{entry("c", roster.Lost, sameTable)}, newest, []string{}},
		"the ring knows it better":  {[]*ring.Instance{member("c", newest)}, []roster.Entry{entry("c", roster.Serving, versions.Set{})}, newest, []string{}},
		"the ring knows of a fault": {[]*ring.Instance{member("c", sameTable)}, []roster.Entry{entry("c", roster.Serving, newest)}, sameTable, []string{"c"}},
	} {
		v := ring.NewView(c.ring, func(i *ring.Instance) bool { return i.Name != "dead" })
		if reads, older := common(v, &roster.List{Entries: c.roster}); reads != c.reads || !reflect.DeepEqual(older, c.older) {
			t.Errorf("%s: %v, held back by %v; want %v, %v", name, reads, older, c.reads, c.older)
		}
	}
}

// TestChoice goes through an upgrade and a rollback. Newer versions are written after a delay, and older
// versions immediately.
func TestChoice(t *testing.T) {
	newest, now := versions.Set{RPC: 1, Log: 1, Block: 7, Dialects: 2, Migrations: 1}, time.Unix(1000, 0)
	corrected := versions.Set{RPC: 1, Log: 1, Block: 7, Dialects: 70000, Migrations: 1}
	c := New(false, 0, slog.New(slog.DiscardHandler), nil)
	if c.Writes() != (versions.Set{RPC: 1, Log: 1, Block: 7, Dialects: 2}) || c.Writes().MayMigrate() {
		t.Fatalf("a process that knows nobody writes %v", c.Writes())
	}
	for _, s := range []struct {
		after time.Duration
		reads versions.Set
		all   bool
		want  versions.Set
	}{
		{0, newest, false, versions.Oldest}, // it has met nobody
		{2 * stableFor, newest, false, versions.Oldest},
		{chooseEvery, newest, true, versions.Oldest}, // since 1 s
		{stableFor - 2*chooseEvery, versions.Oldest, true, versions.Oldest},
		{chooseEvery, newest, true, versions.Oldest},
		{stableFor - 1, newest, true, versions.Oldest},
		{1, newest, true, newest},
		{chooseEvery, newest, false, newest}, // the store does not answer
		{chooseEvery, versions.Oldest, false, versions.Oldest},
		{stableFor, newest, true, versions.Oldest},
		{stableFor, newest, true, newest},
		{chooseEvery, otherTable, true, otherTable},
		{chooseEvery, corrected, true, otherTable}, // the last process with the former table has gone
		{stableFor, corrected, true, corrected},
	} {
		now = now.Add(s.after)
		if c.step(now, s.reads, []string{}, s.all); c.Writes() != s.want {
			t.Errorf("%v after the start: %v is written, want %v", now.Sub(time.Unix(1000, 0)), c.Writes(), s.want)
		}
	}
	if c := New(true, 0, slog.New(slog.DiscardHandler), nil); c.Writes() != versions.Newest() || !c.Writes().MayMigrate() {
		t.Errorf("a process that is alone writes %v", c.Writes())
	}
}

// TestLaterFormatIsHeldBack checks that storage.block_format limits the block format, and nothing else.
func TestLaterFormatIsHeldBack(t *testing.T) {
	later, now := versions.Set{RPC: 2, Log: 2, Block: 8, Dialects: 2, Migrations: 1}, time.Unix(1000, 0)
	c := New(false, 7, slog.New(slog.DiscardHandler), nil)
	c.step(now, later, []string{}, true)
	c.step(now.Add(stableFor), later, []string{}, true)
	if want := (versions.Set{RPC: 2, Log: 2, Block: 7, Dialects: 2, Migrations: 1}); c.Writes() != want {
		t.Errorf("with storage.block_format 7, a process writes %v, want %v", c.Writes(), want)
	}
}
