package querier_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// notes holds corrections in memory. Outdated corrections stay, to catch a query that uses the wrong ones.
type notes map[corrections.Name][]byte

func (n notes) Blocks() []ulid.ULID { return nil }

func (n notes) Kind() corrections.Kind { return "" }

func (n notes) Wants(_ *manifest.Entry, name corrections.Name) bool {
	_, has := n[name]
	return !has
}

func (n notes) Put(_ context.Context, name corrections.Name, counts []byte) error {
	n[name] = counts
	return nil
}

func (s *memoryBlocks) MayHave(corrections.Kind, *manifest.Entry) bool { return s.notes != nil }

func (s *memoryBlocks) Correction(_ context.Context, _ tenant.ID, n corrections.Name) ([]byte, bool) {
	counts, ok := s.notes[n]
	return counts, ok
}

// storeCorrections stores corrections as the compactor does. No query may run meanwhile.
func (s *memoryBlocks) storeCorrections(ctx context.Context) (more bool, err error) {
	if s.notes == nil {
		s.notes = notes{}
	}
	return offline.StoreCorrections(derived.NewContext(ctx, nil), s, nil, tenant.Single, s.notes)
}

func (f *fleet) note() {
	if more, err := f.blocks.storeCorrections(f.t.Context()); more || err != nil {
		f.t.Fatal(more, err)
	}
}

func readsSpans(plan []traceql.PlanStep) bool {
	return slices.ContainsFunc(plan, func(s traceql.PlanStep) bool {
		return s.Step == "count traces of several sources" || s.Step == "read links"
	})
}

// TestStoredCorrectionsOracle stores corrections now and then while spans arrive, and queries with cold
// queriers. Right after storing, a querier must not compute any corrections unless there are live spans.
func TestStoredCorrectionsOracle(t *testing.T) {
	seed, spared := testseed.New(t), 0
	for round := range minutesRounds(t) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := newFleet(t, rng)
		for change := range 25 {
			f.change()
			noted := rng.IntN(2) == 0
			if noted {
				f.note()
			}
			twoParts := slices.ContainsFunc(f.blocks.list(), func(e *manifest.Entry) bool { return e.Normal.Traces > 0 && e.OutOfWindow.Traces > 0 })
			noted = noted && len(f.inLive[0])+len(f.inLive[1])+len(f.deleted) == 0 && !twoParts
			all := f.traces(nil)
			for range 3 {
				ctx, req := t.Context(), rollupstest.RandomRequest(rng, minutesBegin)
				if req.Attributes, req.Explain = nil, true; rng.IntN(3) > 0 {
					req.Subject = rollups.Edges
				}
				if rng.IntN(5) == 0 {
					ctx = redact.NewContext(ctx, redact.Parse("n1"))
				}
				got, err := pick(rng, f.querier, newCaching(f.live, f.blocks, 1<<20)).Rollups(ctx, tenant.Single, req)
				if err != nil || !got.Completeness.Complete() {
					t.Fatalf("round %d, change %d: %v, %+v", round, change, err, got)
				}
				if how := f.differs(ctx, req, got, all); how != "" {
					t.Fatalf("round %d, change %d: %s", round, change, how)
				}
				if noted && redact.FromContext(ctx) == nil {
					if spared++; readsSpans(got.Plan) {
						t.Fatalf("round %d, change %d: spans are read: %v", round, change, got.Plan)
					}
				}
			}
		}
	}
	if spared == 0 && effort.AtLeast(t, effort.Full) {
		t.Error("corrections were never all noted")
	}
}

// callsBetweenBlocks has two client spans in one block each. A third block has their servers and a span
// that links to one of them.
func callsBetweenBlocks(t *testing.T) *fleet {
	f := newFleet(t, rand.New(rand.NewPCG(1, 0)))
	for _, spans := range [][][]byte{
		{callOfTrace(t, 1, false, 0, time.Second), linkingSpan(t, "shop", 3, 0)},
		{callOfTrace(t, 2, false, 2*time.Minute, time.Second)},
		{callOfTrace(t, 1, true, 4*time.Minute, time.Second), callOfTrace(t, 2, true, 4*time.Minute, time.Second), linkingSpan(t, "mail", 4, 240, 3)},
	} {
		f.blocks.writeGroups(t, f.rng, setOf(t, slices.Concat(spans...)), 100, 0)
		f.inBlock[nil] = append(f.inBlock[nil], spans...)
	}
	return f
}

func TestCorrectionsOfImportedSpans(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(1, 0)))
	for _, spans := range [][]byte{
		slices.Concat(callOfTrace(t, 1, false, 0, time.Second), linkingSpan(t, "shop", 3, 0)),
		slices.Concat(callOfTrace(t, 1, true, time.Minute, time.Second), linkingSpan(t, "mail", 4, 240, 3)),
	} {
		set := columns.New("imported", columns.DefaultOptions())
		if _, err := set.Append(spans, uint64(minutesBegin.AddDate(0, 1, 0).UnixNano())); err != nil {
			t.Fatal(err)
		}
		if e := f.blocks.writeGroups(t, f.rng, set, 100, 0); !corrections.IsOutOfWindow(e) {
			t.Fatalf("the block has %d normal traces", e.Normal.Traces)
		}
		f.inBlock[nil] = append(f.inBlock[nil], spans)
	}
	f.note()
	req := allMinutes(rollups.Edges)
	got, err := newCaching(f.live, f.blocks, 1<<20).Rollups(t.Context(), tenant.Single, req)
	if err != nil {
		t.Fatal(err)
	}
	if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" || readsSpans(got.Plan) {
		t.Errorf("%s, with the plan %v", how, got.Plan)
	}
}

