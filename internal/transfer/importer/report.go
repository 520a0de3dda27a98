package importer

import (
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/wait"
)

var reasonTexts = [Reasons]string{
	Invalid:        "invalid",
	OutsideRange:   "outside --start and --end",
	PastRetention:  "past retention",
	Future:         "in the future, or without a time",
	Recent:         "too recent",
	TenantDeleted:  "from before the tenant was deleted",
	Thinned:        "in a time that was already downsampled",
	ImportedBefore: "imported before",
	Deleted:        "in deleted traces",
	Received:       "Clew has them already",
}

// String returns the words for a reason in reports.
func (r Reason) String() string { return reasonTexts[r] }

// maxRangesNamed limits the thinned times that a plan lists.
const maxRangesNamed = 5

// Printer writes the plan, the progress and the result of a Job for people.
type Printer struct {
	Out, Progress io.Writer
	Unit          string // what the source's units are called, such as "block"
	Watched       string // what recent spans would change
}

// Line writes one line of a report.
func (p *Printer) Line(label, format string, args ...any) {
	fmt.Fprintf(p.Out, "  %-10s %s\n", label, fmt.Sprintf(format, args...))
}

func timeText(t uint64) string { return time.Unix(0, int64(t)).UTC().Format(time.RFC3339) }

func startsText(r Range) string {
	return "they started from " + timeText(r.From) + " to " + timeText(r.To-1)
}

func (s Stored) String() string {
	return plural.Of(s.Spans, "span") + " in " + plural.Of(s.Blocks, "block")
}

// Plan writes what the job will read and what it will leave out.
func (p *Printer) Plan(j *Job) {
	plan := &j.Plan
	p.Line("Before", "Clew has %s", plan.Before)
	if plan.RetainedFrom > j.o.Range.From {
		p.Line("Leaves out", "spans that started before %s: they are past retention (compactor.retention)", timeText(plan.RetainedFrom))
	}
	if plan.RetainedFrom >= j.o.Range.To {
		p.Line("Warning", "--end is %s, so all spans before it are past retention", timeText(j.o.Range.To))
	}
	if plan.DeletedBefore > plan.Wanted.From {
		p.Line("Leaves out", "spans that started before %s, when the tenant was deleted", timeText(plan.DeletedBefore))
	}
	named := 0
	for _, r := range plan.Thinned {
		if r = r.intersect(plan.Wanted); r.Empty() {
			continue
		}
		if named++; named <= maxRangesNamed {
			p.Line("Leaves out", "spans that started from %s to %s: retention rules have already downsampled that time", timeText(r.From), timeText(r.To))
		}
	}
	if named > maxRangesNamed {
		p.Line("Leaves out", "spans in %s that retention rules have downsampled", plural.Of(named-maxRangesNamed, "more period"))
	}
	if from := j.filter.recentFrom; from < j.o.Range.To {
		p.Line("Leaves out", "spans that started from %s on: they would change %s. Run the import again later, or add --include-recent", timeText(from), p.Watched)
	}
	if plan.Tombstones > 0 {
		p.Line("Leaves out", "the traces and attributes of %s. A deletion by query covers only the traces that it found: repeat it after the import", plural.Of(plan.Tombstones, "deletion"))
	}
	for why, n := range plan.Skipped {
		if n > 0 {
			p.Line("Skips", "%s: %s", plural.Of(n, p.Unit), Reason(why))
		}
	}
	p.Line("Reads", "%s", plural.Of(plan.ToRead, p.Unit))
}

// Follow writes a line of progress at every interval, until stop is called. If the job took longer than one
// interval, stop writes a last line.
func (p *Printer) Follow(j *Job, interval time.Duration) (stop func()) {
	if interval <= 0 {
		return func() {}
	}
	began := time.Now()
	end := wait.Repeat(interval, func(elapsed time.Duration) { p.progress(j, elapsed) })
	return func() {
		end()
		if took := time.Since(began); took > interval {
			p.progress(j, took)
		}
	}
}

func (p *Printer) progress(j *Job, took time.Duration) {
	read := j.Progress.Read.Load()
	fmt.Fprintf(p.Progress, "%s: %s of %s; %s read, %s a second; %s imported\n", took.Round(time.Second), humanize.Comma(j.Progress.Units.Load()),
		plural.Of(int64(j.Plan.ToRead)+j.Progress.MoreUnits.Load(), p.Unit), plural.Of(read, "span"), humanize.Comma(int64(float64(read)/took.Seconds())), humanize.Comma(j.Progress.Imported.Load()))
}

// Result writes the counts of a job that has ended.
func (p *Printer) Result(j *Job, r *Result, took time.Duration) {
	if j.o.DryRun {
		p.Line("Dry run", "would import %s", plural.Of(r.Imported, "span"))
	} else {
		p.Line("Imported", "%s, in %s", Stored{int64(r.Blocks), r.Imported}, took.Round(100*time.Millisecond))
	}
	if r.Imported > 0 && !r.Times.Empty() {
		p.Line("Times", "%s: choose this time range to see them", startsText(r.Times))
	}
	if r.Duplicates > 0 {
		p.Line("Merged", "%s: duplicates or parts of other spans", plural.Of(r.Duplicates, "span"))
	}
	for why, n := range r.LeftOut {
		if n == 0 {
			continue
		}
		text := Reason(why).String()
		if times := r.LeftOutTimes[why]; !times.Empty() {
			text += "; " + startsText(times)
		}
		p.Line("Left out", "%s: %s", plural.Of(n, "span"), text)
	}
	if r.Problems > 0 {
		p.Line("Not read", "%s, named above", plural.Of(r.Problems, "problem"))
	}
	if r.Blocks > 1 || r.Blocks > 0 && j.Plan.Before.Blocks > 0 {
		p.Line("After", "Clew has %s, including any duplicates, which queries count once", r.After)
	} else {
		p.Line("After", "Clew has %s", r.After)
	}
}
