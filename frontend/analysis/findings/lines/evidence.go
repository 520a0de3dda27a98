package lines

import (
	"cmp"
	"fmt"

	"github.com/clewtrace/clew/frontend/analysis/findings"
	"github.com/clewtrace/clew/frontend/analysis/findings/words"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/mask"
)

// evidence says which figure has changed, and what else was seen.
func (w *writer) evidence() []string {
	isHidden := w.Before == 0 && w.Now == 0 && w.Calls == 0
	if isHidden {
		return []string{"Its figures are not available."}
	}
	sentences := []string{fmt.Sprintf("%s%s: %s%s.", w.measure(), w.measured(), w.change(), w.calls())}
	if w.EstimatedFrom > 0 {
		sentences = append(sentences, "Estimated from "+counted(w.EstimatedFrom, "sampled span")+".")
	}
	if w.facts.IsProrated {
		sentences = append(sentences, "The counts are estimated from those of its whole time.")
	}
	seen := w.sentencesOfCause(true)
	return append(sentences, seen[:min(len(seen), 1)]...)
}

func (w *writer) measure() string {
	switch w.Kind {
	case findings.Errors:
		return "Errors"
	case findings.Status:
		if w.StatusCode == "" {
			return "Refusals"
		}
		return "Status " + w.StatusCode
	case findings.Silent, findings.Traffic:
		return "Traffic"
	case findings.Lag:
		return "Lag"
	case findings.Calls:
		return w.say("Calls${ to 1} for each request", w.Peer)
	}
	return cmp.Or(w.Measure, "Duration")
}

// measured names the calls that the figures are true of.
func (w *writer) measured() (of string) {
	switch {
	case w.facts.Measured != "":
		of = w.facts.Measured
	case w.Provisional || w.Service == "":
		return ""
	case w.Dependency != "" && w.Place == nil:
		of = "calls from " + w.Service + " to " + w.Dependency
	case w.Operation != "":
		of = w.Service + " (" + words.OperationWords(w.Operation) + ")"
	default:
		of = w.Service
	}
	if w.Only != "" {
		return " of " + of + " with " + cut(mask.Text(w.Only))
	}
	return " of " + of
}

func (w *writer) change() string {
	hasBefore := w.Before != 0 || w.Baseline != nil // an entry may fail from its first minute
	if w.Kind == findings.Lag || !hasBefore {
		return w.value(w.Now)
	}
	change := w.value(w.Before) + " → " + w.value(w.Now)
	if w.Provisional && w.Kind == findings.Slow { // the baseline of a condition has a coarse histogram
		return "about " + change
	}
	return change
}

func (w *writer) value(v float64) string {
	switch {
	case w.Kind == findings.Errors || w.Kind == findings.Status:
		return words.Percent(v)
	case w.Kind == findings.Calls:
		return words.Rounded(v, 2)
	case w.Kind == findings.Lag:
		return words.RoughDuration(v)
	case w.Measure == "rate" && v == 0:
		return "none"
	case w.Measure == "rate":
		return words.RateText(v)
	}
	return figure.Duration(v * 1e9)
}

// calls says how many calls a share or a percentile rests on.
func (w *writer) calls() string {
	isCount := w.Measure == "rate" || w.Kind == findings.Calls || w.Kind == findings.Lag
	if isCount || w.Calls == 0 {
		return ""
	}
	return ", in " + counted(w.Calls, "call")
}
