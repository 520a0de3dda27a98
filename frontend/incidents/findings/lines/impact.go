package lines

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/affected"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/mask"
)

// maxCallers limits the callers that a line names.
const maxCallers = 3

// impact says who was hit. It names messages and jobs only if no request of a user was harmed.
func (w *writer) impact() []string {
	sentences := w.HarmSentences(false, w.Affected)
	if len(sentences) == 0 {
		sentences = w.HarmSentences(true, w.Affected)
	}
	if len(sentences) == 0 {
		sentences = []string{w.uncountedHarm()}
	}
	return append(sentences, w.senders(), w.callers())
}

// senders says whose messages have had to wait, if the finding is about a consumer.
func (w *writer) senders() string {
	a := w.Affected
	if a == nil || a.Harm != affected.Queued {
		return ""
	}
	return w.say("The waiting messages ${come|came} from requests${ of 1}${, 2}.", a.Who(), a.Where())
}

// uncountedHarm is the impact of a finding without failed or delayed requests.
func (w *writer) uncountedHarm() string {
	switch {
	case w.WhyMinor != nil:
		return w.WhyMinor.Text
	case w.Kind == findings.Lag:
		return w.say("Messages for $1 ${wait|waited up to} $2.", w.Service, words.RoughDuration(w.Now))
	case w.missingCalls() >= 2:
		return w.say("About $1 expected calls${ to 2} ${are|were} missing.", figure.Rounded(w.missingCalls(), 2), mask.Text(w.Operation))
	case w.Kind == findings.Silent:
		return w.say("It ${shows|showed} none of its usual work.")
	case w.Kind == findings.Slow && w.Provisional:
		return w.say("Requests ${are|were} slow${ for 1}${, 2}.", w.Affected.Who(), w.Affected.Where())
	case w.Harm != nil:
		return "No impact on requests was found."
	}
	return "The impact is not known."
}

// missingCalls estimates how many calls a silence or a fall of traffic has cost so far.
func (w *writer) missingCalls() float64 {
	if w.Measure != "rate" {
		return 0
	}
	end := cmp.Or(w.Until, w.Series.End())
	return max(w.Before-w.Now, 0) * float64(end-w.Since) / 1e3
}

// callers names the services that a finding reaches. Its own service alone is left out: the title and the evidence name
// that, so it would read as its own caller.
func (w *writer) callers() string {
	names := w.Suffering
	if w.Dependency != "" && w.Service != "" && !slices.Contains(names, w.Service) {
		names = append([]string{w.Service}, names...)
	}
	switch {
	case len(names) == 0, w.Place == nil && slices.Equal(names, []string{w.Service}):
		return ""
	case w.Place != nil: // each team looks for its own
		return "Affected services: " + listOf(slices.Sorted(slices.Values(names)), len(names)) + "."
	}
	return "Affected callers: " + listOf(names, maxCallers) + "."
}
