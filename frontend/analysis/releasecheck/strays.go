package releasecheck

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Strays are calls that come on top of the usual ones and are rightly refused, as those of a crawler. A baseline at another
// time has not had them. A broken route gives the same codes, but takes other calls away.

// trafficDrift is the share by which ordinary traffic may change between two periods.
const trafficDrift = 0.2

func isMistake(s rollups.Series) bool {
	return s.Facts.Outcome() == derived.OutcomeRefused && s.Facts.Code().IsMistake()
}

// isStray reports whether the comparison leaves a series out. The repeats of a stray may have any name.
func (c *check) isStray(s rollups.Series) bool {
	return len(c.strays) > 0 && isMistake(s) && (s.Role == derived.RoleRepeat || slices.Contains(c.strays, s.Operation))
}

// balance counts the stored requests that are refused as mistakes, and the others, in some minutes.
type balance struct{ mistakes, others, minutes float64 }

func (b balance) share() float64 { return b.mistakes / max(b.mistakes+b.others, 1) }

// requestsByMinute has the same for each minute of a side.
type requestsByMinute struct {
	mistakes, others servicemap.Activity
	skipped          minutes
}

func (r requestsByMinute) balanceOf(periods ...period) (b balance) {
	for _, whole := range periods {
		for _, p := range r.skipped.partsOutside(whole) {
			b.mistakes += p.callsOf(r.mistakes)
			b.others += p.callsOf(r.others)
			b.minutes += float64(p.to - p.from)
		}
	}
	return b
}

// readMistakes counts the requests of a side by operation: those that are refused as mistakes, and the others.
func (c *check) readMistakes(ctx context.Context, s *Side) (mistakes, others servicemap.Timeline, err error) {
	series, err := c.read(ctx, c.rollupRequest(rollups.Request{From: s.measured.from, To: s.measured.to, Step: 1, By: traffic.ByOperation}))
	series = where(s.own(series), isRequest)
	operationOf := func(one *rollups.Series) string { return one.Operation }
	mistakes = timelineBy(where(series, isMistake), operationOf)
	others = timelineBy(slices.DeleteFunc(series, isMistake), operationOf)
	return mistakes, others, err
}

// findStrays sets c.strays, and adds reasons that name them.
func (c *check) findStrays(ctx context.Context) error {
	mistakes, others, err := c.readMistakes(ctx, c.now)
	if err != nil {
		return err
	}
	oldMistakes, oldOthers, err := c.readMistakes(ctx, c.before)
	if err != nil {
		return err
	}
	ofService := timelineBy(where(c.series, func(s rollups.Series) bool { return isRequest(s) && !isMistake(s) }), versionOf)
	var reasons []Reason
	for _, name := range slices.Sorted(maps.Keys(mistakes)) {
		now := requestsByMinute{mistakes[name], others[name], c.now.skipped}
		before := requestsByMinute{oldMistakes[name], oldOthers[name], c.before.skipped}
		if now.others == nil && before.others == nil { // it may stand for unknown routes, whose calls would be missing in other operations
			now.others = ofService[c.now.Name]
			before.others = ofService[c.before.Name]
		}
		verdict := now.judgeBurst(c.now.measured, rollups.Of(c.End.Add(-underWay)), before.balanceOf(c.before.measured))
		if verdict == Fail {
			continue
		}
		c.strays = append(c.strays, name)
		text := "The calls to %s that are refused as mistakes are left out. For a time they came on top of the usual calls, as those of a crawler do."
		if verdict == Unknown {
			text = "Many more calls to %s are refused as mistakes. They may come on top of the usual calls, as those of a crawler do."
		}
		reasons = append(reasons, Reason{Verdict: verdict, Of: "data", Operation: name, Text: fmt.Sprintf(text, quoted(name))})
	}
	c.addWorst(reasons)
	return nil
}

// judgeBurst returns Pass if the version's mistakes in a period are strays, and Unknown if they may be. Otherwise they count.
// The minutes from settled on may still lack calls.
func (r requestsByMinute) judgeBurst(p period, settled rollups.Minute, baseline balance) Verdict {
	high := slices.DeleteFunc(r.mistakes.Minutes(), func(m rollups.Minute) bool {
		return r.balanceOf(period{m, m + 1}).share() < baseline.share()+alwaysUnserved
	})
	if len(high) == 0 || baseline.others == 0 {
		return Fail
	}
	burst := period{high[0], slices.Max(high) + 1}
	// It may have begun or ended in one more minute.
	usual := r.balanceOf(period{p.from, burst.from - 1}, period{burst.to + 1, min(p.to, settled)})
	hasWorked := usual.others >= minStratum && usual.share() < baseline.share()+refused.leastRise(baseline.share())
	if !hasWorked {
		usual = baseline
	}
	during := r.balanceOf(period{burst.from, min(burst.to, settled)})
	ratio := during.minutes / usual.minutes
	expected := ratio * usual.others
	chance := ruledOutAt * math.Sqrt(expected*(1+ratio))
	missing := expected - during.others
	added := during.mistakes - ratio*usual.mistakes - missing
	isOnTop := added > max(missing, chance, trafficDrift*expected)
	switch {
	case isOnTop && hasWorked && missing <= max(chance, trafficDrift*expected):
		return Pass
	case isOnTop, hasWorked && missing <= chance:
		return Unknown
	}
	return Fail
}
