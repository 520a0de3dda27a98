package roster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storeclock"
)

func id(name string, incarnation byte) portion.Identity {
	return portion.Identity{Name: name, Incarnation: uuid.UUID{incarnation}}
}

func open(s backend.Store) *Roster { return New(s, slog.New(slog.DiscardHandler)) }

// TestChanges applies each kind of change, and reads the result as another process would.
func TestChanges(t *testing.T) {
	store, ctx := &backendtest.Memory{}, t.Context()
	r, other := open(store), open(store)
	steps := []struct {
		what string
		do   func() (*List, error)
		want string
	}{
		{"serve", func() (*List, error) { return r.Serve(ctx, id("b", 1), "z2") }, "1: b/1 z2 serving"},
		{"another", func() (*List, error) { return r.Serve(ctx, id("a", 1), "z1") }, "2: a/1 z1 serving, b/1 z2 serving"},
		{"again", func() (*List, error) { return r.Serve(ctx, id("a", 1), "z1") }, "2: a/1 z1 serving, b/1 z2 serving"},
		{"leave", func() (*List, error) { return r.MarkLeaving(ctx, id("b", 1)) }, "3: a/1 z1 serving, b/1 z2 leaving"},
		{"come back", func() (*List, error) { return r.Serve(ctx, id("b", 1), "z2") }, "4: a/1 z1 serving, b/1 z2 serving"},
		{"new disk", func() (*List, error) { return r.Serve(ctx, id("a", 2), "z1") }, "5: a/1 z1 lost, a/2 z1 serving, b/1 z2 serving"},
		{"the lost stay lost", func() (*List, error) { return r.MarkLeaving(ctx, id("a", 1)) }, "5: a/1 z1 lost, a/2 z1 serving, b/1 z2 serving"},
		{"damage", func() (*List, error) { return r.MarkLost(ctx, id("b", 1)) }, "6: a/1 z1 lost, a/2 z1 serving, b/1 z2 lost"},
		{"remove", func() (*List, error) { return r.Remove(ctx, id("a", 1)) }, "7: a/2 z1 serving, b/1 z2 lost"},
		{"remove nobody", func() (*List, error) { return r.Remove(ctx, id("a", 1)) }, "7: a/2 z1 serving, b/1 z2 lost"},
		{"join", func() (*List, error) { return r.Join(ctx, id("c", 1), "z3") }, "8: a/2 z1 serving, b/1 z2 lost, c/1 z3 joining"},
		{"join again", func() (*List, error) { return r.Join(ctx, id("c", 1), "z3") }, "8: a/2 z1 serving, b/1 z2 lost, c/1 z3 joining"},
		{"serve after joining", func() (*List, error) { return r.Serve(ctx, id("c", 1), "z3") }, "9: a/2 z1 serving, b/1 z2 lost, c/1 z3 serving"},
		{"join for nothing", func() (*List, error) { return r.Join(ctx, id("c", 1), "z3") }, "9: a/2 z1 serving, b/1 z2 lost, c/1 z3 serving"},
		{"gone", func() (*List, error) { return r.Remove(ctx, id("c", 1)) }, "10: a/2 z1 serving, b/1 z2 lost"},
		{"lose another", func() (*List, error) { return r.Join(ctx, id("a", 3), "z1") }, "11: a/2 z1 lost, a/3 z1 joining, b/1 z2 lost"},
		{"one is clear", func() (*List, error) { return r.Serve(ctx, id("c", 2), "z3") }, "12: a/2 z1 lost, a/3 z1 joining, b/1 z2 lost, c/2 z3 serving"},
		{"but not the other", func() (*List, error) { return r.Clear(ctx, id("c", 2), 12, 3) }, "13: a/2 z1 lost, a/3 z1 joining, b/1 z2 lost, c/2 z3 serving"},
		{"the other of one", func() (*List, error) { return r.Clear(ctx, id("a", 3), 10, 3) }, "14: a/2 z1 lost, a/3 z1 joining, c/2 z3 serving"},
		{"and of both", func() (*List, error) { return r.Clear(ctx, id("a", 3), 11, 3) }, "15: a/3 z1 joining, c/2 z3 serving"},
		{"nothing is left", func() (*List, error) { return r.Clear(ctx, id("a", 3), 11, 3) }, "15: a/3 z1 joining, c/2 z3 serving"},
		{"another zone", func() (*List, error) { return r.Serve(ctx, id("c", 2), "z4") }, "16: a/3 z1 joining, c/2  serving"},
		{"and back", func() (*List, error) { return r.Serve(ctx, id("c", 2), "z3") }, "16: a/3 z1 joining, c/2  serving"},
	}
	for _, s := range steps {
		l, err := s.do()
		if err != nil || text(l) != s.want || text(r.Known()) != s.want {
			t.Errorf("%s: got %s, %v, want %s", s.what, text(l), err, s.want)
		}
		if l, err := other.Read(ctx, 0); err != nil || text(l) != s.want {
			t.Errorf("%s: another process reads %s, %v, want %s", s.what, text(l), err, s.want)
		}
	}
	if l := other.Known(); l.Find(id("c", 2)) == nil || l.Find(id("c", 1)) != nil {
		t.Errorf("%s: found %v and %v", text(l), l.Find(id("c", 2)), l.Find(id("c", 1)))
	}
}

