package findings

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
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

// quotedStart matches the start of a finding in its summary. Its groups are the date, if any, and the time.
var quotedStart = regexp.MustCompile(` (?:since|from|at) (\d{4}-\d\d-\d\d |)(\d\d:\d\d) (?:UTC|to \d)`)

// From returns a finding with another start, also in its summary. Its figures stay. It does not modify f.
func (f *Finding) From(since int64) *Finding {
	if since == f.Since {
		return f
	}
	c := f.Copy()
	c.Since = since
	if at := quotedStart.FindStringSubmatchIndex(f.Summary); at != nil {
		start := time.UnixMilli(since).UTC()
		text := start.Format("15:04")
		if at[2] < at[3] || start.YearDay() != time.UnixMilli(f.Since).UTC().YearDay() {
			text = start.Format("2006-01-02 15:04")
		}
		c.Summary = f.Summary[:at[2]] + text + f.Summary[at[5]:]
	}
	return c
}

// WithSuffering returns a copy of a finding from which some more services suffer, also in its summary.
func (f *Finding) WithSuffering(services []string) *Finding {
	c := f.Copy()
	for _, name := range services {
		if name != f.Service && !slices.Contains(c.Suffering, name) {
			c.Suffering = append(slices.Clip(c.Suffering), name)
		}
	}
	if len(c.Suffering) > len(f.Suffering) {
		c.Summary = strings.TrimSuffix(f.Summary, sufferingSentence(f)) + sufferingSentence(c)
	}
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
