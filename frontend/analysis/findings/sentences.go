package findings

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/findings/changes"
	"github.com/clewtrace/clew/frontend/analysis/findings/words"
	"github.com/clewtrace/clew/internal/figure"
)

// HasWords reports whether this release knows all kinds of some facts, which may be nil. A later one may have stored them.
func (facts *Facts) HasWords() bool {
	if facts == nil {
		return false
	}
	all := slices.Concat(facts.Title, facts.Opening, Clause{facts.Figures}, facts.Evidence, facts.Cause, slices.Concat(facts.Effects...))
	return !slices.ContainsFunc(all, func(f Fact) bool { return words.Wordings[f.Kind] == "" })
}

// Describe writes Title, Summary and Details from the facts and the other fields, for a reader at a time. Call it last,
// before a finding is shown or sent. A finding without facts keeps the sentences that it has.
func (f *Finding) Describe(now time.Time) {
	if !f.Facts.HasWords() {
		return
	}
	v := words.Voice{IsPast: f.Until != 0, Statement: strconv.Quote(f.Statement)}
	f.Title = v.Say(f.Facts.Title...)
	f.ShortDetails = nil
	if f.Facts.IsProrated {
		f.Details = append(f.harmSentences(), "Its figures up to the end of this time range are estimated from those of its whole time.")
		f.Summary = fmt.Sprintf("%s %s UTC. %s", f.Title, f.when(time.Time{}), strings.Join(f.Details, " "))
		return
	}
	evidence := f.evidenceSentences(v, now)
	cause := f.originSentences(v)
	impact := f.impactSentences()
	f.Details = slices.Concat(cause, impact)
	f.Summary = strings.Join(slices.Concat(evidence, f.causeSentences(), f.Details, f.sufferingSentences()), " ")
	v.Statement = "the statement below"
	if short := f.originSentences(v); !slices.Equal(short, cause) {
		f.ShortDetails = slices.Concat(short, impact)
	}
}

// evidenceSentences says what has changed, when, and by how much.
func (f *Finding) evidenceSentences(v words.Voice, now time.Time) []string {
	opening := cmp.Or(v.Say(f.Facts.Opening...), v.Say(f.Facts.Title...))
	first := fmt.Sprintf("%s %s UTC%s", opening, f.when(now), v.Say(f.Facts.Figures))
	return append([]string{first}, v.Sentences(f.Facts.Evidence)...)
}

// when returns the time of a finding in words. Times include the date unless they are on the same day as now.
func (f *Finding) when(now time.Time) string {
	clock := func(ms int64) string {
		t := time.UnixMilli(ms).UTC()
		if t.Format(time.DateOnly) == now.UTC().Format(time.DateOnly) {
			return t.Format("15:04")
		}
		return t.Format("2006-01-02 15:04")
	}
	switch {
	case f.Facts.IsEvent:
		return "at " + clock(f.Since)
	case f.Until != 0:
		return "from " + clock(f.Since) + " to " + clock(f.Until)
	}
	return "since " + clock(f.Since)
}