func text(l *List) string {
	var out []string
	for _, e := range l.Entries {
		out = append(out, fmt.Sprintf("%s/%d %s %s", e.Name, e.Incarnation[0], e.Zone, e.State))
	}
	return fmt.Sprintf("%d: %s", l.Version, strings.Join(out, ", "))
}

// TestLost loses disks, and lets all other ingesters confirm that they do not need the lost ones. The lost
// ingesters are removed unless they may have held the only replicas of a span.
func TestLost(t *testing.T) {
	type step func(r *Roster) error
	serve := func(name string, incarnation byte, zone string) step {
		return func(r *Roster) error { _, err := r.Serve(t.Context(), id(name, incarnation), zone); return err }
	}
	var quorum int
	clear := func(name string, incarnation byte) step {
		return func(r *Roster) error {
			_, err := r.Clear(t.Context(), id(name, incarnation), r.Known().Version, quorum)
			return err
		}
	}
	lose := func(name string, incarnation byte) step {
		return func(r *Roster) error { _, err := r.MarkLost(t.Context(), id(name, incarnation)); return err }
	}
	giveUp := func(name string) step {
		return func(r *Roster) error {
			gone, err := r.GiveUp(t.Context(), name, func(portion.Identity) bool { return true }, quorum)
			if len(gone) == 0 {
				t.Errorf("%s is not given up", name)
			}
			return err
		}
	}
	expire := func(after time.Duration) step {
		return func(r *Roster) error {
			_, err := r.Expire(t.Context(), storeclock.New(r.store, storeclock.Options{}), -after)
			return err
		}
	}
	three := []step{serve("a", 1, "z1"), serve("b", 1, "z2"), serve("c", 1, "z3")}
	for name, c := range map[string]struct {
		quorum int
		steps  []step
		want   string // who is lost, and was not taken out
	}{
		"others have not said it":             {2, []step{serve("a", 2, "z1"), clear("b", 1), clear("a", 2)}, "a/1"},
		"one of three copies":                 {2, []step{serve("a", 2, "z1"), clear("b", 1), clear("c", 1), clear("a", 2)}, ""},
		"the only copy":                       {1, []step{serve("a", 2, "z1"), clear("b", 1), clear("c", 1), clear("a", 2)}, "a/1"},
		"the only copy, given up":             {1, []step{serve("a", 2, "z1"), clear("b", 1), clear("c", 1), clear("a", 2), giveUp("a")}, ""},
		"the only copy, not that old":         {1, []step{serve("a", 2, "z1"), clear("b", 1), clear("c", 1), clear("a", 2), expire(-time.Hour)}, "a/1"},
		"the only copy, expired":              {1, []step{serve("a", 2, "z1"), clear("b", 1), clear("c", 1), clear("a", 2), expire(time.Hour)}, ""},
		"at each start":                       {1, []step{serve("a", 2, "z1"), clear("b", 1), clear("c", 1), clear("a", 2), serve("a", 3, "z1"), clear("b", 1), clear("c", 1), clear("a", 3)}, "a/2"},
		"two of three at once":                {2, []step{serve("a", 2, "z1"), serve("b", 2, "z2"), clear("a", 2), clear("b", 2), clear("c", 1)}, "a/1 b/1"},
		"two of three at once, one given up":  {2, []step{serve("a", 2, "z1"), serve("b", 2, "z2"), giveUp("a"), clear("a", 2), clear("b", 2), clear("c", 1)}, ""},
		"the same, later":                     {2, []step{serve("a", 2, "z1"), serve("b", 2, "z2"), clear("a", 2), clear("b", 2), clear("c", 1), giveUp("a")}, ""},
		"two of three, one after the other":   {2, []step{serve("a", 2, "z1"), clear("b", 1), serve("b", 2, "z2"), clear("a", 2), clear("b", 2), clear("c", 1)}, ""},
		"two of one zone at once":             {2, []step{serve("d", 1, "z1"), serve("a", 2, "z1"), serve("d", 2, "z1"), clear("a", 2), clear("b", 1), clear("c", 1), clear("d", 2)}, ""},
		"two of five copies at once":          {3, []step{serve("a", 2, "z1"), serve("b", 2, "z2"), clear("a", 2), clear("b", 2), clear("c", 1)}, ""},
		"one does not come back":              {2, []step{lose("a", 1), clear("b", 1), clear("c", 1)}, ""},
		"two do not come back":                {2, []step{lose("a", 1), lose("b", 1), clear("c", 1)}, "a/1 b/1"},
		"one does not come back, and does so": {2, []step{lose("a", 1), clear("b", 1), serve("a", 1, "z1"), clear("c", 1)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			quorum = c.quorum
			store := &backendtest.Memory{}
			r := open(store)
			for n, do := range append(slices.Clone(three), c.steps...) {
				if err := do(r); err != nil {
					t.Fatalf("step %d: %v", n, err)
				}
			}
			l, err := open(store).Read(t.Context(), 0)
			if err != nil {
				t.Fatal(err)
			}
			var lost []string
			for _, e := range l.Entries {
				if e.State == Lost {
					lost = append(lost, fmt.Sprintf("%s/%d", e.Name, e.Incarnation[0]))
				}
			}
			if got := strings.Join(lost, " "); got != c.want {
				t.Errorf("lost are %q, want %q", got, c.want)
			}
			if forGood := l.PermanentlyLost(quorum); name != "others have not said it" && len(forGood) != len(lost) {
				t.Errorf("%v are lost for good, want %v", forGood, lost)
			}
			if l.IsGone(id("a", 1)) == (l.Find(id("a", 1)) != nil) {
				t.Errorf("a/1 is gone: %t, and in the list: %t", l.IsGone(id("a", 1)), l.Find(id("a", 1)) != nil)
			}
		})
	}
}

