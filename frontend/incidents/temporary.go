package incidents

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// youngHours is the age up to which an environment may be temporary. The hours of twice as long are read, so that
	// a pause does not pass for a beginning.
	youngHours = 7 * 24
	// minHeadStart is how much earlier another environment must have begun. The first spans that Clew ever gets do not
	// arrive from all environments at once.
	minHeadStart = 5 * time.Minute
	// renameHours are compared on each side of a rename.
	renameHours = 3
)

// previewWord matches names such as preview-7 and shop-pr-4711.
var previewWord = regexp.MustCompile(`(?i)(^|[^a-z])(preview|[pm]r[-_]?[0-9])`)

// lists reports whether some patterns name an environment. One that is so wide that it matches production, as pr* does,
// was not meant for any name like that.
func lists(patterns []string, environment string) bool {
	return environment != "" && slices.ContainsFunc(patterns, func(pattern string) bool {
		isWide := strings.Contains(pattern, "*") && (receivers.Meets("production", pattern) || receivers.Meets("prod", pattern))
		return receivers.Meets(environment, pattern) && (!isWide || !findings.IsNamedLikeProduction(environment))
	})
}

// lifetimes tells which environments of a tenant are temporary. It reads their history when that is first needed, and
// is not safe for concurrent use.
type lifetimes struct {
	d      *detector
	period findings.Period // of the request
	*ages
	// isRead is set once this detection has read the hours, or failed to with err.
	isRead bool
	err    error
}

// ages is the history of a tenant's environments. It is costly to read, so a worker keeps it until the hour ends.
type ages struct {
	// hours counts the spans of each environment, and minutes those of the first two hours that have any.
	hours, minutes *census
	// firstHour and firstMinute are the first steps in which these have any spans.
	firstHour, firstMinute int
}

func (d *detector) lifetimes(p findings.Period) *lifetimes {
	return &lifetimes{d: d, period: p, ages: cmp.Or(d.ages, &ages{})}
}

// read reads the hours, unless those of an earlier detection have the present one and an environment.
func (l *lifetimes) read(ctx context.Context, name string) error {
	if l.isRead || l.hours != nil && !l.period.End.After(l.hours.time(l.hours.steps)) && l.hoursOf(name).first() >= 0 {
		return l.err
	}
	l.isRead = true
	l.minutes = nil
	l.hours, l.err = l.count(ctx, findings.Period{Start: l.period.Start.Add(-2 * youngHours * time.Hour), End: l.period.End}, 60)
	if l.err == nil {
		l.firstHour = l.hours.firstStep()
	}
	return l.err
}

func (l *lifetimes) isListed(name string) bool { return l.d.isListed != nil && l.d.isListed(name) }

// mayMove reports whether calls can move between two environments. Nobody moves production into a preview.
// Needed by TestNothingHidesADeadProduction.
func (l *lifetimes) mayMove(from, to string) bool {
	isPreview := func(name string) bool {
		return l.isListed(name) || previewWord.MatchString(name) && !findings.IsNamedLikeProduction(name)
	}
	return isPreview(from) || !isPreview(to)
}

// isTemporary reports whether the tenant lists an environment, or it looks like a preview.
func (l *lifetimes) isTemporary(ctx context.Context, name string) (bool, error) {
	switch {
	case l.isListed(name):
		return true, nil
	case name == "" || findings.IsNamedLikeProduction(name):
		return false, nil
	}
	if err := l.read(ctx, name); err != nil {
		return false, err
	}
	is, err := l.looksTemporary(ctx, name)
	if !is || err != nil {
		return false, err
	}
	// An environment that has taken over most of the spans of an older one is as old as that.
	began := l.hoursOf(name).first()
	to := min(began+1+renameHours, l.hoursOf(name).last()) // its first and last hours may be incomplete
	for of, calls := range l.hours.calls {
		if began == 0 || calls[began-1] == 0 {
			continue
		}
		if m := l.hours.move(of, deployment{environment: name}, began+1, to, renameHours); m.Holds() && m.Lost >= m.Usual/2 {
			if is, err := l.looksTemporary(ctx, of.environment); !is {
				return false, err
			}
		}
	}
	return true, nil
}

// firstStep returns the first step in which any environment has spans.
func (c *census) firstStep() int {
	first := c.steps
	for _, calls := range c.calls {
		if step := calls.first(); step >= 0 {
			first = min(first, step)
		}
	}
	return first
}

// count returns the spans of each environment, without those of Clew itself.
func (l *lifetimes) count(ctx context.Context, p findings.Period, step uint32) (*census, error) {
	all, err := l.d.readCensus(ctx, p, rollups.Request{Step: step})
	if err != nil {
		return nil, err
	}
	own, err := l.d.readCensus(ctx, p, rollups.Request{Step: step, Services: []string{findings.OwnService}})
	if err != nil {
		return nil, err
	}
	for of, calls := range all.calls {
		for i, n := range own.calls[of] {
			calls[i] -= n
		}
	}
	return all, nil
}

func (l *lifetimes) hoursOf(name string) bySteps { return l.hours.calls[deployment{environment: name}] }

// looksTemporary reports whether an environment is young, began after another, and has a name that allows it.
func (l *lifetimes) looksTemporary(ctx context.Context, name string) (bool, error) {
	calls := l.hoursOf(name)
	if name == "" || findings.IsNamedLikeProduction(name) || calls.first() < 0 || calls.last()-calls.first() >= youngHours {
		return false, nil
	}
	if calls.first() > l.firstHour+1 {
		return true, nil
	}
	if l.minutes == nil {
		var err error
		if l.minutes, err = l.count(ctx, findings.Period{Start: l.hours.time(l.firstHour), End: l.hours.time(l.firstHour + 2)}, 1); err != nil {
			return false, err
		}
		l.firstMinute = l.minutes.firstStep()
	}
	began := l.minutes.calls[deployment{environment: name}].first()
	return time.Duration(began-l.firstMinute)*time.Minute >= minHeadStart, nil
}
