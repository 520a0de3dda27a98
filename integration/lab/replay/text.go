package replay

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/terminal"
)

// String returns the report as text for a person. Times of day are in UTC.
func (r *Report) String() string {
	var p printer
	p.line("%s to %s UTC: %d spans, %d log records", r.Start.Format(time.DateTime), clock(r.End), r.Spans, r.Records)
	for _, reason := range slices.Sorted(maps.Keys(r.Dropped)) {
		p.line("  not kept: %d %s", r.Dropped[reason], reason)
	}
	others := slices.Clone(r.Incidents)
	for _, f := range r.Faults {
		p.fault(f)
		others = slices.DeleteFunc(others, func(in *Incident) bool { return slices.Contains(f.Incidents, in) })
	}

	p.heading("Needless alerts: %d", len(r.Needless))
	for _, a := range r.Needless {
		p.line("  Needless, because %s:", a.Why)
		for _, m := range a.Messages {
			p.message(&m, clock(m.At), "")
		}
	}
	p.heading("Other stored incidents: %d", len(others))
	for _, in := range others {
		p.incident(in, clock)
	}
	if len(r.Warnings) > 0 {
		p.heading("Clew logged:")
	}
	for _, warning := range r.Warnings {
		p.line("  %s", warning)
	}

	p.heading("Lost pages: %d", len(r.LostPages))
	for _, lost := range r.LostPages {
		p.line("  LOST: %s is %s, and did not reach %s in time", lost.Fault, lost.Severity, lost.Receiver)
	}
	p.heading("Titles that contradict their breakdown: %d, in %s", len(r.Contradictions), plural.Of(len(r.pages), "page"))
	for _, c := range r.Contradictions {
		p.line("  CONTRADICTED: %s at %s: %q, but %s", c.Incident, clock(c.At), c.Title, c.Breakdown)
	}
	p.totals(&r.Totals, len(r.Faults))
	return p.String()
}

type printer struct{ strings.Builder }

// line adds a line, which may have text from spans.
func (p *printer) line(format string, args ...any) {
	p.WriteString(terminal.Safe(fmt.Sprintf(format, args...)) + "\n")
}

func (p *printer) heading(format string, args ...any) {
	p.line("")
	p.line(format, args...)
}

// fault prints times as the delay since its start.
func (p *printer) fault(f *Result) {
	delay := func(at time.Time) string { return fmt.Sprintf("%+.0fs", at.Sub(f.Start).Seconds()) }
	p.heading("%s: %s", f.Name, strings.ToUpper(string(f.Verdict)))
	truth := fmt.Sprintf("%s to %s", clock(f.Start), delay(f.End))
	if f.isHarmful() {
		truth += ", blame " + placeIn(strings.Join(f.Blame, " and "), f.Environment)
	}
	if f.Failed != nil {
		truth += ", " + plural.Of(*f.Failed, "request") + " failed"
	}
	p.line("  truth: %s. %s", truth, f.Cause)
	p.line("  paging: %s; %s", f.demanded(delay), &f.Paging)
	var messages []Message
	judgements := map[string]string{}
	for _, a := range f.Alerts {
		for _, m := range a.Messages {
			messages = append(messages, m)
			judgements[m.Fingerprint] = " (wrong)"
			if a.Right {
				judgements[m.Fingerprint] = " (right)"
			}
		}
	}
	slices.SortStableFunc(messages, func(a, b Message) int { return a.At.Compare(b.At) })
	for _, m := range messages {
		p.message(&m, delay(m.At), judgements[m.Fingerprint])
	}
	for _, in := range f.Incidents {
		p.incident(in, delay)
	}
}

func (f *Fault) demanded(when func(time.Time) string) string {
	switch f.Page {
	case Must:
		return fmt.Sprintf("must page by %s, as %s", when(f.due()), f.Severity)
	case Never:
		return "must not page"
	default:
		return "may page"
	}
}

func (p *Paging) String() string {
	text := plural.Of(p.Pages, "page")
	if p.Pages > 0 {
		text += fmt.Sprintf(" from %+.0fs, up to %s", p.Delay, p.Severity)
	}
	if p.StillFiring {
		text += ", and an earlier one was still firing"
	}
	return text
}

func (p *printer) message(m *Message, when, judgement string) {
	status := m.Status
	if m.Outcome != "" {
		status += " (" + m.Outcome + ")"
	}
	p.line("  %8s  %-5s  %-8s  %-8s  %s%s: %s", when, m.Receiver, status, m.Severity, placeIn(m.Blame, m.Environment), judgement, m.Title)
}

func (p *printer) incident(in *Incident, when func(time.Time) string) {
	f := in.Finding
	state := "ongoing"
	if f.Until != 0 {
		state = "to " + when(timeOf(f.Until))
	}
	if in.Retracted {
		state += ", retracted"
	}
	if f.Harm != nil {
		state += fmt.Sprintf(", %.0f lost, %.0f delayed", f.Harm.Lost, f.Harm.Delayed)
	}
	p.line("  stored %s: %s %s of %s, from %s %s: %s", in.ID, f.Severity, f.Kind, placeIn(in.Blame(), f.Environment), when(timeOf(f.Since)), state, f.Title)
	if len(in.Forms) == 1 {
		return
	}
	for _, form := range in.Forms {
		p.line("    at %s: %s %s of %s, from %s", when(form.At), form.Severity, form.Kind, form.Blame, when(form.Since))
	}
}

func (p *printer) totals(t *Totals, faults int) {
	of := t.Verdicts
	p.heading("Totals")
	p.line("  %s: %d right, %d partly right, %d wrong, %d untold; %d harmless",
		plural.Of(faults-of[Harmless], "harmful fault"), of[Right], of[Partly], of[Wrong], of[Untold], of[Harmless])
	if of[Right] > 0 {
		p.line("  median delay of the right ones: %.0f s", t.MedianDelay)
	}
	p.line("  %d must page: %d did in time, %d reached their severity", t.Score.Must, t.Score.InTime, t.Score.Severe)
	p.line("  %d must not page: %d did; %s in calm times", t.Score.Never, t.Score.Woke+t.Score.Excused, plural.Of(t.Score.CalmPages, "page"))
	p.line("  %s in %s, %d of the alerts needless", plural.Of(t.Alerts, "alert"), plural.Of(t.Messages, "message"), t.Needless)
	p.line("  %s, %s", plural.Of(t.Incidents, "stored incident"), plural.Of(t.LostPages, "lost page"))
}

func clock(at time.Time) string { return at.UTC().Format(time.TimeOnly) }

func placeIn(place, environment string) string {
	if environment == "" {
		return place
	}
	return place + " in " + environment
}
