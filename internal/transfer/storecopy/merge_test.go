package storecopy_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/storage/archive"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// world is what the stores of a test have in common. Trace n has one span with a token, and starts at minute n.
type world struct {
	t      *testing.T
	minute int
	traces map[ulid.ULID]int // the trace in each block
	// redacted has the blocks whose span has no token.
	redacted map[ulid.ULID]bool
}

func newWorld(t *testing.T) *world {
	return &world{t: t, traces: map[ulid.ULID]int{}, redacted: map[ulid.ULID]bool{}}
}

func minute(n int) time.Time { return time.Date(2026, 1, 1, 0, n, 0, 0, time.UTC) }

func (w *world) tick() time.Time {
	w.minute++
	return minute(w.minute)
}

func spanOf(n int) []byte {
	return at.OTLP(at.Span{Trace: n, N: 1, Service: "shop", Start: minute(n), Attributes: map[string]any{"token": "secret"}})
}

// side is one store of a world.
type side struct {
	*world
	*at.Fixture
}

func (w *world) newSide() side {
	s := side{w, at.New(w.t)}
	at.Must(backend.Claim(w.t.Context(), s.Store, backend.NewIdentity("one")))
	s.Commit()
	return s
}

func (s side) copy() side {
	c := side{s.world, at.New(s.t)}
	must(s.t, run(s.t, s.Store, c.Store, storecopy.Options{}))
	return c
}

func (s side) state() *manifest.State { return at.Must(s.Manifest(s.t.Context(), at.Tenant)) }

func (s side) archive() *archive.Store {
	return archive.New(s.Store, archive.DefaultConfig(), s.Manifest)
}

func (s side) push() *manifest.Entry {
	e := s.AddBlock(s.tick(), spanOf(s.minute))
	s.traces[e.ID] = s.minute
	return e
}

func (s side) keep() {
	note, n := archive.Note{At: s.tick().UnixMilli()}, s.minute
	at.Must(s.archive().Add(s.t.Context(), at.Tenant, at.ID(n), note, func(context.Context) (*trace.Trace, error) { return trace.Assemble(spanOf(n)) }))
}

func (s side) save(name string) {
	must(s.t, s.Store.Put(s.t.Context(), string(at.Tenant)+"/"+name, []byte(s.tick().String())))
}

// delete adds a tombstone with its receipt.
func (s side) delete(kind deletion.Kind, add manifest.AddTombstone, state deletion.State) ulid.ULID {
	ctx := s.t.Context()
	add.ID = cmp.Or(add.ID, ulid.Make())
	must(s.t, deletion.Create(ctx, s.Store, &deletion.Record{ID: add.ID, Tenant: at.Tenant, Kind: kind, Attribute: add.Attribute}))
	at.Must(s.Manifests.AddTombstone(ctx, at.Tenant, add))
	at.Must(deletion.Update(ctx, s.Store, at.Tenant, add.ID, func(r *deletion.Record) error { r.State = state; return nil }))
	return add.ID
}

func (s side) clear(state deletion.State) ulid.ULID {
	add := manifest.AddTombstone{StoredBefore: s.tick().UnixNano()}
	for _, e := range s.state().Blocks {
		add.Blocks = append(add.Blocks, e.ID)
	}
	return s.delete(deletion.All, add, state)
}

func (s side) redact(state deletion.State) {
	s.delete(deletion.All, manifest.AddTombstone{Attribute: "span.token", StartedBefore: uint64(s.tick().UnixNano())}, state)
	for _, e := range s.state().Blocks {
		if state != deletion.Finished || e.RollupsOnly() {
			continue
		}
		rewritten := *e
		rewritten.ID, rewritten.AppliedTombstones = ulid.Make(), s.state().LastTombstone
		s.redacted[rewritten.ID] = true
		for _, name := range e.Objects() {
			data, _, err := s.Store.Read(s.t.Context(), backend.BlockPrefix(at.Tenant, e.ID)+name, "")
			must(s.t, err)
			must(s.t, s.Store.Put(s.t.Context(), backend.BlockPrefix(at.Tenant, rewritten.ID)+name, data))
		}
		s.replace(e, &rewritten)
	}
}

func (s side) replace(old, e *manifest.Entry) {
	s.traces[e.ID] = s.traces[old.ID]
	s.Commit(manifest.Replace{Job: ulid.Make(), Inputs: []ulid.ULID{old.ID}, Outputs: []*manifest.Entry{e}, Why: manifest.Merged, BegunAt: s.state().Version})
}

