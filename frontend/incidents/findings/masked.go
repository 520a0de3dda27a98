package findings

import (
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/internal/mask"
)

// maxTextBytes is the maximum length of the texts that a finding quotes.
const maxTextBytes = 300

// Mask removes secrets and personal data from what a finding quotes, and shortens that. customers are attributes that
// name one. Names and queries stay, because they find the spans again: package notify masks the names that it sends.
// Mask modifies nothing that copies of the finding share.
func (f *Finding) Mask(customers []string) {
	for _, quote := range []*string{&f.Message, &f.RootCause, &f.Statement} {
		*quote = mask.Shortened(*quote, maxTextBytes)
	}
	f.Causes = slices.Clone(f.Causes)
	for i, c := range f.Causes {
		f.Causes[i] = c.Masked(customers)
	}
	f.LaterFlags = slices.Clone(f.LaterFlags)
	for i, c := range f.LaterFlags {
		f.LaterFlags[i] = c.Masked()
	}
	if f.Facts.HasWords() { // Describe writes the sentences from them
		f.Facts = f.Facts.masked()
		return
	}
	f.Title = mask.Text(f.Title)
	f.Summary = mask.Text(f.Summary)
	f.Details = maskedTexts(f.Details)
}

func (facts Facts) masked() *Facts {
	facts.Title = facts.Title.masked()
	facts.Fault = facts.Fault.masked()
	facts.Figures.Values = maskedTexts(facts.Figures.Values)
	facts.Evidence = Clause(facts.Evidence).masked()
	facts.Cause = Clause(facts.Cause).masked()
	facts.Effects = slices.Clone(facts.Effects)
	for i, effect := range facts.Effects {
		facts.Effects[i] = effect.masked()
	}
	facts.Measured = mask.Text(facts.Measured)
	facts.Exception = mask.Shortened(facts.Exception, maxTextBytes)
	return &facts
}

func (c Clause) masked() Clause {
	c = slices.Clone(c)
	for i := range c {
		c[i].Values = maskedTexts(c[i].Values)
	}
	return c
}

func maskedTexts(texts []string) []string {
	texts = slices.Clone(texts)
	for i, text := range texts {
		texts[i] = mask.Text(text)
	}
	return texts
}

// message returns the words of a span's error for Finding.Message.
func (s *span) message() string {
	if len(s.words) >= origin.MaxWords {
		return mask.AfterCut(s.words)
	}
	return s.words
}
