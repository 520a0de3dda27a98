package querier

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash/maphash"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/copies"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/traceindex"
)

// piece is what some spans that never change add to minutes.
type piece struct {
	set  copies.Key
	kind pieceKind
	// depends is a digest of all else that it was made of, so that it is not found when that has changed.
	depends uint64
}

type pieceKind uint8

const (
	ownPiece       pieceKind = iota // the spans of the set, as if there were no others
	unindexedPiece                  // those of them that the index leaves out
	copiesPiece                     // less the copies among them
	splitPiece                      // traces whose last fragment they have, less their fragments
	linksPiece                      // calls that their links tell of
	noLinksPiece                    // there if they have no links at all
	ownLinksPiece                   // their links, and what these lead to among them: not counts
	rootsPiece                      // not counts: a byte if a trace whose last fragment they have has a span that only seems a root
	tracesPiece                     // not of minutes, and of no set: split traces, see split_counts.go
	grownPiece                      // all spans of live columns, see minutes_live.go
)

// pieces are those that one request finds and leaves. A piece is kept twice: as it was counted, which
// serves other requests, and in the view of this one, which is mostly a few numbers.
type pieces struct {
	cache  *countsCache
	tenant tenant.ID
	fine   namedView // in which spans are counted
	finest namedView // the same with the names of operations
	// The view of the request, and the same for pieces that lie within one step: those serve any step.
	stepped, whole namedView
}

// namedView is a view with a hash of it, and of which spans count for what.
type namedView struct {
	minutes.View
	name [32]byte
}

// viewed is a piece in the view of a request. The minutes of its points count from at.
type viewed struct {
	series minutes.Packed
	at     minutes.Minute
}

func newPieces(p *plan, req *minutes.Request) pieces {
	fine := minutes.Finest
	if req.Subject == minutes.Operations && req.By&minutes.ByName == 0 { // names may be as many as the spans
		fine.By &^= minutes.ByName
	}
	reader, deleted := "all", uint64(0)
	if p.reader != nil && (req.Subject == minutes.Edges || len(req.Attributes) > 0) { // everybody sees the rest
		reader = "namespaces " + p.reader.String()
	}
	if p.excludesAny() {
		for id := range p.deleted() {
			deleted += maphash.Comparable(digestSeed, id)
		}
	}
	named := func(v minutes.View) namedView {
		return namedView{v, sha256.Sum256(fmt.Appendf(nil, "%d %#v %x %v %q %#v", req.Subject, req.Attributes, deleted, p.shard, reader, v))}
	}
	whole := req.View()
	whole.Step, whole.Phase = 0, 0
	return pieces{p.querier.counts, p.tenant, named(fine), named(minutes.Finest), named(req.View()), named(whole)}
}

var digestSeed = maphash.MakeSeed()

// digest is what a set adds to a sum that stands for several. That of a block is part of a format: corrections are
// stored under such sums.
func (s *spanSet) digest() uint64 {
	if s.live() {
		return maphash.Comparable(digestSeed, s.Key)
	}
	h := traceindex.Hash((*trace.ID)(&s.Block))
	if s.OutOfWindow {
		h = ^h
	}
	return traceindex.Digest(h) + h // the hash alone is nearly linear in the ID
}

// viewFor returns the view of a piece whose spans start within an extent, and where its minutes count from.
func (s *pieces) viewFor(starts extent) (*namedView, minutes.Minute) {
	first, ok := s.stepped.StepOf(minutes.OfNanos(starts.from))
	if last, _ := s.stepped.StepOf(minutes.OfNanos(starts.to)); ok && first == last {
		return &s.whole, first
	}
	return &s.stepped, 0
}

func (s *pieces) get(p piece, v *namedView) (minutes.Packed, bool) {
	if s.cache != nil {
		if e := s.cache.get(countsKey{tenant: s.tenant, query: v.name, piece: p}); e != nil {
			return e.packed, true
		}
	}
	return nil, false
}

func (s *pieces) keep(p piece, v *namedView, list minutes.Packed) {
	if s.cache != nil && int64(cap(list)) <= s.cache.largest() {
		s.cache.put(&keptCounts{key: countsKey{tenant: s.tenant, query: v.name, piece: p}, packed: list})
	}
}

// counted returns a piece as it was counted.
func (s *pieces) counted(p piece) (minutes.Packed, bool) { return s.get(p, &s.fine) }

func (s *pieces) keepCounted(p piece, list minutes.Packed) { s.keep(p, &s.fine, list) }

// find returns a piece in the view of the request, if it is known.
func (s *pieces) find(p piece, starts extent) (viewed, bool) {
	v, at := s.viewFor(starts)
	if list, ok := s.get(p, v); ok {
		return viewed{list, at}, true
	}
	list, ok := s.counted(p)
	if !ok {
		return viewed{}, false
	}
	return s.view(p, starts, list), true
}

// view returns a piece, given as it was counted, in the view of the request, and keeps that.
func (s *pieces) view(p piece, starts extent, counted minutes.Packed) viewed {
	t := s.newTable(starts)
	t.Add(counted)
	return s.keepViewed(p, starts, t)
}

// newTable returns a table for keepViewed.
func (s *pieces) newTable(starts extent) *minutes.Table {
	v, _ := s.viewFor(starts)
	return minutes.NewTable(v.View)
}

func (s *pieces) keepViewed(p piece, starts extent, t *minutes.Table) viewed {
	v, at := s.viewFor(starts)
	list := t.Pack()
	s.keep(p, v, list)
	return viewed{list, at}
}

// finish returns a piece that was counted in the view of the request. Unless it is whole it is not kept.
func (s *pieces) finish(p piece, starts extent, counted *minutes.Table, whole bool) viewed {
	list := counted.Pack()
	if whole {
		s.keepCounted(p, list)
		return s.view(p, starts, list)
	}
	v, at := s.viewFor(starts)
	t := minutes.NewTable(v.View)
	t.Add(list)
	return viewed{t.Pack(), at}
}

// noteRecalled has the plan of a query say that a source was not read.
func (c *minuteCount) noteRecalled(ctx context.Context, i int32) {
	if c.req.Explain {
		_ = c.scan.steps.run(ctx, "count from memory", c.plan.name(&c.plan.sources[i]), func(context.Context, *traceql.PlanStep) error { return nil })
	}
}