// releasedDialects is the ID of the dialects of 0.6.0.
const releasedDialects = 2

// dialectsShift returns how much a digest of rules has changed with the dialects since 0.6.0. format has the text that is
// hashed, with a verb for their ID.
func dialectsShift(format string) uint64 {
	digest := func(dialects int) uint64 {
		h := fnv.New64a()
		fmt.Fprintf(h, format, dialects)
		return h.Sum64()
	}
	return digest(dialect.Current().ID()) - digest(releasedDialects)
}

// sinceRelease is all that may have changed the digest of a correction since 0.6.0.
var sinceRelease = corrections.CopiesRule + dialectsShift(fmt.Sprintf("1/1/%d/%d/%%d", rollups.OutcomeGraph, rollups.OutcomeFacts))

// notedVersion2 holds the corrections of callsBetweenBlocks, as 0.6.0 has stored them under names without sinceRelease. Any
// other change of their names or counts needs a new format version.
var notedVersion2 = notes{
	{Block: ulid.ULID{15: 1}, Kind: "links2", Digest: 0x923ebe2c84860416 + sinceRelease}: nil,
	{Block: ulid.ULID{15: 2}, Kind: "links2", Digest: 0x923ebe2c84860416 + sinceRelease}: nil,
	{Block: ulid.ULID{15: 3}, Kind: "links2", Digest: 0x923ebe2c84860416 + sinceRelease}: fromHex("1f000000000000f03f00000000000473686f7000046d61696c000000000000000f9ce8850e020000000500d00ffe0200"),
	{Block: ulid.ULID{15: 3}, Kind: "split2", Digest: 0xbc306efd3e3b5f04 + sinceRelease}: fromHex("30000000000000f03f00000000000473686f70000977617265686f757365000c7669727475616c5f6e6f646500000000082398e8850e010000000901ffa7d6b907c50f010102010000000901ffa7d6b907c50f0101" +
		"20000000000000f03f00000000000473686f70000573746f636b00000000000000139ce8850e04000000090080d0acf30ec50f0401"),
}

func fromHex(s string) []byte {
	b, err := hex.DecodeString(s)
	if err != nil {
		panic(err)
	}
	return b
}

// TestCorrectionsVersion2 checks that stored corrections serve every minute, including minutes in which
// their block has no span. Unreadable corrections are computed again.
func TestCorrectionsVersion2(t *testing.T) {
	f, ctx, kept := callsBetweenBlocks(t), t.Context(), notedVersion2
	f.note()
	maps.DeleteFunc(f.blocks.notes, func(n corrections.Name, _ []byte) bool { return isDay(n) })
	if !maps.EqualFunc(f.blocks.notes, kept, func(a, b []byte) bool { return len(a) == len(b) }) { // series are in any order
		for n, counts := range f.blocks.notes {
			t.Errorf("{Block: ulid.ULID{15: %d}, Kind: %q, Digest: %#x}: fromHex(%q),", n.Block[15], n.Kind, n.Digest, hex.EncodeToString(counts))
		}
	}
	cut := notes{}
	for n, counts := range kept {
		cut[n] = append(slices.Clone(counts), 1)
	}
	for _, f.blocks.notes = range []notes{kept, cut} {
		for minute := range rollups.Minute(5) {
			req := allMinutes(rollups.Edges)
			req.From += minute
			req.To = req.From + 1
			got, err := newCaching(f.live, f.blocks, 1<<20).Rollups(ctx, tenant.Single, req)
			if err != nil {
				t.Fatal(err)
			}
			if how := f.differs(ctx, req, got, f.traces(nil)); how != "" {
				t.Error(how)
			}
			if sound := maps.EqualFunc(f.blocks.notes, kept, slices.Equal); sound && readsSpans(got.Plan) {
				t.Errorf("minute %d: spans are read: %v", minute, got.Plan)
			}
		}
	}
}

// TestCorrectionsNearLiveSpans checks that corrections are not requested for links that may point to live
// spans. Each refresh would repeat that request.
func TestCorrectionsNearLiveSpans(t *testing.T) {
	f := callsBetweenBlocks(t)
	f.note()
	q := newCaching(f.live, f.blocks, 1<<20)
	for n, want := range []int{1, 0} { // the split traces
		if _, err := f.live.sets[0].Append(linkingSpan(t, "other", byte(9+n), 0), base); err != nil {
			t.Fatal(err)
		}
		got, err := q.Rollups(t.Context(), tenant.Single, allMinutes(rollups.Edges))
		if err != nil {
			t.Fatal(err)
		}
		if asked := slices.DeleteFunc(got.Plan, func(s traceql.PlanStep) bool { return s.Step != "read corrections" }); len(asked) != want {
			t.Errorf("query %d asks for %v, want %d", n, asked, want)
		}
	}
}

// TestCorrectionsOfFailingBlock makes a block fail after any number of reads. The block must be reported,
// and no wrong correction may be stored.
func TestCorrectionsOfFailingBlock(t *testing.T) {
	for reads, failed := int64(0), true; failed; reads++ {
		f := callsBetweenBlocks(t)
		e := f.blocks.list()[0]
		o := f.blocks.objects(e.ID)
		o.read = func() { o.fail.Store(o.gets.Load() >= reads) }
		_, err := f.blocks.storeCorrections(t.Context())
		if failed = err != nil; failed && !strings.Contains(err.Error(), e.ID.String()) || !failed && reads == 0 {
			t.Fatalf("after %d reads: %v", reads, err)
		}
		o.read = nil
		o.fail.Store(false)
		req := allMinutes(rollups.Edges)
		got, err := newCaching(f.live, f.blocks, 1<<20).Rollups(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" {
			t.Fatalf("after %d reads: %s", reads, how)
		}
	}
}
