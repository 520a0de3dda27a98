package findings

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"
)

// ongoingTitle returns the title of a finding that has ended in the present tense, and "" for any other.
func ongoingTitle(f *Finding) string {
	if f.Until == 0 {
		return ""
	}
	ongoing := *f
	ongoing.Until = 0
	return title(&ongoing)
}

// SoFar returns a finding as ongoing at an earlier time than that up to which it was measured. It needs no spans:
// it takes the calls and the harm to be spread evenly over time, and says so.
func (f *Finding) SoFar(at, measured time.Time) *Finding {
	since := time.UnixMilli(f.Since)
	share := min(at.Sub(since).Seconds()/max(measured.Sub(since).Seconds(), 1), 1)
	c := f.Copy()
	c.Until, c.Title, c.OngoingTitle = 0, cmp.Or(f.OngoingTitle, f.Title), ""
	c.Calls, c.Harm, c.Counted = wholeCalls(share*float64(f.Calls)), f.Harm.part(share), nil
	if f.EstimatedFrom > 0 {
		c.EstimatedFrom = int64(math.Ceil(share * float64(f.EstimatedFrom)))
	}
	steps := (at.UnixMilli()-f.Series.Start-1)/max(f.Series.Step, 1) + 1
	c.Series.Values = f.Series.Values[:max(min(steps, int64(len(f.Series.Values))), 0)]
	c.Details = append(c.harmSentences(), "Its figures up to the end of this time range are estimated from those of its whole time.")
	c.Summary = fmt.Sprintf("%s since %s UTC. %s", c.Title, since.UTC().Format("2006-01-02 15:04"), strings.Join(c.Details, " "))
	return c
}

// part returns a share of the harm of a finding, which may be nil.
func (h *Harm) part(share float64) *Harm {
	if h == nil {
		return nil
	}
	part := h.times(share).inWholeRequests()
	part.Background = h.Background.part(share)
	return part
}
