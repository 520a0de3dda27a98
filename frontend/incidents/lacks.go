package incidents

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

const maxLacks, bytesOfLack = 40, 200

// lack is something that the rounds between two times, in milliseconds, have not examined.
type lack struct {
	Kind  findings.LackKind `json:"kind,omitempty"`
	Text  string            `json:"text"`
	From  int64             `json:"from"`
	Until int64             `json:"until"`
	// Hourly is set if only rounds with steps of an hour have had it, so that no other round makes up for it.
	Hourly bool `json:"hourly,omitempty"`
}

// isLike reports whether two lacks differ only in their times.
func (l *lack) isLike(other lack) bool { return l.Kind == other.Kind && l.Text == other.Text }

// lacksOf returns what a detection has left out in a period. It keeps only the brief texts, because a reason may quote
// spans, and advice is for a request.
func lacksOf(a *findings.Answer, p findings.Period, hourly bool) (lacks []lack) {
	for _, l := range a.Lacks {
		text := cmp.Or(l.Brief, "a part of the detection was left out")
		lacks = append(lacks, lack{Kind: l.Kind, Text: text, From: p.Start.UnixMilli(), Until: p.End.UnixMilli(), Hourly: hourly})
	}
	return lacks
}

// LacksOfSources returns frontend.IncompleteMessage as a list.
func LacksOfSources(c storage.Completeness) (lacks findings.Lacks) {
	estimated := c.Estimated
	c.Estimated = false
	if !c.Complete() {
		lacks.Add(findings.Lack{Kind: findings.LackUnread, Text: frontend.IncompleteMessage(&c)})
	}
	if estimated {
		lacks.Add(findings.Lack{Kind: findings.LackEstimated, Text: frontend.IncompleteMessage(&storage.Completeness{Estimated: true})})
	}
	return lacks
}

// note adds the lacks of a round, which has examined the time from a start on. It has thereby made up for all other
// lacks of that time.
func (c *coverage) note(lacks []lack, start time.Time, hourly bool) {
	for i := range c.Lacks {
		old := &c.Lacks[i]
		remains := slices.ContainsFunc(lacks, old.isLike)
		if !remains && (hourly || !old.Hourly) {
			old.Until = min(old.Until, start.UnixMilli())
		}
	}
	for _, l := range lacks {
		i := slices.IndexFunc(c.Lacks, func(old lack) bool {
			return old.isLike(l) && old.Until >= l.From-2*hourlyInterval.Milliseconds()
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

// lacksIn returns what the history has left out in some of a period. The newest lacks also hold for the minute in
// which the history is fresh.
func (c *coverage) lacksIn(p findings.Period) findings.Lacks {
	var all findings.Lacks
	for _, l := range c.Lacks {
		if l.From < p.End.UnixMilli() && (l.Until > p.Start.UnixMilli() || l.Until == c.Until) {
			all.Add(findings.Lack{Kind: l.Kind, From: l.From, Until: l.Until, Text: l.Text, Brief: l.Text})
		}
	}
	return all
}
