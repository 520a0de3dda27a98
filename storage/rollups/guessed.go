package rollups

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
)

// Rollups before format 6 have no facts. They answer with those that their names show, marked derived.Guessed.

// WithFacts gives a rollup the facts that a view needs.
func (s Stored) WithFacts(subject Subject, v *View) Stored {
	switch {
	case v.By&ByFacts == 0 || len(s.Series) == 0:
	case s.Info.Facts == 0:
		s.Series = s.Info.GuessFacts(subject, s.Series)
		s.Guessed = true
	case subject == Operations && v.hasAny(s.Info.FoldedRevisions):
		s.Folded = true
	}
	return s
}

// HasExactFacts reports whether the rollups have all facts and revisions of a view.
func (i *Info) HasExactFacts(subject Subject, v *View) bool {
	return i.Facts == FactsVersion && (subject == Edges || !v.hasAny(i.FoldedRevisions))
}

// GuessFacts replaces the facts of some counts by those that are guessed for the same spans in these rollups.
// Operations must have their span names, operations and kinds.
func (i *Info) GuessFacts(subject Subject, counts Packed) Packed {
	return counts.rekeyed(func(k *Key) { i.guessFactsOf(subject, k) })
}

func (i *Info) guessFactsOf(subject Subject, k *Key) {
	k.Facts = derived.Guessed
	k.Revision = ""
	if subject == Edges {
		return
	}
	name := k.Name
	if _, dropped := slices.BinarySearch(i.WithoutNames, k.Service); dropped {
		name = ""
	}
	k.Facts |= derived.GuessFacts(name, k.Operation, k.Kind)
}

// settleGuesses lets the calls of an edge cancel that were added with guessed facts and subtracted with exact ones, or
// the reverse. That happens between a block before format 6 and its corrections, and between the removed spans of such
// a block and the others. Only the total shows it: a point is impossible. Such a point joins the guessed one, and so do
// further points of its edge and step until the sum is possible.
func (t *Table) settleGuesses() {
	for guessed, exact := range t.rowsWithExactFacts() {
		for _, r := range exact {
			r.movePoints(guessed, (*Point).isImpossible)
		}
		for _, r := range exact {
			lacking := map[Minute]bool{}
			for p := range guessed.each {
				if p.isImpossible() {
					lacking[p.Minute] = true
				}
			}
			r.movePoints(guessed, func(p *Point) bool { return lacking[p.Minute] })
		}
	}
}

// rowsWithExactFacts returns, for the guessed row of each edge, the rows of that edge that are not guessed. They are
// sorted by their facts. The one without facts is first, because it has none to lose.
func (t *Table) rowsWithExactFacts() map[*row][]*row {
	exact := map[*row][]*row{}
	for k, r := range t.rows {
		k.Facts = derived.Guessed
		if guessed := t.rows[k]; guessed != nil && guessed != r {
			exact[guessed] = append(exact[guessed], r)
		}
	}
	for _, rows := range exact {
		slices.SortFunc(rows, func(a, b *row) int { return cmp.Compare(a.key.Facts, b.key.Facts) })
	}
	return exact
}

// movePoints adds some points to another row, and leaves them empty.
func (r *row) movePoints(to *row, wanted func(*Point) bool) {
	for p := range r.each {
		if wanted(p) {
			to.add(p)
			*p = Point{Minute: p.Minute}
		}
	}
}

// isImpossible reports whether no set of calls has the numbers of a point.
func (p *Point) isImpossible() bool {
	calls, errors := p.Stored()
	exceeds := func(part, whole float64) bool { return part <= -0.5 || part >= whole+0.5 }
	return exceeds(p.Errors, p.Calls) || exceeds(errors, calls) || exceeds(calls, p.Calls) || exceeds(p.Sampled, calls) ||
		exceeds(sumOf(p.ClientDurations.Counts), p.Calls) || p.Durations.isImpossible() || p.ClientDurations.isImpossible()
}

func (h *Histogram) isImpossible() bool {
	hasSum := h.SumHigh != 0 || h.SumLow != 0
	return int64(h.SumHigh) < 0 || hasSum && isZero(sumOf(h.Counts)) || slices.ContainsFunc(h.Counts, func(c BucketCount) bool { return c.Count <= -0.5 })
}
