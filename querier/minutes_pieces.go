package querier

import (
	"context"
	"fmt"
	"hash/maphash"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/copies"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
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
	consumersPiece                  // those of them that the index leaves out
	copiesPiece                     // less the copies among them
	splitPiece                      // traces whose last fragment they have, less their fragments
	linksPiece                      // calls that their links tell of
	noLinksPiece                    // there if they have no links at all
)

// pieceKey names a piece as somebody has asked for it.
type pieceKey struct {
	tenant tenant.ID
	piece
	scope string // which spans count, and for what
	view  string // "": by single minutes, from which other views are made
}

// pieces are those that one request finds and leaves. A piece is kept twice: as it was counted, which
// serves other requests, and in the view of this one, which is mostly a few numbers.
type pieces struct {
	cache  *pieceCache
	tenant tenant.ID
	scope  string
	fine   minutes.View // in which spans are counted
	// The view of the request, and the same for pieces that lie within one step: those serve any step.
	stepped, whole namedView
}

type namedView struct {
	minutes.View
	name string
}

// viewed is a piece in the view of a request. The minutes of its points count from at.
type viewed struct {
	series minutes.Packed
	at     minutes.Minute
}

func newPieces(p *plan, req *minutes.Request) pieces {
	s := pieces{cache: p.querier.pieces, tenant: p.tenant, fine: minutes.Finest}
	if req.Subject == minutes.Operations && req.By&minutes.ByName == 0 { // names may be as many as the spans
		s.fine.By &^= minutes.ByName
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
	s.scope = fmt.Sprintf("%d %d %#v %x %s", req.Subject, s.fine.By, req.Attributes, deleted, reader)
	v := req.View()
	s.stepped = namedView{v, v.String()}
	v.Step, v.Phase = 0, 0
	s.whole = namedView{v, v.String()}
	return s
}

var digestSeed = maphash.MakeSeed()

// digest is what a set adds to a sum that stands for several.
func (s *spanSet) digest() uint64 { return maphash.Comparable(digestSeed, s.Key) }

// viewFor returns the view of a piece whose spans start within an extent, and where its minutes count from.
func (s *pieces) viewFor(starts extent) (*namedView, minutes.Minute) {
	first, ok := s.stepped.StepOf(minutes.OfNanos(starts.from))
	if last, _ := s.stepped.StepOf(minutes.OfNanos(starts.to)); ok && first == last {
		return &s.whole, first
	}
	return &s.stepped, 0
}

// counted returns a piece as it was counted.
func (s *pieces) counted(p piece) (minutes.Packed, bool) {
	return s.cache.get(pieceKey{s.tenant, p, s.scope, ""})
}

func (s *pieces) keepCounted(p piece, list minutes.Packed) {
	s.cache.put(pieceKey{s.tenant, p, s.scope, ""}, list)
}

// find returns a piece in the view of the request, if it is known.
func (s *pieces) find(p piece, starts extent) (viewed, bool) {
	v, at := s.viewFor(starts)
	if list, ok := s.cache.get(pieceKey{s.tenant, p, s.scope, v.name}); ok {
		return viewed{list, at}, true
	}
	list, ok := s.counted(p)
	if !ok {
		return viewed{}, false
	}
	t := s.newTable(starts)
	t.Add(list)
	return s.keepViewed(p, starts, t), true
}

// newTable returns a table for keepViewed.
func (s *pieces) newTable(starts extent) *minutes.Table {
	v, _ := s.viewFor(starts)
	return minutes.NewTable(v.View)
}

func (s *pieces) keepViewed(p piece, starts extent, t *minutes.Table) viewed {
	v, at := s.viewFor(starts)
	list := t.Pack()
	s.cache.put(pieceKey{s.tenant, p, s.scope, v.name}, list)
	return viewed{list, at}
}

// finish returns a piece that was counted in the view of the request. Unless it is whole it is not kept.
func (s *pieces) finish(p piece, starts extent, counted *minutes.Table, whole bool) viewed {
	list, t := counted.Pack(), s.newTable(starts)
	t.Add(list)
	if !whole {
		_, at := s.viewFor(starts)
		return viewed{t.Pack(), at}
	}
	s.keepCounted(p, list)
	return s.keepViewed(p, starts, t)
}

// noteRecalled has the plan of a query say that a source was not read.
func (c *minuteCount) noteRecalled(ctx context.Context, i int32) {
	if c.req.Explain {
		_ = c.scan.steps.run(ctx, "count from memory", c.plan.name(&c.plan.sources[i]), func(context.Context, *traceql.PlanStep) error { return nil })
	}
}