// TestGone checks that a departed ingester stays in Gone for a while, or until it returns.
func TestGone(t *testing.T) {
	r := open(&backendtest.Memory{})
	there := func(n byte, want bool) {
		t.Helper()
		if l, err := r.Read(t.Context(), 0); err != nil || l.IsGone(id("a", n)) == want {
			t.Errorf("a/%d is gone: %t, %v", n, l.IsGone(id("a", n)), err)
		}
	}
	for n := range byte(maxGone + 1) {
		for _, do := range []func(context.Context, portion.Identity) (*List, error){
			func(ctx context.Context, id portion.Identity) (*List, error) { return r.Serve(ctx, id, "") }, r.Remove,
		} {
			if _, err := do(t.Context(), id("a", n)); err != nil {
				t.Fatal(err)
			}
		}
		there(n, false)
	}
	if n := len(r.Known().Gone); n != maxGone {
		t.Errorf("%d are remembered, want %d", n, maxGone)
	}
	there(0, true) // forgotten
	if _, err := r.Serve(t.Context(), id("a", 7), ""); err != nil {
		t.Fatal(err)
	}
	there(7, true)
}

// TestLostReplies lets ingesters join, lose their disks and leave concurrently, on a store that drops
// requests and responses. Each must find exactly the changes that it made.
func TestLostReplies(t *testing.T) {
	rounds := effort.Rounds(t, 200, 200, 5000)
	seed := testseed.New(t)
	t.Logf("seed %d, %d rounds", seed, rounds)
	for round := range rounds {
		synctest.Test(t, func(t *testing.T) {
			store, want := &backendtest.Memory{}, map[portion.Identity]State{}
			var mu sync.Mutex
			var wg sync.WaitGroup
			for n := range 5 {
				rng := rand.New(rand.NewPCG(seed+uint64(round), uint64(n)))
				r := open(store.Client(func(_, _ string, do func() error) error {
					time.Sleep(time.Duration(rng.IntN(20)) * time.Millisecond)
					fate := rng.IntN(10)
					if fate == 0 {
						return errors.New("the request is lost")
					}
					if err := do(); fate > 1 {
						return err
					}
					return errors.New("the reply is lost")
				}))
				wg.Go(func() {
					live(t, r, rng, fmt.Sprint("i", n), func(id portion.Identity, s State) {
						mu.Lock()
						defer mu.Unlock()
						if want[id] = s; s == "" {
							delete(want, id)
						}
					})
				})
			}
			wg.Wait()
			l, err := open(store).Read(t.Context(), 0)
			got := map[portion.Identity]State{}
			for _, e := range l.Entries {
				got[e.Identity] = e.State
			}
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("round %d: got %v, %v, want %v", round, got, err, want)
			}
		})
	}
}

// live runs part of the life of an ingester. It calls note with each state that the roster must record.
func live(t *testing.T, r *Roster, rng *rand.Rand, name string, note func(portion.Identity, State)) {
	now := id(name, 1)
	do := func(what func(context.Context, portion.Identity) (*List, error), id portion.Identity, s State) {
		version := r.Known().Version
		for {
			l, err := what(t.Context(), id)
			if err != nil {
				continue
			}
			if e := l.Find(id); (e == nil) != (s == "") || e != nil && e.State != s {
				t.Errorf("%s is %v after it was to be %q", id, e, s)
			}
			if l.Version < version {
				t.Errorf("version %d after %d", l.Version, version)
			}
			note(id, s)
			return
		}
	}
	serve := func(ctx context.Context, id portion.Identity) (*List, error) { return r.Serve(ctx, id, "") }
	do(serve, now, Serving)
	for range rng.IntN(6) {
		switch rng.IntN(4) {
		case 0:
			note(now, Lost)
			now.Incarnation[0]++
			do(serve, now, Serving)
		case 1:
			do(r.MarkLeaving, now, Leaving)
			do(r.Remove, now, "")
			do(serve, now, Serving)
		case 2:
			do(serve, now, Serving)
		case 3:
			if now.Incarnation[0] > 1 {
				do(r.Remove, id(name, now.Incarnation[0]-1), "")
			}
		}
	}
}