// thin replaces a block with one that has only the rollups of its span.
func (s side) thin(e *manifest.Entry) {
	s.replace(e, &manifest.Entry{ID: ulid.Make(), Committed: e.Committed, Normal: manifest.Part{MinStart: e.Normal.MinStart, MaxStart: e.Normal.MaxStart, MaxEnd: e.Normal.MaxEnd}})
}

// fact is something that a user can see in a store.
type fact struct {
	kind  string
	trace int
}

// facts returns how often each fact is true. Only "counted" can be true twice, which is wrong.
func (s side) facts() map[fact]int {
	ctx, state, facts := s.t.Context(), s.state(), map[fact]int{}
	for _, e := range state.Blocks {
		n := s.traces[e.ID]
		if e.RollupsOnly() {
			facts[fact{"counted", n}]++
			continue
		}
		if s.names(n) {
			continue
		}
		facts[fact{"counted", n}] += 1 - facts[fact{"span", n}] // queries recognize duplicate rows
		facts[fact{"span", n}] = 1
		if !s.redacted[e.ID] && !slices.ContainsFunc(state.Tombstones, func(t manifest.Tombstone) bool { return t.StartedBefore > e.Normal.MinStart }) {
			facts[fact{"token", n}] = 1
		}
	}
	for n := range s.minute + 1 {
		data, _, err := s.archive().Read(ctx, at.Tenant, at.ID(n))
		must(s.t, err)
		if data != nil {
			facts[fact{"archived", n}] = 1
		}
		if bytes.Contains(data, []byte("secret")) {
			facts[fact{"archived token", n}] = 1
		}
	}
	for key, text := range objects(s.t, s.Store) {
		if strings.Contains(key, "/state/") || strings.HasSuffix(key, "overrides.json") {
			facts[fact{key + text, 0}] = 1
		}
	}
	return facts
}

// names reports whether a deletion names a trace, or a block that held it, by its ID.
func (s side) names(n int) bool {
	state := s.state()
	return slices.ContainsFunc(state.Tombstones, func(t manifest.Tombstone) bool { return slices.Contains(t.Traces, at.ID(n)) }) ||
		slices.ContainsFunc(state.Removed, func(r manifest.Removed) bool { return r.Why == manifest.Dropped && s.traces[r.ID] == n && !s.holds(n) })
}

func (s side) holds(n int) bool {
	return slices.ContainsFunc(s.state().Blocks, func(e *manifest.Entry) bool { return s.traces[e.ID] == n })
}

func (s side) step(r *rand.Rand) {
	blocks := s.state().Blocks
	state := []deletion.State{deletion.Finished, deletion.Finished, deletion.Purging}[r.IntN(3)]
	switch n := r.IntN(20); {
	case n < 4:
		s.keep()
	case n < 6:
		s.save([]string{"state/queries", "state/stored_rules", "overrides.json"}[r.IntN(3)])
	case n < 7:
		s.clear(state)
	case n < 8:
		s.redact(state)
	case n < 9 && s.minute > 0:
		s.delete(deletion.ByIDs, manifest.AddTombstone{Traces: []trace.ID{at.ID(1 + r.IntN(s.minute))}}, state)
	case n < 13 && len(blocks) > 0:
		if e := blocks[r.IntN(len(blocks))]; !e.RollupsOnly() && !s.names(s.traces[e.ID]) {
			s.thin(e)
		}
	default:
		s.push()
	}
}

// TestMergeOracle merges stores with random histories, which may begin with a common one.
func TestMergeOracle(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	seen := map[string]bool{}
	for round := 0; round < 40 || len(seen) < 3; round++ {
		w, related := newWorld(t), r.IntN(2) == 0
		src, dst := w.newSide(), w.newSide()
		if related {
			for range 5 {
				src.step(r)
			}
			dst = src.copy()
		}
		for range 10 {
			[]side{src, dst}[r.IntN(2)].step(r)
		}
		seen[checkMerge(t, src, dst, storecopy.Options{Merge: true, Distinct: !related && r.IntN(2) == 0, Concurrency: 2})] = true
		if t.Failed() {
			t.Fatalf("in round %d", round)
		}
	}
}

