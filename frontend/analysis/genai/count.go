package genai

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/tenant/prices"
)

// subtree is what some descendants of a span have counted.
type subtree struct {
	calls  int
	call   *Span // one of them
	mixed  bool  // they have different models
	tokens Tokens
	cost   float64
}

func plus(a, b float64) float64 { return a + b }

func (t *subtree) add(o *subtree) {
	t.mixed = t.mixed || o.mixed || t.call != nil && o.call != nil && !t.call.hasModelOf(o.call)
	t.calls, t.call = t.calls+o.calls, cmp.Or(t.call, o.call)
	t.tokens, t.cost = t.tokens.combine(o.tokens, plus), t.cost+o.cost
}

// descendants holds the counts that a span may repeat, for each kind that it may have.
type descendants struct {
	// all is for agents. Their totals do not include embeddings.
	all subtree
	// chats and embeddings are for model calls that wrap others. A call that a tool makes is not part of the
	// call that ran the tool.
	chats, embeddings subtree
}

// count decides what each span of one trace adds to the totals, so that every call and token counts once.
// Before, Tokens is what each span has reported. It may reorder the spans.
func count(spans []Span) {
	nestRepeats(spans)
	for i := range spans {
		if s := &spans[i]; s.Parent >= 0 {
			up := &spans[s.Parent]
			s.Conversation, s.User = cmp.Or(s.Conversation, up.Conversation), cmp.Or(s.User, up.User)
		}
	}
	undoRunningTotals(spans)
	dropForeignTotals(spans)
	below := make([]descendants, len(spans))
	for i := len(spans) - 1; i >= 0; i-- {
		s, d := &spans[i], &below[i]
		switch s.Kind {
		case Embedding:
			d.embeddings.add(s.countBeyond(&d.embeddings))
		case Chat:
			own := s.countBeyond(&d.chats)
			d.chats.add(own)
			d.all.add(own)
			if s.outermost {
				d.chats = subtree{}
			}
		case Tool, Retrieval:
			d.all.add(s.countBeyond(&d.all))
			d.chats, d.embeddings = subtree{}, subtree{}
		default:
			own := s.countBeyond(&d.all)
			d.chats.add(own)
			d.all.add(own)
		}
		if s.Parent >= 0 {
			up := &below[s.Parent]
			up.all.add(&d.all)
			up.chats.add(&d.chats)
			up.embeddings.add(&d.embeddings)
		}
	}
	markCovered(spans)
}

// undoRunningTotals subtracts from each call of an accumulating span what the call before it has reported.
func undoRunningTotals(spans []Span) {
	var calls []*Span
	for i := range spans {
		if s := &spans[i]; s.Kind == Chat && s.Parent >= 0 && spans[s.Parent].accumulates {
			calls = append(calls, s)
		}
	}
	slices.SortFunc(calls, func(a, b *Span) int { return cmp.Or(a.Parent-b.Parent, cmp.Compare(a.Start, b.Start)) })
	for i := len(calls) - 1; i > 0; i-- {
		s, before := calls[i], calls[i-1]
		if s.Parent == before.Parent && s.Tokens.Input >= before.Tokens.Input && s.Tokens.Output >= before.Tokens.Output {
			s.Tokens = s.Tokens.beyond(before.Tokens)
			s.unexplained = max(0, s.unexplained-before.unexplained)
			s.counts = min(s.counts, s.stateOfReported())
		}
	}
}

// dropForeignTotals removes the totals that may include other spans' calls, unless the trace has no better counts.
func dropForeignTotals(spans []Span) {
	if !slices.ContainsFunc(spans, func(s Span) bool { return s.Kind == Chat && s.Tokens.Total() > 0 }) {
		return
	}
	for i := range spans {
		if s := &spans[i]; !s.isModel() && s.isFrom(dialect.SendForeignTotals) {
			s.Repeats = s.Tokens.Total() > 0
			s.Tokens, s.reportedCost, s.unexplained, s.Unknown = Tokens{}, 0, 0, nil
		}
	}
}

