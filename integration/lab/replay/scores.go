package replay

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/clewtrace/clew/internal/terminal"
)

// Score sums up the faults of some reports. Delays are in seconds.
type Score struct {
	// Must counts the faults that must page. Of those, InTime did so in time or were StillFiring, and Severe reached
	// their least severity. Once got exactly one page, apart from a rise to critical. Delays has the delay of each that
	// was not still firing, and paged.
	Must        int       `json:"must"`
	InTime      int       `json:"inTime"`
	StillFiring int       `json:"stillFiring"`
	Severe      int       `json:"severe"`
	Once        int       `json:"once"`
	Delays      []float64 `json:"delays,omitempty"`
	// Never counts the events that must not page. Of those, Woke paged, and Excused did so only within the limits of absence.
	Never   int `json:"never"`
	Woke    int `json:"woke"`
	Excused int `json:"excused"`
	// CalmPages counts the pages at times without any event.
	CalmPages int `json:"calmPages"`
	// Harmful counts the faults with a blame, and Blamed those whose places were all blamed. Paged counts those that
	// paged, Pages their pages, and MostPages the most that one of them caused.
	Harmful   int `json:"harmful"`
	Blamed    int `json:"blamed"`
	Paged     int `json:"paged"`
	Pages     int `json:"pages"`
	MostPages int `json:"mostPages"`
	// Needless counts alerts, as in Report.
	Needless int `json:"needless"`
}

// Add adds the faults of a report.
func (s *Score) Add(r *Report) {
	s.CalmPages += r.calmPages
	s.Needless += len(r.Needless)
	for _, f := range r.Faults {
		switch f.Page {
		case Must:
			s.addDemanded(f)
		case Never:
			s.addForbidden(f)
		case May:
		}
		if f.isHarmful() {
			s.Harmful++
			s.Blamed += oneIf(f.isBlamed())
			s.Paged += oneIf(f.Paging.Pages > 0)
			s.Pages += f.Paging.Pages
			s.MostPages = max(s.MostPages, f.Paging.Pages)
		}
	}
}

func (s *Score) addDemanded(f *Result) {
	s.Must++
	s.InTime += oneIf(f.Paging.InTime)
	s.StillFiring += oneIf(f.Paging.StillFiring)
	s.Severe += oneIf(f.isSevere())
	s.Once += oneIf(f.Paging.isOnce())
	if f.Paging.Pages > 0 && !f.Paging.StillFiring {
		s.Delays = append(s.Delays, f.Paging.Delay)
	}
}

func (s *Score) addForbidden(f *Result) {
	s.Never++
	switch {
	case f.Paging.Pages == 0:
	case f.AbsenceMayPage && f.Paging.OfAbsence == f.Paging.Pages:
		s.Excused++
	default:
		s.Woke++
	}
}

// isBlamed also accepts the incident of an earlier fault, if its page stands for this one too.
func (r *Result) isBlamed() bool {
	return r.Verdict == Right || r.Verdict == Untold && r.Paging.StillFiring && len(r.Incidents) > 0
}

// isFlawless reports whether exactly those were woken who should have been.
func (s *Score) isFlawless() bool {
	return min(s.InTime, s.Severe) == s.Must && s.Woke+s.CalmPages == 0
}

func oneIf(is bool) int {
	if is {
		return 1
	}
	return 0
}

// median returns 0 if there are no values.
func median(values []float64) float64 {
	n := len(values)
	if n == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// Scores is a table with a row for each kind of event at each traffic, or for each recording.
type Scores struct {
	Rows  []*Row `json:"rows"`
	Total Score  `json:"total"`
}

// Row has the score of all seeds of a kind. Times is 0 for a recording.
type Row struct {
	Kind  string `json:"kind"`
	Times int    `json:"times,omitempty"`
	Score
	// Missed has the seeds that lost a page, or paged for what must not.
	Missed []uint64 `json:"missed,omitempty"`
}

// Add adds a report. That of a recording has only a Kind, which is its name.
func (s *Scores) Add(trial Trial, r *Report) {
	i := slices.IndexFunc(s.Rows, func(row *Row) bool { return row.Kind == trial.Kind && row.Times == trial.Times })
	if i < 0 {
		i = len(s.Rows)
		s.Rows = append(s.Rows, &Row{Kind: trial.Kind, Times: trial.Times})
	}
	s.Rows[i].Add(r)
	s.Total.Add(r)
	if trial.Times > 0 && !r.Totals.Score.isFlawless() {
		s.Rows[i].Missed = append(s.Rows[i].Missed, trial.Seed)
	}
}

const scoresLegend = `
in time   faults that must page and did so in time; (N) of them needed no page, because an earlier one was still firing
severe    those that reached their least severity
once      those that got exactly one page, apart from a rise to critical
delay     the median and the longest delay of their first page, in seconds
woke      events that must not page and did; +N more did within the limits of absence
calm      pages at times without any event
pages     pages for each harmful fault that paged: the mean and the most
blamed    harmful faults whose alerts, or else whose stored incidents, blame each right place
needless  alerts that repeat another, or belong to no harmful fault
`

// String returns the table as text for a person.
func (s *Scores) String() string {
	const seedsShown = 5
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "kind\ttraffic\tin time\tsevere\tonce\tdelay\twoke\tcalm\tpages\tblamed\tneedless\tfirst seeds that missed")
	for _, row := range s.Rows {
		missed := strings.Trim(fmt.Sprint(row.Missed[:min(len(row.Missed), seedsShown)]), "[]")
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", terminal.Safe(row.Kind), cell(row.Times, "%dx", row.Times), row.cells(), missed)
	}
	fmt.Fprintf(table, "all\t\t%s\t\n", s.Total.cells())
	_ = table.Flush() // a strings.Builder does not fail
	return text.String() + scoresLegend
}

func (s *Score) cells() string {
	return strings.Join([]string{
		cell(s.Must, "%d/%d", s.InTime, s.Must) + cell(s.StillFiring, " (%d)", s.StillFiring),
		cell(s.Must, "%d/%d", s.Severe, s.Must),
		cell(s.Must, "%d/%d", s.Once, s.Must),
		cell(len(s.Delays), "%.0f, %.0f", median(s.Delays), slices.Max(append([]float64{0}, s.Delays...))),
		cell(s.Never, "%d/%d", s.Woke, s.Never) + cell(s.Excused, " +%d", s.Excused),
		cell(s.CalmPages, "%d", s.CalmPages),
		cell(s.Paged, "%.1f, %d", float64(s.Pages)/float64(s.Paged), s.MostPages),
		cell(s.Harmful, "%d/%d", s.Blamed, s.Harmful),
		cell(s.Needless, "%d", s.Needless),
	}, "\t")
}

// cell is empty if it would be about nothing.
func cell(about int, format string, args ...any) string {
	if about == 0 {
		return ""
	}
	return fmt.Sprintf(format, args...)
}
