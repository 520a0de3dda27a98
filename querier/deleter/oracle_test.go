package deleter

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// world is the brute-force model of a tenant.
type world struct {
	*rand.Rand
	traces  int
	sent    []span
	deleted map[int]bool
}

var users = []string{"alice", "bob", "carol", "dave"}

// spans returns spans of old and new traces, among them duplicates, late spans of deleted traces, and unfinished copies
// with another user.
func (w *world) spans(n int) (out []span) {
	known := map[[2]int]span{}
	for _, s := range w.sent {
		if !s.unfinished {
			known[[2]int{s.trace, s.id}] = s
		}
	}
	for w.traces += n / 3; len(out) < n; {
		id, user := 1+w.IntN(4), users[w.IntN(len(users))]
		s := span{w.IntN(w.traces), id, id - 1, "service of " + user, user, w.IntN(3000), false}
		key := [2]int{s.trace, s.id}
		if old, ok := known[key]; ok {
			if s = old; w.IntN(2) == 0 {
				s.user, s.unfinished = user, true
				w.sent = append(w.sent, s)
			}
		} else {
			known[key], w.sent = s, append(w.sent, s)
		}
		out = append(out, s)
	}
	return out
}

func (w *world) visible() []span {
	return without(w.sent, func(s span) bool { return w.deleted[s.trace] })
}

// request returns a random request, and whether it selects a trace with the given spans.
func (w *world) request() (r deletion.Record, ids []int, selects func([]span) bool) {
	user, other, from := users[w.IntN(len(users))], users[w.IntN(len(users))], w.IntN(2000)
	to := from + 1 + w.IntN(1000)
	has := func(spans []span, ok func(span) bool) bool {
		return slices.ContainsFunc(spans, func(s span) bool { return !s.unfinished && ok(s) })
	}
	isUser := func(s span) bool { return s.user == user }
	switch r = byQuery(fmt.Sprintf(`{ span.user = %q }`, user)); w.IntN(12) {
	case 0, 1:
		ids = w.Perm(w.traces + 5)[:1+w.IntN(w.traces/2)]
		return deletion.Record{Kind: deletion.ByIDs}, ids, func(spans []span) bool { return slices.Contains(ids, spans[0].trace) }
	case 2:
		return r, nil, func(spans []span) bool { return has(spans, isUser) }
	case 3:
		r.Start, r.End = at(from), at(to)
		return r, nil, func(spans []span) bool {
			return has(spans, func(s span) bool { return isUser(s) && from <= s.second && s.second < to })
		}
	case 4:
		r.Start, r.End, r.Overlap = at(from), at(to), true
		return r, nil, func(spans []span) bool {
			return has(spans, isUser) && has(spans, func(s span) bool { return s.second < to }) && has(spans, func(s span) bool { return s.second+1 >= from })
		}
	case 5:
		return byQuery(fmt.Sprintf(`{ span.user = %q } > { span.user = %q }`, user, other)), nil, func(spans []span) bool {
			return has(spans, func(p span) bool {
				return isUser(p) && has(spans, func(c span) bool { return c.parent == p.id && c.user == other })
			})
		}
	case 6:
		return byQuery(`{ } | count() = 1`), nil, func(spans []span) bool { return len(without(spans, func(s span) bool { return s.unfinished })) == 1 }
	case 9, 10:
		return byQuery(fmt.Sprintf(`{ span.user = %q && span.is.%s = true }`, user, other)), nil, func(spans []span) bool {
			return has(spans, func(s span) bool {
				return isUser(s) && slices.ContainsFunc(spans, func(c span) bool { return c.id == s.id && c.user == other })
			})
		}
	case 7, 8:
		name := []string{"prod", "test", ""}[w.IntN(3)]
		return byQuery(fmt.Sprintf(`{ span:environment = %q }`, name)), nil, func(spans []span) bool {
			return has(spans, func(s span) bool { return environmentOf(s) == name })
		}
	}
	return deletion.Record{Kind: deletion.All}, nil, func([]span) bool { return true }
}

