package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/affected"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/figure"
)

// HasWords reports whether this release knows all kinds of some facts, which may be nil. A later one may have stored them.
func (facts *Facts) HasWords() bool {
	if facts == nil {
		return false
	}
	all := slices.Concat(facts.Title.first(), facts.Fault.first(), facts.Evidence, facts.Cause, slices.Concat(facts.Effects...))
	return !slices.ContainsFunc(all, func(f Fact) bool { return words.Wordings[f.Kind] == "" })
}

// Describe writes Title, Summary and Details from the facts and the other fields, for a reader at a time. Call it last,
// before a finding is shown or sent. A finding without facts keeps the sentences that it has.
func (f *Finding) Describe(now time.Time) {
	if !f.Facts.HasWords() {
		return
	}
	v := words.Voice{IsPast: f.Until != 0, Statement: strconv.Quote(f.Statement)}
	f.Title = v.Say(f.Facts.Title.first()...)
	f.Hung = f.Hangs()
	f.ShortDetails = nil
	if f.Facts.IsProrated {
		f.Details = append(f.harmSentences(), "Its figures up to the end of this time range are estimated from those of its whole time.")
		f.Summary = fmt.Sprintf("%s %s UTC. %s", f.Title, f.when(time.Time{}), strings.Join(f.Details, " "))
		return
	}
	opening := slices.DeleteFunc([]string{fmt.Sprintf("%s %s UTC.", f.Title, f.when(now)), f.Fault(), f.Figure()}, func(s string) bool { return s == "" })
	evidence := append(opening, v.Sentences(f.Facts.Evidence)...)
	cause := f.originSentences(v)
	impact := f.impactSentences()
	f.Details = slices.Concat(cause, impact)
	f.Summary = strings.Join(slices.Concat(evidence, f.causeSentences(), f.Details, f.sufferingSentences()), " ")
	v.Statement = "the statement below"
	if short := f.originSentences(v); !slices.Equal(short, cause) {
		f.ShortDetails = slices.Concat(short, impact)
	}
}

// Hangs reports whether the failed requests of a finding are mostly those that have not finished, and so have no errors.
func (f *Finding) Hangs() bool {
	isHang := func(o Fact) bool { return o.Kind == "hang" }
	return f.Provisional && f.Kind == Errors && f.Facts != nil && slices.ContainsFunc(f.Facts.Title, isHang)
}

// Fault says in a sentence what is wrong with what a finding blames. It is empty if the title says that.
func (f *Finding) Fault() string {
	var facts Facts
	if f.Facts.HasWords() {
		facts = *f.Facts
	}
	v := words.Voice{IsPast: f.Until != 0}
	if f.Place != nil {
		return v.Fill("The $1 $2$3", f.Place.Kind, f.Dependency, cmp.Or(v.Say(facts.Figures), v.Fill(" ${is|was} at fault.")))
	}
	if f.Hangs() && len(facts.Fault) > 0 {
		return v.Fill("The requests ${hang|hung} in $1.", facts.Fault[0].Values...)
	}
	if fault := v.Say(facts.Fault.first()...); fault != "" && fault != v.Say(facts.Title.first()...) {
		return fault + "."
	}
	return ""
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
		calls := "the " + f.Adjective() + " calls"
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
	return append(f.HarmSentences(false, nil), f.HarmSentences(true, nil)...)
}

// HarmSentences words the harm to requests, or that in the background. Every text takes its numbers from here. hit says
// whom the finding has hit, and may be nil.
func (f *Finding) HarmSentences(isBackground bool, hit *affected.Summary) (sentences []string) {
	h := f.Harm
	one, many := "request", "requests"
	if h != nil && isBackground {
		h = h.Background
		one, many = "message or job", "messages or jobs"
		if f.Facts != nil && f.Facts.OfWaits {
			one, many = "attempt to fetch work", "attempts to fetch work"
		}
	}
	if h == nil {
		return nil
	}
	count := func(n float64) string {
		if n < 1.5 {
			return "1 " + one
		}
		return figure.Rounded(n, 2) + " " + many
	}
	add := func(kind string, n float64, what string) {
		var who, where string
		if hit != nil && hit.Harm == kind && hit.Background == isBackground {
			who, where = hit.Among(f.AffectedRequests()).Who(), hit.Where()
		}
		if n >= 1.5 {
			what = "About " + what
		}
		sentences = append(sentences, words.Voice{}.Fill("$1${ for 2}${, 3}.", what, who, where))
	}
	refused := count(h.Refused) + " were refused"
	if h.Refused < 1.5 {
		refused = count(1) + " was refused"
	}
	if f.Kind != Status {
		refused += " or cancelled"
	}
	verb := " failed"
	if f.Hangs() {
		verb = " hung"
	}
	switch failed := h.Lost - h.Refused; {
	case failed >= 1 && h.Refused >= 1:
		add(affected.Lost, failed, count(failed)+verb+" and "+refused)
	case failed >= 1:
		add(affected.Lost, failed, count(failed)+verb)
	case h.Refused >= 1:
		add(affected.Lost, h.Refused, refused)
	}
	if h.Delayed >= 1 && h.delay() >= changes.MinDelay {
		add(affected.Delayed, h.Delayed, count(h.Delayed)+" took "+words.RoughDuration(h.delay())+" longer")
	}
	return sentences
}

// Adjective returns the word for the affected calls of a finding.
func (f *Finding) Adjective() string {
	if f.Hangs() {
		return "hung"
	}
	return cmp.Or(map[Kind]string{Errors: "failed", Slow: "slow", Creep: "slow"}[f.Kind], "affected")
}
