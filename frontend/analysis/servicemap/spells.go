package servicemap

import (
	"math"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// Trouble is over after leastCalm, if clearlyMissing more calls would have gone wrong since then. Where calls are too
	// rare for that, or have stopped, it is over after longCalm.
	leastCalm      = 2 * time.Minute
	longCalm       = 10 * time.Minute
	clearlyMissing = 8
)

// tally counts calls, and those of them that have gone wrong.
type tally struct{ calls, bad float64 }

func (t *tally) add(more tally) {
	t.calls += more.calls
	t.bad += more.bad
}

// symptom counts the calls that have gone wrong in one way, point by point.
type symptom struct {
	trouble string
	// slowerThan is the duration in seconds that makes a call bad. Without one, failures count.
	slowerThan float64
	// usual is the share of bad calls in calm times.
	usual float64
	// weight is the number of calls that one stored bad call stands for.
	weight float64
	// isFallback is set if it only counts where the symptoms before it have no spell.
	isFallback bool
	points     []tally
}

// spell is a run of points in which clearly more calls have gone wrong than usual. It excludes the point to.
type spell struct {
	from, to int
	tally
}

func (s *symptom) add(point int, p *rollups.Point, durations *rollups.Histogram) {
	t := tally{p.Calls, p.Errors}
	if s.trouble == Slower {
		t = tally{durations.Count(), durations.RoughlyAbove(s.slowerThan)}
	}
	s.points[point].add(tally{t.calls / s.weight, t.bad / s.weight})
}

// excess returns the number of bad calls beyond the usual ones.
func (s *symptom) excess(t tally) float64 { return t.bad - s.usual*t.calls }

// surprise returns the G statistic of some calls against the usual share, or 0 if they are too mild for a spell.
func (s *symptom) surprise(t tally) float64 {
	expected := s.usual * t.calls
	if t.bad < minErrors || t.bad < minErrorFactor*expected {
		return 0
	}
	g := t.bad * math.Log(t.bad/expected)
	if good := t.calls - t.bad; good > 0 {
		g += good * math.Log(good/(t.calls-expected))
	}
	return 2 * g
}

// worstSpell returns the most significant spell from a point on.
func (s *symptom) worstSpell(first int) (worst spell, found bool) {
	most := float64(minZScore * minZScore)
	for from := first; from < len(s.points); from++ {
		var sum tally
		for to := from; to < len(s.points) && s.excess(s.points[from]) > 0; to++ {
			sum.add(s.points[to])
			if g := s.surprise(sum); g > most {
				most = g
				worst = spell{from, to + 1, sum}
				found = true
			}
		}
	}
	return worst, found
}

// spells returns the worst spell, and those that follow it.
func (s *symptom) spells() (all []spell) {
	next, found := s.worstSpell(0)
	for found {
		all = append(all, next)
		next, found = s.worstSpell(next.to)
	}
	return all
}

// isOver reports whether the calls have recovered from their last spell, which ended some time ago.
func (s *symptom) isOver(last spell, ago time.Duration) bool {
	var since tally
	for _, t := range s.points[last.to:] {
		since.add(t)
	}
	if ago >= longCalm && s.excess(since) <= 0 {
		return true
	}
	unabated := s.excess(last.tally) / last.calls * since.calls
	return ago >= leastCalm && unabated >= clearlyMissing && s.excess(since) < unabated/3
}

// worstAndLast returns the first and the last of the result of spells. Two that touch are one.
func worstAndLast(all []spell) []spell {
	kept := []spell{all[0]}
	for _, next := range all[1:] {
		if last := &kept[len(kept)-1]; last.to == next.from {
			last.to = next.to
		} else {
			kept = append(kept[:1], next)
		}
	}
	return kept
}
