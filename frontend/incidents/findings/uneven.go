package findings

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage/rollups"
)

// A service is uneven if one of its parts has become worse than the others. Its totals need not show that, so the parts
// of all services are screened, in a fleet of any size. The steps are long and the request is always the same, so the
// querier's cache keeps little for each block, and a round scans only the new spans.

// unevenServices returns the sorted names of the services whose parts are worth examining by the minute in a timeline.
// fl has all services, in steps of any length. Needed by TestBadPodShowsInItsRoutesTogether and TestRoundKeepsAnOldBadPod.
func (f *finder) unevenServices(ctx context.Context, fl *fleet, line *timeline) []string {
	uneven, err := f.screenParts(ctx, fl, line)
	f.noteFailure(ctx, err, LackCheckFailed, partsUnjudged)
	for _, known := range f.request.Ongoing {
		if known.Only != "" { // the minutes must tell whether it goes on
			uneven = append(uneven, known.Service)
		}
	}
	slices.Sort(uneven)
	return slices.Compact(uneven)
}

func (f *finder) screenParts(ctx context.Context, fl *fleet, line *timeline) ([]string, error) {
	ctx, cancel := WithShareOfTime(ctx, 0.5) // the cache keeps what has been counted, so the next round gets further
	defer cancel()
	coarse := line.coarser(screeningMinutes)
	first, isCut := f.firstScreened(fl, line)
	from := coarse.stepOf(first)
	series, err := f.minutes(ctx, fl.reader, fl.partsRequest(coarse, from))
	if err != nil {
		return nil, err
	}
	operations := map[*subject][]*rollups.Series{}
	for i := range series {
		if whole := fl.find(fl.operationOf(&series[i].Key), plain); whole != nil && whole.apart == "" {
			operations[whole] = append(operations[whole], &series[i])
		}
	}
	screened := &timeline{first: coarse.minute(from), step: coarse.step, steps: coarse.steps - from}
	s := &parts.Screen{
		Tallies:  screened.tallies,
		Longest:  changes.MaxOnsetSteps / screeningMinutes,
		Fresh:    coarse.stepOf(line.minute(line.fresh)) - from,
		IsCut:    isCut,
		Troubled: map[string]bool{},
	}
	for _, known := range f.request.Ongoing {
		// A part may outlast the incident of its operation, or be what makes a mild one worth reporting.
		if known.Until != 0 || known.Kind == Slow && known.Severity == Minor {
			s.Troubled[known.Service] = true
		}
	}
	for whole, of := range operations {
		s.Add(whole.service, whole.operation, whole.entry, of)
	}
	if isCut && f.newest != nil { // the window of a sighting may be screened only after its end
		return append(s.Services(), f.newest.uneven...), ctx.Err()
	}
	return s.Services(), ctx.Err()
}

// firstScreened returns the minute from which the parts of a fleet are screened. isCut reports that the spans of some
// earlier minutes were too many, so that a change may have begun before. Needed by TestPartIsFoundAfterARoundInTheFuture.
func (f *finder) firstScreened(fl *fleet, line *timeline) (first rollups.Minute, isCut bool) {
	wanted := line.minute(max(line.fresh-changes.MaxOnsetSteps, 0))
	if followed := f.request.Followed; !followed.IsZero() && line.end.Equal(f.request.End) {
		// Earlier rounds have seen the changes before, and have had most of these spans counted.
		seen := min(rollups.Of(followed), rollups.Of(line.end)) // another frontend's clock may be ahead
		return max(wanted, seen-2*screeningMinutes), false
	}
	first = min(fl.firstWithin(screenedSpans), line.minute(max(line.steps-screeningMinutes, 0)))
	if first <= wanted {
		return wanted, false
	}
	if fresh := line.minute(line.fresh); first > fresh {
		f.Lacks.Add(tooManyForParts("that ended before %s were not looked for", fresh, first))
	}
	return first, true
}

// firstWithin returns the earliest minute from which a fleet has at most some spans.
func (fl *fleet) firstWithin(spans float64) rollups.Minute {
	last := fl.line.steps
	return fl.line.minute(last - fl.stepsWith(last, last, spans))
}

// tooManyForParts returns the lack of the minutes [from, to). The format gets their end.
func tooManyForParts(format string, from, to rollups.Minute) Lack {
	lack := NewLack(LackCoarse, "changes in single versions, regions and pods "+format, clockOf(to))
	return lack.Because("there are too many spans").During(Period{from.Time(), to.Time()})
}