// checkMerge merges twice, and returns the outcome.
func checkMerge(t *testing.T, src, dst side, o storecopy.Options) (outcome string) {
	t.Helper()
	from, before, objectsBefore := src.facts(), dst.facts(), objects(t, dst.Store)
	named := map[int]bool{}
	for n := 1; n <= src.minute; n++ {
		named[n] = src.names(n) || dst.names(n)
	}
	res, err := storecopy.Copy(t.Context(), src.Store, dst.Store, o)
	if errors.Is(err, storecopy.ErrRefused) {
		if !maps.Equal(objectsBefore, objects(t, dst.Store)) {
			t.Errorf("the destination has changed: %v", err)
		}
		return "refused"
	}
	must(t, err)
	after := dst.facts()
	for f := range before {
		redactedThere := f.kind == "token" && from[fact{"span", f.trace}] > from[f]
		if after[f] == 0 && !named[f.trace] && !redactedThere {
			t.Errorf("the destination has lost %v", f)
		}
	}
	for f := range from {
		if after[f] == 0 && !named[f.trace] && len(res.Omitted) == 0 {
			t.Errorf("%v was not copied, and the merge does not say so", f)
		}
	}
	for f, times := range after {
		if times > 1 || before[f]+from[f] == 0 || f.kind == "span" && before[f] == 0 && named[f.trace] {
			t.Errorf("%v is true %d times, and was %d times before", f, times, before[f])
		}
	}
	if o.Distinct && slices.ContainsFunc(res.Omitted, func(left storecopy.Omission) bool { return strings.Contains(left.Text, "stored before") }) {
		t.Errorf("blocks of a distinct store were left out: %v", res.Omitted)
	}
	o.Distinct = false
	if err := run(t, src.Store, dst.Store, o); err != nil || !maps.Equal(after, dst.facts()) || !maps.Equal(from, src.facts()) {
		t.Errorf("the second merge has changed something: %v", err)
	}
	return fmt.Sprint("omitted: ", len(res.Omitted) > 0)
}

func TestMergeCases(t *testing.T) {
	const refused = storecopy.Cause(-1)
	type causes = []storecopy.Cause
	for name, c := range map[string]struct {
		history         func(src, dst side)
		plain, distinct causes
	}{
		"other data": {func(src, dst side) { src.push(); src.keep(); src.save("state/queries"); dst.push(); dst.keep() }, nil, nil},
		"the source was cleared": {func(src, dst side) {
			dst.push()
			dst.keep()
			dst.save("state/queries")
			src.clear(deletion.Purging)
			src.push()
		}, nil, nil},
		"the source has not purged its queries": {func(src, dst side) { dst.push(); src.save("state/queries"); src.clear(deletion.Purging) },
			causes{storecopy.TenantDeleted}, causes{storecopy.TenantDeleted}},
		"the destination was cleared": {func(src, dst side) { src.push(); src.keep(); dst.clear(deletion.Finished) },
			causes{storecopy.TenantDeleted, storecopy.TenantDeleted}, nil},
		"the source was redacted":      {func(src, dst side) { dst.push(); src.push(); src.redact(deletion.Finished) }, causes{refused}, nil},
		"the source is being redacted": {func(src, dst side) { dst.keep(); src.push(); src.redact(deletion.Purging) }, causes{refused}, causes{refused}},
		"both were redacted": {func(src, dst side) {
			dst.push()
			src.push()
			src.redact(deletion.Purging)
			dst.redact(deletion.Purging)
		}, nil, nil},
		"the destination was redacted":     {func(src, dst side) { src.push(); dst.redact(deletion.Finished) }, causes{storecopy.Redacted}, causes{storecopy.Redacted}},
		"the destination is matching":      {func(src, dst side) { src.push(); dst.clear(deletion.Matching) }, causes{refused}, causes{refused}},
		"both have saved queries":          {func(src, dst side) { src.save("state/queries"); dst.save("state/queries") }, causes{storecopy.Differs}, causes{storecopy.Differs}},
		"both have thinned the same time":  {func(src, dst side) { src.thin(src.push()); dst.thin(dst.pushAlso()) }, causes{storecopy.Thinned}, nil},
		"both have thinned another time":   {func(src, dst side) { src.thin(src.push()); dst.thin(dst.push()) }, nil, nil},
		"the source has lost a block":      {func(src, dst side) { dst.push(); src.unlist(src.push()) }, causes{storecopy.Unlisted}, causes{storecopy.Unlisted}},
		"the source has deleted a service": {func(src, dst side) { dst.thin(dst.push()); src.deleteRollups() }, causes{refused}, nil},
	} {
		for distinct, want := range map[bool]causes{false: c.plain, true: c.distinct} {
			t.Run(fmt.Sprint(name, ", distinct ", distinct), func(t *testing.T) {
				w := newWorld(t)
				src, dst := w.newSide(), w.newSide()
				c.history(src, dst)
				before := dst.facts()
				got := causes{refused}
				res, err := storecopy.Copy(t.Context(), src.Store, dst.Store, storecopy.Options{Merge: true, Distinct: distinct})
				if !errors.Is(err, storecopy.ErrRefused) {
					must(t, err)
					got = nil
					for _, left := range res.Omitted {
						got = append(got, left.Cause)
					}
				}
				if !slices.Equal(got, want) {
					t.Fatalf("got %v, want %v: %+v, %v", got, want, res, err)
				}
				after := dst.facts()
				if got == nil {
					maps.Copy(before, src.facts())
				}
				for f := range before {
					if after[f] == 0 {
						t.Errorf("the destination lacks %v", f)
					}
				}
				if slices.ContainsFunc(dst.state().Tombstones, func(t manifest.Tombstone) bool { return len(t.Rollups) > 0 }) {
					t.Error("the source's deletion selects the destination's rollups")
				}
			})
		}
	}
}

