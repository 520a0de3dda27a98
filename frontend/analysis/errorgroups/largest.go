package errorgroups

import (
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/memory"
)

// counting is one pass over the errors of the time range.
type counting struct {
	joiner *joiner
	answer *errorcount.Answer
	cut    []string
	failed int // sources that could not be read so far
}

var errUnranked = errors.New("the kinds of errors cannot be ranked")

// countLargest counts the errors of the time range. The first pass gives places to the kinds that it reads first.
// If they do not suffice, further passes find the largest groups and count those.
func (f *finder) countLargest(ctx context.Context, req errorcount.Request) (*counting, error) {
	req.Tally = &errorcount.TallyRequest{Most: f.tallied}
	first, err := f.countOnce(ctx, req)
	if err != nil || !first.answer.LackedPlaces || first.answer.Stopped != "" {
		return first, err
	}
	half, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	before := f.out.Completeness
	again, err := f.countRanked(half, req, first)
	if err == nil || ctx.Err() != nil {
		return again, err
	}
	before.Gets = f.out.Completeness.Gets
	before.Bytes = f.out.Completeness.Bytes
	f.out.Completeness = before // the first pass lacks nothing of what the others have lacked
	first.cut = append(first.cut, "There are too many kinds of errors to rank them all, so a large group may be missing. Ask for less time, or for one service.")
	return first, nil
}

func (f *finder) countOnce(ctx context.Context, req errorcount.Request) (*counting, error) {
	j, err := f.joinLogged(ctx, &req, "")
	if err != nil {
		return nil, err
	}
	a, cut, err := f.countWith(ctx, j)
	return &counting{j, a, cut, len(f.out.Completeness.Failed)}, err
}

// countRanked returns a counting that has the largest groups.
func (f *finder) countRanked(ctx context.Context, req errorcount.Request, first *counting) (*counting, error) {
	largest, err := f.findLargest(ctx, first)
	if err != nil {
		return nil, err
	}
	if first.answer.Ungrouped == 0 && slices.Equal(largest, first.answer.Known) {
		return first, nil
	}
	req.Tally = nil
	req.Reserved = largest
	last, err := f.countOnce(ctx, req)
	if err == nil && !f.isWhole(last.answer, first) {
		return nil, errUnranked
	}
	return last, err
}

// findLargest continues the tally of the first pass until it has seen all kinds.
func (f *finder) findLargest(ctx context.Context, first *counting) ([]string, error) {
	j := *first.joiner
	ranking := errorcount.NewRanking(j.req)
	j.req = new(*j.req)
	j.req.Groups = 0
	for a := first.answer; a.Tally != nil && f.isWhole(a, first); {
		ranking.Add(a.Tally)
		if a.Tally.Next == nil {
			return ranking.Largest(), nil
		}
		j.req.Tally = &errorcount.TallyRequest{From: *a.Tally.Next, Most: f.tallied}
		j.counted = j.count(j.traces)
		var err error
		if a, _, err = f.countWith(ctx, &j); err != nil {
			return nil, err
		}
	}
	return nil, errUnranked
}

// isWhole reports whether a pass has read as much as the first.
func (f *finder) isWhole(a *errorcount.Answer, first *counting) bool {
	return a.Stopped == "" && len(f.out.Completeness.Failed) == first.failed
}
