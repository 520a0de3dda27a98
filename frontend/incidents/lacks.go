package incidents

import (
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/analysis/findings"
	"github.com/clewtrace/clew/storage/rollups"
)

const maxLacks, bytesOfLack = 40, 200

// lack is something that the rounds between two times, in milliseconds, have not examined.
type lack struct {
	Text  string `json:"text"`
	From  int64  `json:"from"`
	Until int64  `json:"until"`
	// Hourly is set if only rounds with steps of an hour have had it, so that no other round makes up for it.
	Hourly bool `json:"hourly,omitempty"`
}

// lacksOf returns what a detection has left out in a period. A text loses its reason, which may quote spans, and its
// advice, which is for a request.
func lacksOf(a *findings.Answer, p findings.Period, hourly bool) (lacks []lack) {
	for _, text := range a.Lacks {
		if text != omittedEnvironments {
			text, _, _ = strings.Cut(text, ": ")
			text, _, _ = strings.Cut(text, ", so ")
		}
		lacks = append(lacks, lack{text, p.Start.UnixMilli(), p.End.UnixMilli(), hourly})
	}
	return lacks
}

// note adds the lacks of a round, which has examined the time from a start on. It has thereby made up for all other
// lacks of that time.
func (c *coverage) note(lacks []lack, start time.Time, hourly bool) {
	for i := range c.Lacks {
		old := &c.Lacks[i]
		remains := slices.ContainsFunc(lacks, func(l lack) bool { return l.Text == old.Text })
		if !remains && (hourly || !old.Hourly) {
			old.Until = min(old.Until, start.UnixMilli())
		}
	}
	for _, l := range lacks {
		i := slices.IndexFunc(c.Lacks, func(old lack) bool {
			return old.Text == l.Text && old.Until >= l.From-2*hourlyInterval.Milliseconds()
		})
		if i < 0 {
			c.Lacks = append(c.Lacks, l)
			continue
		}
		old := &c.Lacks[i]
		old.From, old.Until, old.Hourly = min(old.From, l.From), l.Until, old.Hourly && l.Hourly
	}
	c.Lacks = slices.DeleteFunc(c.Lacks, func(l lack) bool { return l.Until <= l.From })
	for len(c.Lacks) > maxLacks { // the hours of the oldest become gaps
		for hour := hourOf(rollups.Of(time.UnixMilli(c.Lacks[0].From))); hour.Time().UnixMilli() < c.Lacks[0].Until; hour += 60 {
			delete(c.Spans, hour)
		}
		c.Lacks = c.Lacks[1:]
	}
}

// lacksIn returns what the record has left out in some of a period. The newest lacks also hold for the minute in
// which the record is fresh.
func (c *coverage) lacksIn(p findings.Period) []string {
	var all findings.Answer
	for _, l := range c.Lacks {
		if l.From < p.End.UnixMilli() && (l.Until > p.Start.UnixMilli() || l.Until == c.Until) {
			all.Lack(l.Text)
		}
	}
	return all.Lacks
}
