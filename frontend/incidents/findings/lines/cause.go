package lines

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/semconv"
)

// nearlyAll is the share of the affected calls from which a line gives no percentage.
const nearlyAll = 0.95

// cause says where it arises, what the affected calls have in common, and what error they have.
func (w *writer) cause() []string {
	if w.lacksDetails() {
		return []string{"Its details are not available."}
	}
	known := w.shared()
	reasons := w.reasons()
	known = append(known, reasons[:min(len(reasons), max(2-len(known), 1))]...)
	if text := w.errorText(); text != "" {
		known = append(known, w.say("The error ${is|was} $1.", quoted(text)))
	}
	place := w.place()
	switch {
	case len(known) > 0 || w.Place != nil || w.Down || w.Pool:
		return append([]string{place}, known...)
	case w.CauseUnread:
		return []string{place, "The root cause is not known, because the traces have not been read."}
	case place == "":
		return []string{"No cause was found."}
	}
	return []string{place, "The root cause is not known."}
}

// errorText returns the innermost error with its type. A message such as that of a KeyError says little without it.
func (w *writer) errorText() string {
	if w.RootCause == "" && w.Message != "" && w.facts.Exception != "" {
		return w.facts.Exception + ": " + w.Message
	}
	return cmp.Or(w.RootCause, w.Message)
}

// ofImpact matches those details of releases up to 0.5.0 that are about the impact and the other effects.
var ofImpact = regexp.MustCompile(`^At the same time, | failed because of it\.$| took .* longer\.$`)

// reasons says why it happens. Releases up to 0.5.0 have stored that only as sentences.
func (w *writer) reasons() (sentences []string) {
	if w.Facts != nil {
		return w.sentencesOfCause(false)
	}
	for _, detail := range w.Details {
		if !ofImpact.MatchString(detail) {
			sentences = append(sentences, shorten.Runes(detail, 2*maxQuoted))
		}
	}
	return sentences
}

// place names what is blamed. It is empty if that is not known, or if the title or a reason has said it.
func (w *writer) place() string {
	// The figures of a service's own calls add nothing to the title, and do not say that it is the origin.
	isOwn := w.Origin == findings.Own && !w.Pool && w.Only == "" && w.Place == nil
	if fault := w.Fault(); fault != "" && !isOwn {
		return fault
	}
	trouble := "The errors ${originate|originated}"
	switch {
	case w.Hangs():
		trouble = "The requests ${hang|hung}"
	case w.Kind == findings.Status:
		trouble = "The refusals ${originate|originated}"
	case w.Kind == findings.Slow, w.Kind == findings.Creep:
		trouble = "The latency ${originates|originated}"
	}
	switch {
	case w.Origin == findings.Dependency:
		return w.say(trouble+" in $1.", w.Dependency)
	case w.Origin == findings.Own && w.Operation != "":
		return w.say(trouble+" in $1 ($2).", w.Service, words.OperationWords(w.Operation))
	case w.Origin == findings.Own:
		return w.say(trouble+" in $1.", w.Service)
	case w.Origin == findings.Wait && len(w.reasons()) == 0:
		return w.say(trouble+" on the way to $1.", cmp.Or(w.Dependency, w.Service))
	}
	return ""
}

// shared says what most of the affected calls have in common, if anything.
func (w *writer) shared() (sentences []string) {
	quotesStatement := w.Statement != "" && len(w.reasons()) > 0 // which says more than its name
	for _, c := range w.Causes {
		if c.Attribute != "name" || !quotesStatement {
			sentences = append(sentences, w.sentenceOf(c))
		}
	}
	return sentences
}

func (w *writer) sentenceOf(c findings.Cause) string {
	share := capitalized(words.Percent(c.Affected)) + " of the"
	switch {
	case c.Affected >= 1:
		share = "All"
	case c.Affected >= nearlyAll:
		share = "Nearly all"
	}
	calls := w.Adjective() + " calls"
	if c.Operation != "" {
		calls += " to " + words.OperationWords(c.Operation)
	}
	return fmt.Sprintf("%s %s %s.", share, calls, w.trait(c))
}

// traits has the wording for the attributes that have words of their own.
var traits = map[string]string{
	"resource." + semconv.ServiceVersion: "${are|were} on version $1",
	"name":                               "${are|were} $1",
	"rootName":                           "${belong|belonged} to requests to $1",
	"rootServiceName":                    "${belong|belonged} to requests that begin in $1",
}

func (w *writer) trait(c findings.Cause) string {
	value := cmp.Or(cut(c.Value), `""`)
	switch {
	case c.Flag != "":
		return w.say("${have|had} the flag $1 set to $2", cut(c.Flag), value)
	case c.Customers > 0:
		return w.say("${are|were} those of $1", value)
	case traits[c.Attribute] != "":
		return w.say(traits[c.Attribute], value)
	}
	scope, key, _ := strings.Cut(c.Attribute, ".")
	if !slices.Contains([]string{"resource", "span", "event"}, scope) {
		key = c.Attribute
	}
	return w.say("${have|had} $1 $2", cut(key), value)
}