// markCovered sets countsKnown for the calls whose tokens an ancestor counts, such as their agent.
func markCovered(spans []Span) {
	by := make([]Kind, len(spans)) // of the nearest such ancestor
	for i := range spans {
		s := &spans[i]
		if s.Parent >= 0 {
			by[i] = by[s.Parent]
		}
		if by[i] != "" && (by[i] == Embedding) == (s.Kind == Embedding) {
			s.counts = countsKnown
		}
		if !s.Call && s.Tokens.Total() > 0 {
			by[i] = s.Kind
		}
	}
}

// countBeyond reduces the span's counts to what its descendants have not counted, and returns what that adds
// to theirs.
func (s *Span) countBeyond(below *subtree) *subtree {
	isModel, reported := s.isModel(), s.Tokens
	s.Repeats = s.Repeats || reported.Total() > 0 && below.tokens.Total() > 0
	s.Tokens = reported.beyond(below.tokens)
	if s.reportedCost -= below.cost; s.reportedCost < 1e-9 { // also a rounding error of the sum
		s.reportedCost = 0
	}
	own := &subtree{tokens: s.Tokens, cost: s.reportedCost}
	if inner := below.call; isModel && below.calls == 1 {
		// Two instrumentations have recorded the same call. The inner span gets what only the outer one knows.
		inner.Tokens, inner.reportedCost = inner.Tokens.combine(s.Tokens, plus).clamped(), inner.reportedCost+s.reportedCost
		inner.Provider, inner.RequestModel, inner.ResponseModel = cmp.Or(inner.Provider, s.Provider), cmp.Or(inner.RequestModel, s.RequestModel), cmp.Or(inner.ResponseModel, s.ResponseModel)
		inner.counts = max(inner.counts, s.counts)
		inner.unexplained = max(0, inner.unexplained-s.Tokens.Total(), reported.Total()+s.unexplained-inner.Tokens.Total())
		if len(inner.Unknown) == 0 {
			inner.Unknown = s.Unknown
		}
		s.Tokens, s.reportedCost, s.Repeats = Tokens{}, 0, reported.Total() > 0
		return own
	}
	if s.Tokens = s.Tokens.clamped(); s.Repeats && s.Tokens.Total() == 0 {
		s.reportedCost = 0 // the tokens have their price where they count
	}
	own.tokens, own.cost = s.Tokens, s.reportedCost
	// An agent may report only a total, or only counts that Clew does not know.
	hasUsage := s.Tokens.Total() > 0 || s.Kind == Agent && (s.unexplained > 0 || len(s.Unknown) > 0)
	s.Call = below.calls == 0 && (isModel || hasUsage)
	if s.Call {
		own.calls, own.call = 1, s
	} else if s.Counts() && s.Model() == "" && below.call != nil && !below.mixed {
		s.Provider, s.RequestModel, s.ResponseModel = below.call.Provider, below.call.RequestModel, below.call.ResponseModel
	}
	return own
}

// clamped returns the tokens with no part larger than its total.
func (t Tokens) clamped() Tokens {
	t.CacheRead = min(t.CacheRead, t.Input)
	t.CacheWrite = min(t.CacheWrite, t.Input-t.CacheRead)
	t.Reasoning = min(t.Reasoning, t.Output)
	return t
}

