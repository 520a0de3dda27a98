package findings

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
)

// A long time is screened for leads in rollups alone, piece by piece and the newest first. The more operations and
// minutes it has, the longer are the steps.
const (
	// Up to these products of operations and minutes, steps are a minute and five minutes. Beyond them they are an
	// hour, for which blocks have a small rollup.
	finePoints, mediumPoints = 200_000, 2_000_000
	// pieceSteps is the length of a piece. One in hours has a third of it, because its fleet may be of any size.
	pieceSteps = 360
)

// screenGap returns leads for the incidents in some minutes. It reports what it has left out.
func (f *finder) screenGap(ctx context.Context, gap window) (leads []*group) {
	if gap.from >= gap.to {
		return nil
	}
	giveUp := func(before rollups.Minute, err error) {
		f.reportMissing("the time from %s to %s was not examined, so choose a shorter time range: %s", clockOf(gap.from), clockOf(before), reason(ctx, err))
	}
	hours, step, err := f.survey(ctx, gap)
	if err != nil {
		giveUp(gap.to, err)
		return nil
	}
	length := rollups.Minute(pieceSteps * step)
	if step == 60 {
		length /= 3
	}
	if step > 1 {
		f.reportMissing("the time from %s to %s was screened in steps of %d minutes, which can hide a short or mild change", clockOf(gap.from), clockOf(gap.to), step)
	}
	var read float64
	for to := gap.to; to > gap.from; to -= min(length, to-gap.from) {
		from := to - min(length, to-gap.from)
		spans := spansIn(hours, from-min(from, 60), to) // silence begins with the hour before
		if spans == 0 {
			continue
		}
		read += spans
		withAttributes := f.request.Causes && step == 1 && read <= screeningSpans
		if f.request.Causes && !withAttributes {
			f.reportMissing("status codes and single versions, regions and pods were not screened in all of the time before %s", clockOf(gap.to))
		}
		fl, episodes, err := f.detect(ctx, timelineOf(from, to.Time(), step, maxBaselineSteps), withAttributes)
		if err != nil {
			giveUp(to, err)
			break
		}
		leads = append(leads, f.leadsOf(ctx, fl, episodes)...)
	}
	return leads
}

// survey returns the spans of a gap by the hour, and the minutes of a step for screening it.
func (f *finder) survey(ctx context.Context, gap window) (hours []rollups.Point, step uint32, err error) {
	totals, err := f.minutes(ctx, &rollups.Request{From: (gap.from - min(gap.from, 60)) / 60 * 60, To: (gap.to + 59) / 60 * 60, Step: 60})
	if err != nil || len(totals) == 0 || len(totals[0].Points) == 0 {
		return nil, 1, err
	}
	hours = totals[0].Points
	busiest := slices.MaxFunc(hours, func(a, b rollups.Point) int { return int(a.Calls - b.Calls) }).Minute
	operations, err := f.minutes(ctx, &rollups.Request{From: busiest, To: busiest + 60, Step: 60, By: rollups.ByService | rollups.ByOperation})
	switch points := len(operations) * min(len(hours)*60, int(gap.to-gap.from)); {
	case points <= finePoints || gap.to-gap.from <= recentMinutes:
		return hours, 1, err
	case points <= mediumPoints:
		return hours, 5, err
	}
	return hours, 60, err
}

// spansIn adds up the hours that overlap some minutes.
func spansIn(hours []rollups.Point, from, to rollups.Minute) (spans float64) {
	for i := range hours {
		if hours[i].Minute < to && hours[i].Minute+60 > from {
			spans += hours[i].Calls
		}
	}
	return spans
}