// TestDeletionOracle pushes, merges and deletes at random, and compares every kind of answer with that of a
// querier which never had the deleted traces. It does so again after a rebuild and after a copy.
func TestDeletionOracle(t *testing.T) {
	rounds := effort.Rounds(t, 2, 4, 600)
	seed := testseed.New(t)
	for round := range rounds {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			w, l := &world{Rand: rand.New(rand.NewPCG(seed, uint64(round))), deleted: map[int]bool{}}, newLab(t)
			must(backend.Claim(t.Context(), l.store, backend.NewIdentity("c")))
			size := 40
			if round%6 == 1 { // its sets of IDs need runs
				size = 2000
			}
			p := l.start(nil)
			for step := range 3 {
				l.pushBlock(w.spans(size))
				l.pushBlock(w.spans(size))
				l.push(w.spans(size))
				answers(t, p.q) // fills the caches

				r, ids, selects := w.request()
				byTrace, matched := map[int][]span{}, 0
				for _, s := range w.visible() {
					byTrace[s.trace] = append(byTrace[s.trace], s)
				}
				for n, spans := range byTrace {
					if selects(spans) {
						w.deleted[n], matched = true, matched+1
					}
				}
				for _, n := range ids {
					w.deleted[n] = true
				}
				when := fmt.Sprintf("step %d, %s %s", step, r.Kind, r.Query)
				for _, r.DryRun = range []bool{true, false} {
					got := l.delete(p, r, ids...)
					if m := got.Match; got.State.Open() == r.DryRun || m.Traces != matched && !m.Estimated || m.Estimated && r.Kind == deletion.ByQuery {
						t.Fatalf("%s: %+v, want %d traces", when, got, matched)
					}
				}
				l.expect(when, p, answersFor(t, w.visible()))
				l.merge(p.o.Manifests, w.IntN(4), w.IntN(2) == 0)
			}
			l.pushBlock(w.spans(size))
			want := answersFor(t, w.visible())
			l.expect("with late spans", l.start(nil), want)

			must(l.manifests().Rebuild(t.Context(), acme, true))
			copied := new(backendtest.Memory)
			must(storecopy.Copy(t.Context(), l.store, copied, storecopy.Options{}))
			restarted := labOn(t, copied)
			restarted.expect("after a rebuild and a copy", restarted.start(nil), want)
		})
	}
}

// TestMergeRefusesAnOpenRequest keeps a request for all of a source's traces from deleting the destination's.
func TestMergeRefusesAnOpenRequest(t *testing.T) {
	from, to := newLab(t), newLab(t)
	for _, l := range []*lab{from, to} {
		must(backend.Claim(t.Context(), l.store, backend.NewIdentity("c")))
		l.pushBlock(callsOf(0, 3))
	}
	id := from.request(deletion.Record{Kind: deletion.All})
	_, err := storecopy.Copy(t.Context(), from.store, to.store, storecopy.Options{Merge: true})
	if err == nil || !strings.Contains(err.Error(), id.String()) || len(to.holding("acme/deletions/", "")) > 0 {
		t.Errorf("%v", err)
	}
}

// TestImportsDoNotBringTracesBack merges a backup into the store, and the store into a backup.
func TestImportsDoNotBringTracesBack(t *testing.T) {
	for _, r := range []deletion.Record{byQuery(`{ .user = "alice" }`), {Kind: deletion.All}} {
		l, spans := newLab(t), callsOf(0, 3300)
		must(backend.Claim(t.Context(), l.store, backend.NewIdentity("c")))
		l.pushBlock(spans[:100])
		l.pushBlock(spans[100:])
		backups := [2]*backendtest.Memory{{}, {}}
		for _, b := range backups {
			must(storecopy.Copy(t.Context(), l.store, b, storecopy.Options{}))
		}
		p := l.start(nil)
		p.recentTraces = 1 // the tombstone of the tenant names only the traces of one block
		l.delete(p, r)
		l.merge(p.o.Manifests, 2, true)
		var old []string
		for _, removed := range l.manifest().Removed {
			old = append(old, l.holding(backend.BlockPrefix(acme, removed.ID), "")...)
			must(p.o.Manifests.Commit(t.Context(), acme, manifest.Forget{Blocks: []ulid.ULID{removed.ID}}))
		}
		l.check(l.store.Delete(t.Context(), old...))
		later := callsOf(4000, 4010)
		l.pushBlock(later)
		want := answersFor(t, append(without(spans, func(s span) bool { return r.Kind == deletion.All || isAlice(s) }), later...))

		must(storecopy.Copy(t.Context(), l.store, backups[0], storecopy.Options{Merge: true}))
		must(storecopy.Copy(t.Context(), backups[1], l.store, storecopy.Options{Merge: true}))
		for name, store := range map[string]*backendtest.Memory{"the backup with the store merged in": backups[0], "the store with the backup merged in": l.store} {
			merged := labOn(t, store)
			merged.expect(fmt.Sprint(r.Kind, ": ", name), merged.start(nil), want)
		}
	}
}