// causeSentences says what the affected calls have in common: their attributes, and their error.
func (f *Finding) causeSentences() (sentences []string) {
	for _, c := range f.Causes {
		calls := "the " + f.Kind.Adjective() + " calls"
		others := "the others"
		sample := ""
		if c.Operation != "" {
			calls += " to " + words.OperationWords(c.Operation)
		}
		if c.Changed {
			others = "the calls before"
		}
		if c.Minutes > 0 {
			sample = fmt.Sprintf(", in a sample of %d minutes", c.Minutes)
		}
		if c.Sampled > 0 {
			sample = fmt.Sprintf(", in a sample of %d calls", c.Sampled)
		}
		if c.Flag != "" {
			const sentence = "The feature flag %q is %q for %s of %s, and for %s of %s, in a sample of %d calls that evaluated it."
			sentences = append(sentences, fmt.Sprintf(sentence, c.Flag, c.Value, words.Percent(c.Affected), calls, words.Percent(c.Others), others, c.Sampled))
			continue
		}
		share := words.Percent(c.Affected) // may begin with a word
		share = strings.ToUpper(share[:1]) + share[1:]
		trait := "have " + c.Condition
		if c.Customers > 0 {
			trait = "are those of " + c.Value
		} else if c.Condition == "" {
			trait = fmt.Sprintf("have %s %q", c.Attribute, c.Value)
		}
		sentences = append(sentences, fmt.Sprintf("%s of %s %s, and %s of %s%s.", share, calls, trait, words.Percent(c.Others), others, sample))
	}
	switch {
	case f.Message == "":
	case f.Provisional:
		sentences = append(sentences, fmt.Sprintf("One of the errors is %q.", f.Message))
	default:
		sentences = append(sentences, fmt.Sprintf("The most common error is %q.", f.Message))
	}
	if f.Message != "" && f.RootCause != "" {
		sentences = append(sentences, fmt.Sprintf("Its root cause is %q.", f.RootCause))
	}
	return sentences
}

// originSentences says where and how a finding arises.
func (f *Finding) originSentences(v words.Voice) []string {
	if f.Provisional && f.WhyMinor != nil {
		return []string{f.WhyMinor.Text}
	}
	return v.Sentences(f.Facts.Cause)
}

// impactSentences describes the harm of a finding, and its other effects.
func (f *Finding) impactSentences() []string {
	var effects []string
	for _, effect := range f.Facts.Effects {
		effects = append(effects, words.Voice{IsPast: true}.Say(effect...))
	}
	if len(effects) == 0 {
		return f.harmSentences()
	}
	return append(f.harmSentences(), fmt.Sprintf("At the same time, %s.", strings.Join(effects, "; ")))
}

func (f *Finding) sufferingSentences() []string {
	if f.Place != nil { // each team looks for its own
		names := slices.Sorted(slices.Values(append([]string{f.Service}, f.Suffering...)))
		return []string{fmt.Sprintf("Affected services: %s.", strings.Join(names, ", "))}
	}
	if len(f.Suffering) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Affected callers: %s.", words.ListOf(f.Suffering))}
}

func (f *Finding) harmSentences() []string {
	if f.Harm == nil {
		return nil
	}
	counted := cmp.Or(f.Counted, &Counts{})
	background := "messages or runs of jobs"
	if f.Facts.OfWaits {
		background = "attempts to fetch work"
	}
	return slices.Concat(f.Harm.sentences(counted, "requests"), f.Harm.Background.sentences(cmp.Or(counted.Background, &Counts{}), background))
}

// sentences describes a harm, which may be nil. what names the things that it counts. A count replaces its estimate
// if the two are within a fifth. Otherwise it includes many calls that go wrong anyway, or misses small delays.
func (h *Harm) sentences(counted *Counts, what string) (sentences []string) {
	number := func(estimate float64, count *int) string {
		if count != nil && math.Abs(float64(*count)-estimate) <= float64(*count)/5+1 {
			return figure.Count(*count)
		}
		return "About " + figure.Rounded(estimate, 2)
	}
	if h != nil && h.Lost > 1 {
		sentences = append(sentences, fmt.Sprintf("%s %s failed because of it.", number(h.Lost, counted.Lost), what))
	}
	if h != nil && h.Delayed > 1 && h.delay() >= changes.MinDelay {
		sentences = append(sentences, fmt.Sprintf("%s %s took %s longer.", number(h.Delayed, counted.Delayed), what, words.RoughDuration(h.delay())))
	}
	return sentences
}

// Adjective returns the word for the affected calls of a kind of finding.
func (k Kind) Adjective() string {
	return cmp.Or(map[Kind]string{Errors: "failed", Slow: "slow", Creep: "slow"}[k], "affected")
}
