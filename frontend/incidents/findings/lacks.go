package findings

import (
	"fmt"
	"slices"
	"strings"
)

// LackKind says what an answer lacks. Later releases may add kinds, so show the text of one that you do not know.
type LackKind string

// The kinds of lacks. They are stored and sent to clients, so their values never change.
const (
	// LackUnread is for sources that could not be read, or are still replaying their WAL.
	LackUnread LackKind = "unread"
	// LackEstimated is for traces that retention rules have removed.
	LackEstimated LackKind = "estimated"
	// LackTruncated is for a list that a limit has shortened, or that comes from a sample.
	LackTruncated LackKind = "truncated"
	// LackRoles is for spans that an earlier release has counted, whose probes, waits and repeats may count as requests,
	// and for sidecars that an environment leaves out.
	LackRoles LackKind = "roles"

	// LackScreened is for the screening that a large fleet always gets.
	LackScreened LackKind = "screened"
	// LackCoarse is for a check that a fixed limit has skipped, or has made coarser.
	LackCoarse LackKind = "coarse"
	// LackCheckFailed is for a check that an error, a timeout or a limit of queries has ended.
	LackCheckFailed LackKind = "check_failed"
	// LackNotExamined is for a time that was not examined, or changes that were not measured.
	LackNotExamined LackKind = "not_examined"
	// LackDetails is for causes, examples, percentiles or names. The findings themselves are all there.
	LackDetails LackKind = "details"
	// LackMoreFindings is for findings beyond MaxFindings.
	LackMoreFindings LackKind = "more_findings"
	// LackEnvironmentsOmitted is for environments beyond the number that is examined.
	LackEnvironmentsOmitted LackKind = "environments_omitted"
	// LackEnvironmentFailed is for an environment that could not be examined.
	LackEnvironmentFailed LackKind = "environment_failed"

	// LackUnrecorded is for a time of which the record has nothing, and that the request has not asked to examine.
	LackUnrecorded LackKind = "unrecorded"
	// LackOnlyStored is for a user who may not have incidents detected on demand.
	LackOnlyStored LackKind = "only_stored"
	// LackRemoved is for ended incidents that were removed to make the record fit.
	LackRemoved LackKind = "removed"
	// LackIncidentLimit is for incidents that a limit has left out or displaced.
	LackIncidentLimit LackKind = "incident_limit"
	// LackStalled is for background detection that has not finished a round for some minutes.
	LackStalled LackKind = "stalled"
	// LackReviews is for reviews that could not be read.
	LackReviews LackKind = "reviews"
	// LackOther is for what an earlier release has stored without a kind.
	LackOther LackKind = "other"
)

const adviceShorterRange = "choose a shorter time range"

// Lack is one thing that is missing from an answer. Decide by its kind: its text may change in any release.
type Lack struct {
	Kind LackKind `json:"kind"`
	// From and Until, in Unix milliseconds, are set if the lack concerns only that time. It may extend beyond the
	// range of the request.
	From  int64 `json:"from,omitempty"`
	Until int64 `json:"until,omitempty"`
	// Text is a clause for people.
	Text string `json:"text"`

	// Brief is Text without its reason and its advice. It is all that a record stores of the text.
	Brief string `json:"-"`
}

// NewLack returns a lack whose text is fit to be stored. So the arguments must not come from spans, as the names of
// services and environments and the texts of errors do. Pass those to Because.
func NewLack(kind LackKind, format string, args ...any) Lack {
	text := fmt.Sprintf(format, args...)
	return Lack{Kind: kind, Text: text, Brief: text}
}

// Because adds a reason, or other words that are not stored, after a colon.
func (l Lack) Because(reason string) Lack {
	l.Text += ": " + reason
	return l
}

// So adds advice for the request, which is not stored.
func (l Lack) So(advice string) Lack {
	l.Text += ", so " + advice
	return l
}

// During limits the lack to a period.
func (l Lack) During(p Period) Lack {
	l.From = p.Start.UnixMilli()
	l.Until = p.End.UnixMilli()
	return l
}

// Lacks lists what is missing from an answer.
type Lacks []Lack

// Add appends lacks. One that is there already only extends the time of that entry.
func (all *Lacks) Add(more ...Lack) {
	for _, l := range more {
		i := slices.IndexFunc(*all, func(known Lack) bool { return known.Kind == l.Kind && known.Text == l.Text })
		if i < 0 {
			*all = append(*all, l)
			continue
		}
		(*all)[i].extend(l)
	}
}

func (l *Lack) extend(other Lack) {
	if l.Until == 0 || other.Until == 0 { // one of them concerns the whole answer
		l.From = 0
		l.Until = 0
		return
	}
	l.From = min(l.From, other.From)
	l.Until = max(l.Until, other.Until)
}

// Has reports whether there is a lack of a kind.
func (all Lacks) Has(kind LackKind) bool {
	return slices.ContainsFunc(all, func(l Lack) bool { return l.Kind == kind })
}

// String joins the texts with semicolons, as the field "incomplete" of an answer has them.
func (all Lacks) String() string {
	var texts []string
	for _, l := range all {
		if !slices.Contains(texts, l.Text) {
			texts = append(texts, l.Text)
		}
	}
	return strings.Join(texts, "; ")
}
