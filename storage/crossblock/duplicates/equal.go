package duplicates

import (
	"context"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/trace"
)

// markEqual marks the candidates that equal one of the originals. Nearly all duplicates are
// byte-identical, so only the remaining candidates are read again and compared by meaning. A source has no
// duplicates within itself, so each original matches at most one candidate.
func (c *Comparison) markEqual(ctx context.Context) error {
	originals := c.originals
	for _, by := range []trace.Likeness{trace.SameBytes, trace.SameMeaning} {
		a, b, err := c.identifyRest(ctx, by, originals)
		if err != nil {
			return err
		}
		alone := make(map[[32]byte]span, len(originals))
		for _, p := range originals {
			alone[a.of(p)] = p
		}
		for i := range c.candidates {
			if p := &c.candidates[i]; !p.equal {
				id := b.of(p.span)
				_, p.equal = alone[id]
				delete(alone, id)
			}
		}
		if originals = slices.Collect(maps.Values(alone)); len(originals) == 0 {
			break
		}
	}
	return nil
}

// identifyRest reads the identities of some originals, and of the candidates that equal none so far.
func (c *Comparison) identifyRest(ctx context.Context, by trace.Likeness, originals []span) (earlier, later *identified, err error) {
	earlier, later = newIdentified(c.Earlier, false), newIdentified(c.Later, true)
	for _, p := range originals {
		earlier.add(p)
	}
	for _, p := range c.candidates {
		if !p.equal {
			later.add(p.span)
		}
	}
	return earlier, later, identify(ctx, by, earlier, later)
}

// identified holds selected spans of one side and their identities.
type identified struct {
	from  *Spans
	later bool
	rows  [][]uint32 // by batch
	ids   [][][32]byte
}

func newIdentified(from *Spans, later bool) *identified {
	return &identified{from, later, make([][]uint32, len(from.batches)), make([][][32]byte, len(from.batches))}
}

func (s *identified) add(p span) { s.rows[p.batch] = append(s.rows[p.batch], p.row) }

// of returns the identity of a span. The span must have been added before identify ran.
func (s *identified) of(p span) [32]byte {
	at, _ := slices.BinarySearch(s.rows[p.batch], p.row)
	return s.ids[p.batch][at]
}

// identifiedAtOnce is how many batches compute identities concurrently. Each may use identifyingBytes.
const (
	identifiedAtOnce = 4
	identifyingBytes = 16 << 20
)

// identify reads the identities of the spans of both sides.
func identify(ctx context.Context, by trace.Likeness, sides ...*identified) error {
	g, ctx := errgroup.WithContext(ctx)
	if account := memory.Of(ctx); account == nil || account.HasRoom(identifiedAtOnce*identifyingBytes) {
		g.SetLimit(identifiedAtOnce)
	} else {
		g.SetLimit(1)
	}
	for _, s := range sides {
		for n, rows := range s.rows {
			if len(rows) == 0 {
				continue
			}
			g.Go(func() (err error) {
				slices.Sort(rows)
				s.rows[n] = slices.Compact(rows)
				step, done := memory.Step(ctx)
				defer done()
				if s.ids[n], err = s.from.identitiesIn(step, by, n, s.rows[n]); err != nil {
					return &SideError{s.later, err}
				}
				return nil
			})
		}
	}
	return g.Wait()
}
