package releasecheck

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/findings"
)

// An incident elsewhere that began before the version, and goes on, is in the version's calls but not in the baseline's
// calm minutes. A failure is still the version's if it also shows against the baseline's minutes of that incident.
// If such an incident began long after the version, a failure is the version's if it also shows in its earlier minutes.

// doubtInherited changes the failures that such an incident may have caused.
func (c *check) doubtInherited(ctx context.Context) error {
	if len(c.inherited) == 0 || !hasFailure(c.out.Reasons) {
		return nil
	}
	slices.SortStableFunc(c.inherited, func(a, b *findings.Finding) int { return int(b.Since - a.Since) })
	remaining, err := c.compareDuring(ctx, c.inherited[0]) // the minutes of the latest have all of them
	if err != nil {
		return err
	}
	c.doubt(c.inherited, remaining, "before")
	return nil
}

// doubtLater changes the failures that the version did not have before an incident elsewhere.
func (c *check) doubtLater(ctx context.Context) error {
	if len(c.later) == 0 || !hasFailure(c.out.Reasons) {
		return nil
	}
	slices.SortStableFunc(c.later, func(a, b *findings.Finding) int { return int(a.Since - b.Since) })
	began := c.periodOf(c.later[0]).from
	earlier := period{hourBefore(began), began}.since(c.now.warm)
	now := *c.now
	now.setPeriods(earlier, earlier)
	remaining, err := c.compareAgain(ctx, now, *c.before)
	c.doubt(c.later, remaining, "after")
	return err
}

// doubt changes the failures that some incidents can cause, unless they remain without them. when says how their start
// relates to that of the version.
func (c *check) doubt(incidents []*findings.Finding, remaining []Reason, when string) {
	for i := range c.out.Reasons {
		r := &c.out.Reasons[i]
		remains := slices.ContainsFunc(remaining, func(other Reason) bool { return other.Verdict == Fail && other.Of == r.Of })
		for _, f := range incidents {
			hasGrown := f.Kind == findings.Creep && r.Of == "latency"
			if r.Verdict == Fail && canCause(f, r) && (!remains || hasGrown) {
				r.Verdict = Unknown
				r.Text += " The cause may be an incident that began " + when + " the version: " + quoted(f.Title) + "."
			}
		}
	}
}

// canCause reports whether an incident can worsen the figure of a reason at all.
func canCause(f *findings.Finding, r *Reason) bool {
	if isSlowdown(f) && f.Severity == findings.Minor && f.Harm != nil && f.Harm.Lost == 0 {
		return r.Of == "latency"
	}
	return r.Of != "calls"
}

// compareDuring returns the reasons against the baseline's whole minutes of an incident.
func (c *check) compareDuring(ctx context.Context, f *findings.Finding) ([]Reason, error) {
	during := c.before.measured.since(c.periodOf(f).from + shortGap)
	if during.isEmpty() {
		return nil, nil
	}
	before := Side{Name: c.before.Name, began: c.before.began, warm: c.before.warm}
	before.setPeriods(during, during)
	return c.compareAgain(ctx, *c.now, before)
}

// compareAgain returns the reasons for other minutes of the sides.
func (c *check) compareAgain(ctx context.Context, now, before Side) ([]Reason, error) {
	other := *c
	other.Incidents = nil
	other.inherited = nil
	other.later = nil
	other.strays = nil
	other.out = Answer{}
	other.now = &now
	other.before = &before
	err := other.compare(ctx)
	c.addCompleteness(&other.out.Completeness)
	return other.out.Reasons, err
}