// pushAlso stores another trace of the current minute.
func (s side) pushAlso() *manifest.Entry {
	e := s.AddBlock(minute(s.minute), at.OTLP(at.Span{Trace: 1000, N: 1, Service: "shop", Start: minute(s.minute)}))
	s.traces[e.ID] = 1000
	return e
}

// unlist leaves the objects of a block in the store, without any record in the manifest.
func (s side) unlist(e *manifest.Entry) {
	s.Commit(manifest.Expire{Blocks: []ulid.ULID{e.ID}})
	s.Commit(manifest.Forget{Blocks: []ulid.ULID{e.ID}})
}

func (s side) deleteRollups() {
	rows := deletion.NewRollupSelection(deletion.RowService, 0, 1<<30, s.tick().UnixNano()).With([]uint64{1})
	s.delete(deletion.ByQuery, manifest.AddTombstone{Rollups: rows}, deletion.Finished)
}

// A purge and the stored findings follow the receipt and the tombstone, and a rebuild follows its backup.
func TestMergedDeletionOfATenantSparesTheDestination(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	src, dst := w.newSide(), w.newSide()
	dst.keep()
	id := src.clear(deletion.Purging)
	must(t, run(t, src.Store, dst.Store, storecopy.Options{Merge: true}))
	at.Must(dst.Manifests.Rebuild(ctx, at.Tenant, true))
	r := at.Must(deletion.Get(ctx, dst.Store, at.Tenant, id))
	if r.DeletesTenant() || len(r.Purge.Notes) != 1 || dst.state().Tombstone(id).StoredBefore != 0 || dst.facts()[fact{"archived", 1}] != 1 {
		t.Errorf("receipt %+v, tombstone %+v, data %v", r, dst.state().Tombstone(id), dst.facts())
	}
}

// The source's retention rules must not take effect at once for the destination's data, nor the other way round.
func TestMergeDelaysShorterRetentionRules(t *testing.T) {
	const day = 24 * time.Hour
	rules := func(keep time.Duration) retention.Rules {
		return retention.Rules{List: []retention.Rule{{Query: "{}", Retention: keep, Share: block.WholeShare}}}
	}
	for _, c := range []struct{ source, configured, want time.Duration }{{time.Hour, time.Hour, 14 * day}, {90 * day, time.Hour, 90 * day}} {
		w, ctx := newWorld(t), t.Context()
		src, dst := w.newSide(), w.newSide()
		dst.push()
		must(t, retention.Write(ctx, src.Store, at.Tenant, &retention.History{Current: rules(c.source)}))
		must(t, run(t, src.Store, dst.Store, storecopy.Options{Merge: true}))
		h, _ := at.Must(retention.Read(ctx, dst.Store, at.Tenant)).With(rules(c.configured), 14*day, time.Now(), day)
		if got := h.Policy(14 * day).Longest(); got != c.want {
			t.Errorf("%+v: traces are kept for %v", c, got)
		}
	}
}

