package genai

import (
	"cmp"
	"time"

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
	t.mixed = t.mixed || o.mixed || t.call != nil && o.call != nil && t.call.Model() != o.call.Model()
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
// Before, Tokens is what each span has reported.
func count(spans []Span) {
	for i := range spans {
		if s := &spans[i]; s.Parent >= 0 {
			up := &spans[s.Parent]
			s.Conversation, s.User = cmp.Or(s.Conversation, up.Conversation), cmp.Or(s.User, up.User)
		}
	}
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
}

// countBeyond reduces the span's counts to what its descendants have not counted, and returns what that adds
// to theirs.
func (s *Span) countBeyond(below *subtree) *subtree {
	isModel, reported := s.Kind == Chat || s.Kind == Embedding, s.Tokens
	s.Repeats = reported.Total() > 0 && below.tokens.Total() > 0
	s.Tokens = reported.combine(below.tokens, func(a, b float64) float64 { return max(0, a-b) })
	if s.reportedCost -= below.cost; s.reportedCost < 1e-9 { // also a rounding error of the sum
		s.reportedCost = 0
	}
	own := &subtree{tokens: s.Tokens, cost: s.reportedCost}
	if inner := below.call; isModel && below.calls == 1 {
		// Two instrumentations have recorded the same call. The inner span gets what only the outer one knows.
		inner.Tokens, inner.reportedCost = inner.Tokens.combine(s.Tokens, plus).clamped(), inner.reportedCost+s.reportedCost
		inner.Provider, inner.RequestModel, inner.ResponseModel = cmp.Or(inner.Provider, s.Provider), cmp.Or(inner.RequestModel, s.RequestModel), cmp.Or(inner.ResponseModel, s.ResponseModel)
		s.Tokens, s.reportedCost, s.Repeats = Tokens{}, 0, reported.Total() > 0
		return own
	}
	if s.Tokens = s.Tokens.clamped(); s.Repeats && s.Tokens.Total() == 0 {
		s.reportedCost = 0 // the tokens have their price where they count
	}
	own.tokens, own.cost = s.Tokens, s.reportedCost
	if s.Call = below.calls == 0 && (isModel || s.Tokens.Total() > 0); s.Call {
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
	Tokens Tokens  `json:"tokens"`
	// Cost leaves out UnpricedTokens, whose model has no price.
	Cost           float64 `json:"cost"`
	UnpricedTokens float64 `json:"unpricedTokens,omitempty"`
}

// Add adds o, multiplied by a weight.
func (u *Usage) Add(o *Usage, weight float64) {
	add := func(a, b float64) float64 { return a + weight*b }
	*u = Usage{add(u.Calls, o.Calls), add(u.Errors, o.Errors), u.Tokens.combine(o.Tokens, add), add(u.Cost, o.Cost), add(u.UnpricedTokens, o.UnpricedTokens)}
}

// Usage returns what the span adds to the totals, without its weight. If the list has no price for its
// model, the cost is what the span has reported, provided that the currency is the same.
func (s *Span) Usage(list *prices.List) Usage {
	u := Usage{Tokens: s.Tokens}
	if s.Call {
		if u.Calls = 1; s.Failed {
			u.Errors = 1
		}
	}
	t := s.Tokens
	if p, ok := list.Of(time.Unix(0, int64(s.Start)), s.Provider, s.ResponseModel, s.RequestModel); ok {
		u.Cost = t.UncachedInput()*p.Input + t.CacheRead*p.CacheRead + t.CacheWrite*p.CacheWrite + (t.Output-t.Reasoning)*p.Output + t.Reasoning*p.Reasoning
	} else if s.reportedCost > 0 && list.Currency() == prices.DefaultCurrency {
		u.Cost = s.reportedCost
	} else {
		u.UnpricedTokens = t.Total()
	}
	return u
}
