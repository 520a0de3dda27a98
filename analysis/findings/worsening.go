package findings

// Whoever was told of a mild incident has decided what to do about that one. If it becomes sharply worse, it
// therefore ends, and a new one begins with the same baseline.
const (
	// The added time or the added failures of a call must grow by these factors.
	sharplySlower, sharplyMoreErrors = 4, 3
	// minMildSteps is how long the mild incident must have lasted. A fault often needs some time to build up.
	minMildSteps = 3
	// maxWorseSteps is how many steps may add up to the evidence for a worsening.
	maxWorseSteps = 5
)

// isSharplyWorse compares two sets of calls by what each call costs more than in the baseline of e.
func (e *episode) isSharplyWorse(worse, mild *tally) bool {
	factor := float64(sharplySlower)
	if e.what() == Errors {
		factor = sharplyMoreErrors
	}
	added := func(t *tally) float64 { return t.excess(&e.usual, e.what()) / max(t.Calls, 1) }
	return added(worse) > factor*max(added(mild), 0)
}

// worsening returns the first step from which an episode is sharply worse than it was, or 0. Later steps do not
// change that result.
func (d *detector) worsening(e *episode, least threshold) int {
	var mild tally // without the first step, of which the episode may have only a part
	for step := e.from + 2; step < e.to; step++ {
		mild.add(&d.steps[step-1], 1)
		if step-e.from < minMildSteps || step <= e.noticed || !e.isSharplyWorse(&d.steps[step], &mild) {
			continue
		}
		lately := sum(d.steps[max(step-maxWorseSteps, e.from+1):step]) // a gradual rise is not sharp
		var worse tally
		for next := step; next < min(step+maxWorseSteps, e.to); next++ {
			worse.add(&d.steps[next], 1)
			if e.isSharplyWorse(&worse, &mild) && e.isSharplyWorse(&worse, &lately) && d.differ(&mild, &worse, least) {
				return step
			}
		}
	}
	return 0
}

// differ reports whether some calls would be an episode if others were their baseline.
func (d *detector) differ(before, now *tally, least threshold) bool {
	for t, end := d.tests(); t < end; t++ {
		if now.storedBad(t) >= least.bad && before.exceededBy(t, &now.Sample, now.bad[t]) >= least.evidence && matters(t, before, now) {
			return true
		}
	}
	return false
}

// escalates reports whether an episode began after another subject's was noticed, and does far more harm.
func (e *episode) escalates(mild *episode) bool {
	if e.isCount() || mild.isCount() || e.as == Creep || e.from <= mild.noticed || e.from-mild.from < minMildSteps {
		return false
	}
	perStep := func(e *episode) float64 { return e.ownHarm().score() / float64(e.to-e.from) }
	return perStep(e) > sharplySlower*perStep(mild)
}
