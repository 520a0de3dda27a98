// Package lines writes the three lines in which an incident can be read in ten seconds: impact, cause and evidence.
// Pages, commands and messages show them as they are. They are written for each reader from the fields and the facts
// that the reader may see, and are never stored.
package lines

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/shorten"
)

// maxQuoted is how many characters a line quotes of one text from spans. The finding has the whole text.
const maxQuoted = 140

// writer has a finding, and the facts of it that this release has words for.
type writer struct {
	*findings.Finding
	facts findings.Facts
	voice words.Voice
}

// Of returns the lines of a finding. None is empty or has a line break, whatever spans contain.
func Of(f *findings.Finding) *findings.Lines {
	w := &writer{Finding: f, voice: words.Voice{IsPast: f.Until != 0, Statement: quoted(f.Statement)}}
	if f.Facts.HasWords() {
		w.facts = *f.Facts
	}
	return &findings.Lines{Impact: line(w.impact()), Cause: line(w.cause()), Evidence: line(w.evidence())}
}

func line(sentences []string) string {
	return strings.Join(strings.Fields(strings.Join(sentences, " ")), " ")
}

// say fills a wording with the gaps of words.Wordings, in the tense of the finding.
func (w *writer) say(wording string, values ...string) string {
	return w.voice.Fill(wording, values...)
}

// evidence says which figure has changed, and what else was seen.
func (w *writer) evidence() []string {
	sentences := []string{cmp.Or(w.Figure(), "Its figures are not available.")}
	if w.EstimatedFrom > 0 {
		sentences = append(sentences, "Estimated from "+figure.Count(w.EstimatedFrom)+" of the spans.")
	}
	if w.facts.IsProrated {
		sentences = append(sentences, "The counts are estimated from those of its whole time.")
	}
	seen := w.sentencesOfCause(true)
	return append(sentences, seen[:min(len(seen), 1)]...)
}

// observations are the kinds of Facts.Cause that tell what else was seen, and not why it happens.
var observations = []string{
	"otherVersions", "responseFlags", "probesFail", "timeout", "silentToo", "stoppedInTurn", "jobFails", "statementsAlike",
	"stillSends", "period", "graphQL",
}

// sentencesOfCause returns the observations in Facts.Cause, or the other facts there.
func (w *writer) sentencesOfCause(areObservations bool) (sentences []string) {
	for _, f := range w.facts.Cause {
		if slices.Contains(observations, f.Kind) == areObservations && !w.isOfOtherPlace(f) {
			sentences = append(sentences, w.voice.Say(f))
		}
	}
	return sentences
}

// isOfOtherPlace reports whether a fact says only how a proxy saw a fault that arises further down.
func (w *writer) isOfOtherPlace(f findings.Fact) bool {
	isInProxy := slices.ContainsFunc(w.facts.Cause, func(f findings.Fact) bool { return f.Kind == "inProxy" })
	isBelow := w.Origin == findings.Own || w.Origin == findings.Dependency
	return f.Kind == "responseFlags" && isBelow && !isInProxy
}

// lacksDetails reports whether a deletion, a restriction or a limit has left only the place and the numbers.
func (w *writer) lacksDetails() bool { return w.Summary == "" && w.Facts == nil }

func cut(text string) string { return shorten.Runes(text, maxQuoted) }

func quoted(text string) string { return "“" + cut(text) + "”" }

// listOf joins the first names as a sentence does, and counts the rest.
func listOf(names []string, most int) string {
	if len(names) > most {
		names = append(names[:most:most], strconv.Itoa(len(names)-most)+" more")
	}
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

func capitalized(sentence string) string { return strings.ToUpper(sentence[:1]) + sentence[1:] }