// TestCopyReplacesOnlyWhatIsOutdated has sources from which a copy must not delete the destination's data.
func TestCopyReplacesOnlyWhatIsOutdated(t *testing.T) {
	erase := func(s side, prefix string) {
		for key := range objects(t, s.Store) {
			if strings.HasPrefix(key, prefix) {
				must(t, s.Store.Delete(t.Context(), key))
			}
		}
	}
	for name, c := range map[string]struct {
		change func(copied side)
		o      storecopy.Options
		says   string // if it is refused
	}{
		"an emptied source":         {func(s side) { erase(s, "") }, storecopy.Options{}, "is empty"},
		"a lost tenant":             {func(s side) { erase(s, "shop/manifest/"); erase(s, "shop/blocks/") }, storecopy.Options{}, "has lost tenant shop"},
		"a merge from nothing":      {func(s side) { erase(s, "") }, storecopy.Options{Merge: true}, ""},
		"a merge after expiry":      {func(s side) { s.Commit(manifest.Expire{Blocks: []ulid.ULID{s.state().Blocks[0].ID}}) }, storecopy.Options{Merge: true}, ""},
		"copies are never distinct": {func(s side) { s.push() }, storecopy.Options{Merge: true, Distinct: true}, "omit --distinct"},
	} {
		for _, back := range []bool{false, true} {
			src := newWorld(t).newSide()
			src.push()
			src.save("state/queries")
			dst := src.copy()
			if back {
				src, dst = dst, src
			}
			c.change(src)
			before := dst.facts()
			err := run(t, src.Store, dst.Store, c.o)
			if (c.says != "") != errors.Is(err, storecopy.ErrRefused) || !strings.Contains(fmt.Sprint(err), c.says) || !maps.Equal(before, dst.facts()) {
				t.Errorf("%s, back %t: %v", name, back, err)
			}
		}
	}

	w := newWorld(t)
	first, second := w.newSide(), w.newSide()
	first.push()
	second.clear(deletion.Finished)
	must(t, run(t, first.Store, second.Store, storecopy.Options{Merge: true}))
	if err := run(t, second.Store, first.Store, storecopy.Options{}); !errors.Is(err, storecopy.ErrRefused) {
		t.Errorf("an incomplete merge replaces its source: %v", err)
	}
}

func TestIncompleteBlocksAreNamed(t *testing.T) {
	for _, c := range []struct {
		lost []string
		cut  string
	}{{lost: []string{"data.parquet"}}, {lost: []string{"meta.json"}}, {lost: []string{"bloom-0"}}, {lost: []string{"meta.json", "index", "data.parquet", "bloom-0"}}, {cut: "index"}, {cut: "data.parquet"}} {
		w, ctx := newWorld(t), t.Context()
		src, other := w.newSide(), w.newSide()
		other.push()
		whole, damaged := src.push().ID, src.push().ID
		earlier, prefix := src.copy(), backend.BlockPrefix(at.Tenant, damaged)
		for _, name := range c.lost {
			must(t, src.Store.Delete(ctx, prefix+name))
		}
		if c.cut != "" {
			must(t, src.Store.Put(ctx, prefix+c.cut, []byte("cut")))
		}
		for merge, dst := range map[bool]side{true: other, false: {w, at.New(t)}} {
			for range 2 {
				left := at.Must(storecopy.Copy(ctx, src.Store, dst.Store, storecopy.Options{Merge: merge})).Omitted
				if len(left) != 1 || left[0].Cause != storecopy.Incomplete || !strings.Contains(left[0].Text, damaged.String()) {
					t.Errorf("%v, merge %t: %v", c, merge, left)
				}
			}
		}
		if s := other.state(); s.Block(damaged) != nil || s.Block(whole) == nil {
			t.Errorf("%v: the merge has added the wrong blocks", c)
		}
		if err := run(t, src.Store, earlier.Store, storecopy.Options{}); !errors.Is(err, storecopy.ErrRefused) || !strings.Contains(err.Error(), damaged.String()) {
			t.Errorf("%v: over a whole copy: %v", c, err)
		}
		before := objects(t, earlier.Store)
		must(t, run(t, src.Store, earlier.Store, storecopy.Options{Merge: true}))
		if after := objects(t, earlier.Store); after[prefix+c.cut] != before[prefix+c.cut] || earlier.state().Block(damaged) == nil {
			t.Errorf("%v: a merge has damaged a whole copy", c)
		}
	}
}

// TestMergeReportsARedactionOfSharedBlocks merges a store into its copy, which has since rewritten their block.
func TestMergeReportsARedactionOfSharedBlocks(t *testing.T) {
	src := newWorld(t).newSide()
	src.push()
	dst := src.copy()
	dst.redact(deletion.Finished)
	if outcome := checkMerge(t, src, dst, storecopy.Options{Merge: true, Concurrency: 2}); outcome != "omitted: true" {
		t.Errorf("the outcome is %q", outcome)
	}
}
