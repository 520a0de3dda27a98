package findings

import (
	"context"
	"encoding/hex"
	"fmt"
	"math"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
)

// examples finds an affected call, and a typical call from before the finding. The affected call matches the
// conditions calls and failure, which may be empty, so that it shows what the finding says.
func (f *finder) examples(ctx context.Context, found *Finding, calls, failure string, during period) (err error) {
	lead := found.group.lead()
	affected := calls + " && " + found.group.fleet.badCalls(lead.condition)
	var choices []string
	switch v := lead.verdict; {
	case failure != "":
		choices = []string{affected + " && " + failure}
	case v != nil && calls == lead.calls() && v.spanOf(lead.condition) != nil:
		found.Example = v.spanOf(lead.condition).example()
	case lead.what() == Slow: // prefer a call that is clearly slow
		choices = []string{affected + " && duration > " + words.DurationText(lead.during.Quantile(1-lead.during.Share(lead.test)/2)*0.9), affected}
	default:
		choices = []string{affected}
	}
	for _, choice := range choices {
		if found.Example, err = f.example(ctx, spansOf(lead.senders(), choice), during); err != nil {
			return err
		} else if found.Example != nil {
			break
		}
	}
	normal := " && !(" + found.group.fleet.failedCalls(lead.subject) + ") && duration >= " + words.DurationText(lead.usual.Quantile(0.25)/1.5) + " && duration <= " + words.DurationText(lead.usual.Quantile(0.75)*1.2)
	found.Normal, err = f.example(ctx, spansOf(lead.senders(), lead.calls()+normal), found.group.beforehand())
	return err
}

func (s *span) example() *Example {
	return &Example{hex.EncodeToString(s.trace[:]), hex.EncodeToString(s.id[:])}
}

// spanOf returns the call of a condition that belongs to a verdict, or nil if the verdict came from other calls.
func (v *verdict) spanOf(e *condition) *span {
	s := v.at
	if callee := s.callee(); callee != nil {
		s = callee.parent
	}
	for ; s != nil; s = s.parent {
		if s.identity == e.identity || e.role == answered && s.service == e.service && s.kind == kindClient {
			return s
		}
	}
	return nil
}

// countExamples finds the examples of a finding about counts. Silence has only a call from before it.
func (f *finder) countExamples(ctx context.Context, found *Finding, during period) (err error) {
	g := found.group
	lead := g.lead()
	affected := found.Query
	if found.Kind == Calls {
		affected = fmt.Sprintf("%s | count() > %.0f", found.Query, max(math.Floor(lead.now-0.5), 1))
	}
	if found.Kind != Silent {
		if found.Example, err = f.example(ctx, affected, during); err != nil {
			return err
		}
	}
	found.Normal, err = f.example(ctx, found.Query, g.beforehand())
	return err
}

// example returns a matching span of the newest matching trace, or nil.
func (f *finder) example(ctx context.Context, query string, p period) (*Example, error) {
	found, err := f.search(ctx, p, spans.Selection{Query: query, Page: 1, SpansOfTrace: 1})
	if len(found) == 0 || len(found[0].Spansets) == 0 || len(found[0].Spansets[0].Spans) == 0 {
		return nil, err
	}
	t := &found[0]
	return &Example{hex.EncodeToString(t.ID[:]), hex.EncodeToString(t.Spansets[0].Spans[0].ID[:])}, nil
}
