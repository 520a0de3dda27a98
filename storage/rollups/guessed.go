package rollups

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
)

// Rollups before format 6 have no facts. They answer with those that their names show, marked derived.Guessed. Rollups of
// format 6, or of another version of the dialects, answer with the facts and errors that they have, marked derived.Outdated.

// dependsOnDialects reports whether the counts of a view may differ between versions of the dialects, apart from their
// operations.
func (v *View) dependsOnDialects(subject Subject) bool {
	return subject == Edges || v.HTTPErrors || v.By&(ByFacts|ByStage) != 0
}

// Accepts reports whether counts by a version of the dialects may answer a view under some rules. Those of another version
// may only if their keys or the answer can say so. Processes that count without outcomes do not know that mark.
func (v *View) Accepts(rules *derived.Rules, subject Subject, dialects int) bool {
	if dialects == rules.Dialects() || !v.dependsOnDialects(subject) {
		return true
	}
	return (v.By&ByFacts != 0 && !v.ExactFacts || v.OutdatedEdges) && rules.HasOutcomes()
}

// WithFacts gives a rollup the facts that a view needs under some rules.
func (s Stored) WithFacts(rules *derived.Rules, subject Subject, v *View) Stored {
	if len(s.Series) == 0 || !v.dependsOnDialects(subject) {
		return s
	}
	s.Outdated = s.Info.Dialects != rules.Dialects()
	s.Series = s.Info.amongDialects(rules.Dialects(), s.Series)
	switch {
	case v.By&ByFacts == 0:
	case s.Info.Facts == 0:
		s.Series = s.Info.GuessFacts(subject, s.Series)
		s.Guessed = true
	case subject == Operations && v.hasAny(s.Info.FoldedRevisions):
		s.Folded = true
	}
	return s
}

// amongDialects returns some counts of these rollups as they must be among those of a version of the dialects.
func (i *Info) amongDialects(dialects int, counts Packed) Packed {
	switch {
	case i.Dialects == dialects || i.Facts == 0:
		return counts
	case dialects == 0:
		return counts.withoutOutcomes()
	}
	return counts.rekeyed(func(k *Key) {
		if !k.Facts.Has(derived.Guessed) {
			k.Facts |= derived.Outdated
		}
	})
}

// withoutOutcomes returns counts as releases up to 0.5.0 expect them. There, every span with the error status has failed.
func (p Packed) withoutOutcomes() Packed {
	t := NewTable(Finest)
	t.Add(p)
	t.flush()
	for _, r := range t.rows {
		for point := range r.each {
			if point.httpErrors*point.Calls < 0 { // the edges of removed spans may be negative
				point.httpErrors = 0
			}
		}
	}
	return t.Pack().rekeyed(func(k *Key) { k.Facts &= derived.FactsOfFormat6 })
}

// HidesOtherDialects reports whether the answer for a view would have some counts by other dialects than some rules
// have, without keys that say so. A sum of removed spans may have such counts beside others.
func (i *Info) HidesOtherDialects(rules *derived.Rules, subject Subject, v View, counts Packed) bool {
	v.ExactFacts = false
	v.OutdatedEdges = false
	if !v.Accepts(rules, subject, i.Dialects) {
		return true
	}
	if v.Accepts(rules, subject, 0) {
		return false
	}
	for e := range counts.Entries {
		if e.Key().Facts.Has(derived.InexactFacts) {
			return true
		}
	}
	return false
}

// HasExactFacts reports whether the rollups have facts, and all revisions of a view. See also View.Accepts.
func (i *Info) HasExactFacts(subject Subject, v *View) bool {
	return i.Facts != 0 && (subject == Edges || !v.hasAny(i.FoldedRevisions))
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

// settleGuesses lets the calls of an edge cancel that were added with derived.InexactFacts and subtracted with exact ones,
// or the reverse. That happens between an older block and its corrections, and between the removed spans of such
// a block and the others. Only the total shows it: a point is impossible. Such a point joins an inexact one, and so do
// further points of its edge and step until the sum is possible. What is still impossible then is clamped: other dialects
// may not have counted the call on this edge at all.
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
