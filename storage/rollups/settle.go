package rollups

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
)

// settleGuesses lets the calls of an edge cancel that were added with derived.InexactFacts and subtracted with exact ones,
// or the reverse. That happens between the converted counts of removed spans and all others. Only the total shows it: a
// point is impossible. Such a point joins an inexact one, and so do further points of its edge and step until the sum is
// possible. What is still impossible then is clamped: other dialects may not have counted the call on this edge at all.
func (t *Table) settleGuesses() {
	t.joinGuesses()
	for _, r := range t.rows {
		for p := range r.each {
			if p.isImpossible() {
				p.clamp()
			}
		}
	}
}

func (t *Table) joinGuesses() {
	inexact := map[weightedKey][]*row{}
	for k, r := range t.rows {
		if k.Facts.Has(derived.InexactFacts) {
			k.Facts = 0
			inexact[k] = append(inexact[k], r)
		}
	}
	if len(inexact) == 0 {
		return
	}
	exact := map[weightedKey][]*row{}
	for k, r := range t.rows {
		if !k.Facts.Has(derived.InexactFacts) {
			k.Facts = 0
			exact[k] = append(exact[k], r)
		}
	}
	for edge, rows := range inexact {
		settleEdge(rows, exact[edge])
	}
}

func settleEdge(inexact, exact []*row) {
	byFacts := func(a, b *row) int { return cmp.Compare(a.key.Facts, b.key.Facts) } // the first has the fewest to lose
	slices.SortFunc(inexact, byFacts)
	slices.SortFunc(exact, byFacts)
	for _, r := range exact {
		isAlike := func(o *row) bool { return (o.key.Facts^r.key.Facts)&derived.FactsOfFormat6 == 0 }
		r.movePoints(inexact[max(slices.IndexFunc(inexact, isAlike), 0)], (*Point).isImpossible)
	}
	all := slices.Concat(inexact, exact)
	for _, r := range inexact {
		r.fillFrom(all)
	}
}

// fillFrom takes the points of other rows wherever those of r are impossible.
func (r *row) fillFrom(rows []*row) {
	for _, other := range rows {
		if other == r {
			continue
		}
		lacking := map[Minute]bool{}
		for p := range r.each {
			if p.isImpossible() {
				lacking[p.Minute] = true
			}
		}
		other.movePoints(r, func(p *Point) bool { return lacking[p.Minute] })
	}
}

// clamp removes what is left of a call that was subtracted with another outcome or other ends than it was added with.
func (p *Point) clamp() {
	calls, errors := p.Stored()
	p.Errors = max(min(p.Errors, p.Calls), 0)
	p.ExtrapolatedErrors = max(p.Errors-max(min(errors, calls), 0), 0)
	for _, h := range []*Histogram{&p.Durations, &p.ClientDurations} {
		h.Counts = slices.DeleteFunc(h.Counts, func(c BucketCount) bool { return c.Count < 0 })
		if h.isImpossible() {
			h.SumHigh = 0
			h.SumLow = 0
		}
	}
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