// Usage is the sum of some spans.
type Usage struct {
	Calls  float64 `json:"calls"`
	Errors float64 `json:"errors"`
	// Refused calls, such as those with the HTTP code 429, are not among the Errors.
	Refused float64 `json:"refused,omitempty"`
	Tokens  Tokens  `json:"tokens"`
	// Cost is a lower bound if there are CallsWithoutUsage, CallsWithZeroTokens, CallsWithUnknownUsage or
	// UnexplainedTokens, and then so are Tokens. It also leaves out UnpricedTokens.
	Cost float64 `json:"cost"`
	// UnpricedTokens are those whose model has no price.
	UnpricedTokens float64 `json:"unpricedTokens,omitempty"`
	// CallsWithoutUsage have not failed, and have no count of their input or their output.
	CallsWithoutUsage float64 `json:"callsWithoutUsage,omitempty"`
	// CallsWithZeroTokens have not failed, and report 0 for both. That may mean that the model has reported nothing.
	CallsWithZeroTokens float64 `json:"callsWithZeroTokens,omitempty"`
	// CallsWithUnknownUsage have attributes about usage that Clew does not know.
	CallsWithUnknownUsage float64 `json:"callsWithUnknownUsage,omitempty"`
	// UnexplainedTokens are in the totals that calls report, but in none of their other counts.
	UnexplainedTokens float64 `json:"unexplainedTokens,omitempty"`
}

// Add adds o, multiplied by a weight.
func (u *Usage) Add(o *Usage, weight float64) {
	add := func(a, b float64) float64 { return a + weight*b }
	*u = Usage{
		add(u.Calls, o.Calls), add(u.Errors, o.Errors), add(u.Refused, o.Refused),
		u.Tokens.combine(o.Tokens, add), add(u.Cost, o.Cost), add(u.UnpricedTokens, o.UnpricedTokens),
		add(u.CallsWithoutUsage, o.CallsWithoutUsage), add(u.CallsWithZeroTokens, o.CallsWithZeroTokens),
		add(u.CallsWithUnknownUsage, o.CallsWithUnknownUsage), add(u.UnexplainedTokens, o.UnexplainedTokens),
	}
}

// mayLackTokens reports whether the calls may have used more than Tokens.
func (u *Usage) mayLackTokens() bool {
	return u.CallsWithoutUsage+u.CallsWithZeroTokens+u.CallsWithUnknownUsage+u.UnexplainedTokens > 0
}

// LacksUsage reports whether the span counts in Usage.CallsWithoutUsage.
func (s *Span) LacksUsage() bool { return s.Call && !s.GotError() && s.counts == countsMissing }

// Usage returns what the span adds to the totals, without its weight. If the list has no price for its
// model, or the call has no counts or only zeros, the cost is what the span has reported, provided that the currency
// is the same.
func (s *Span) Usage(list *Prices) Usage {
	u := Usage{Tokens: s.Tokens}
	if s.Call {
		u.Calls, u.UnexplainedTokens = 1, s.unexplained
		switch s.Outcome {
		case derived.OutcomeFailed:
			u.Errors = 1
		case derived.OutcomeRefused:
			u.Refused = 1
		}
		if s.LacksUsage() {
			u.CallsWithoutUsage = 1
		}
		if !s.GotError() && s.counts == countsZero {
			u.CallsWithZeroTokens = 1
		}
		if len(s.Unknown) > 0 {
			u.CallsWithUnknownUsage = 1
		}
	}
	t := s.Tokens
	p, priced := list.of(s)
	switch {
	case s.reportedCost > 0 && list.Currency() == prices.DefaultCurrency && (!priced || u.CallsWithoutUsage+u.CallsWithZeroTokens > 0):
		u.Cost = s.reportedCost
	case priced:
		u.Cost = t.UncachedInput()*p.Input + t.CacheRead*p.CacheRead + t.CacheWrite*p.CacheWrite + (t.Output-t.Reasoning)*p.Output + t.Reasoning*p.Reasoning
	default:
		u.UnpricedTokens = t.Total()
	}
	return u
}

// UnknownAttributes counts calls by the names in their Span.Unknown. It holds at most MaxUnknown names.
type UnknownAttributes map[string]float64

// Add counts a span, if it is a call.
func (u UnknownAttributes) Add(s *Span, weight float64) {
	for _, name := range s.Unknown {
		if s.Call && (u[name] > 0 || len(u) < MaxUnknown) {
			u[name] += weight
		}
	}
}
