package findings

import (
	"cmp"
	"fmt"

	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/mask"
)

// Figure says in a sentence how the measure of a finding has changed. It is empty if the figures are hidden.
func (f *Finding) Figure() string {
	if f.Before == 0 && f.Now == 0 && f.Calls == 0 {
		return ""
	}
	return fmt.Sprintf("%s%s: %s%s.", f.measureName(), f.measuredCalls(), f.change(), f.sampleSize())
}

func (f *Finding) measureName() string {
	switch f.Kind {
	case Errors:
		if f.Hangs() {
			return "Share of hung requests"
		}
		return "Error rate"
	case Status:
		if f.StatusCode == "" {
			return "Refusals"
		}
		return "Status " + f.StatusCode
	case Silent, Traffic:
		return "Traffic"
	case Lag:
		return "Lag"
	case Calls:
		return words.Voice{}.Fill("Calls${ to 1} for each request", mask.Text(f.Peer))
	}
	return cmp.Or(f.Measure, "Duration")
}

// measuredCalls names the calls that the figures are true of.
func (f *Finding) measuredCalls() (of string) {
	switch {
	case f.Facts != nil && f.Facts.Measured != "":
		of = f.Facts.Measured
	case f.Provisional || f.Service == "":
		return ""
	case f.Dependency != "" && f.Place == nil:
		of = "calls from " + mask.Text(f.Service) + " to " + mask.Text(f.Dependency)
	case f.Operation != "":
		of = mask.Text(f.Service) + " (" + mask.Text(words.OperationWords(f.Operation)) + ")"
	default:
		of = mask.Text(f.Service)
	}
	if f.Only != "" {
		return " of " + of + " with " + mask.Shortened(f.Only, maxTextBytes)
	}
	return " of " + of
}

func (f *Finding) change() string {
	hasBefore := f.Before != 0 || f.Baseline != nil // an entry may fail from its first minute
	if f.Kind == Lag || !hasBefore {
		return f.value(f.Now)
	}
	change := f.value(f.Before) + " → " + f.value(f.Now)
	if f.Provisional && f.Kind == Slow { // the baseline of a condition has a coarse histogram
		return "about " + change
	}
	return change
}

func (f *Finding) value(v float64) string {
	switch {
	case f.Kind == Errors || f.Kind == Status:
		return words.Percent(v)
	case f.Kind == Calls:
		return words.Rounded(v, 2)
	case f.Kind == Lag:
		return words.RoughDuration(v)
	case f.Measure == "rate" && v == 0:
		return "none"
	case f.Measure == "rate":
		return words.RateText(v)
	}
	return figure.Duration(v * 1e9)
}

// sampleSize says how many calls a share or a percentile rests on.
func (f *Finding) sampleSize() string {
	isCount := f.Measure == "rate" || f.Kind == Calls || f.Kind == Lag
	if isCount || f.Calls == 0 {
		return ""
	}
	calls := ", in " + figure.Count(f.Calls) + " calls"
	if f.Calls == 1 {
		return ", in 1 call"
	}
	if f.Kind == Errors || f.Kind == Status { // the title has the latest share
		return " on average" + calls
	}
	return calls
}
