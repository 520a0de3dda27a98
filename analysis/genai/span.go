package genai

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant/prices"
	"github.com/clewtrace/clew/storage/trace"
)

// Tokens counts tokens. Input includes CacheRead and CacheWrite, and Output includes Reasoning.
type Tokens struct {
	Input      float64 `json:"input"`
	Output     float64 `json:"output"`
	CacheRead  float64 `json:"cacheRead,omitempty"`
	CacheWrite float64 `json:"cacheWrite,omitempty"`
	Reasoning  float64 `json:"reasoning,omitempty"`
}

// Total returns the number of all tokens.
func (t Tokens) Total() float64 { return t.Input + t.Output }

// UncachedInput returns the input tokens that were neither read from a cache nor written to it.
func (t Tokens) UncachedInput() float64 { return max(0, t.Input-t.CacheRead-t.CacheWrite) }

func (t Tokens) combine(o Tokens, f func(a, b float64) float64) Tokens {
	return Tokens{f(t.Input, o.Input), f(t.Output, o.Output), f(t.CacheRead, o.CacheRead), f(t.CacheWrite, o.CacheWrite), f(t.Reasoning, o.Reasoning)}
}

// Span is a span of a language model, or an ancestor of one that names the user or the conversation.
type Span struct {
	Trace      trace.ID
	ID         trace.SpanID
	Start, End uint64
	Service    string
	Failed     bool
	// Weight is how many spans this one stands for.
	Weight float64
	// Kind is empty for a span that only names the user or the conversation.
	Kind                                  Kind
	Provider, RequestModel, ResponseModel string
	// Conversation and User are the span's own, or those of its nearest ancestor that has them.
	Conversation, User string
	// Parent is the index of the nearest ancestor among the spans of the same list, or -1. It is lower than
	// the span's own index.
	Parent int
	// Index is the span's index in trace.Trace.Spans. Only OfTrace sets it.
	Index int

	// Call reports whether the span counts as a call of a model. Tokens are those that count for this span,
	// and for no other.
	Call   bool
	Tokens Tokens
	// Repeats reports whether the span has reported tokens that count for other spans.
	Repeats bool

	reportedCost float64
}

// Model returns the name under which the span's model is counted. It has no date, because a failed call
// knows only the requested name, and the answer usually names a snapshot.
func (s *Span) Model() string { return prices.WithoutDate(cmp.Or(s.ResponseModel, s.RequestModel)) }

// Counts reports whether the span adds to any total.
func (s *Span) Counts() bool { return s.Call || s.Tokens.Total() > 0 || s.reportedCost > 0 }

// maxCount is more than any call uses. A larger number is a fault of the sender, and would ruin every sum.
const maxCount = 1e12

// read sets the fields that come from attributes. get returns an attribute as text, or "".
func (s *Span) read(get func(attribute string) string) {
	text := func(f semconv.Fact) string {
		for _, name := range f {
			if v := get(name); v != "" {
				return strings.ToValidUTF8(v, "\ufffd")
			}
		}
		return ""
	}
	number := func(f semconv.Fact) float64 {
		if n, err := strconv.ParseFloat(cmp.Or(strings.TrimSpace(text(f)), "0"), 64); err == nil && n > 0 && n < maxCount {
			return n
		}
		return 0
	}
	s.Conversation, s.User = text(semconv.Conversation), text(semconv.User)
	if !slices.ContainsFunc(markers, func(name string) bool { return get(name) != "" }) {
		return
	}
	s.Provider, s.RequestModel, s.ResponseModel = strings.ToLower(text(semconv.LLMProvider)), text(semconv.LLMRequestModel), text(semconv.LLMResponseModel)
	t := Tokens{number(semconv.LLMInputTokens), number(semconv.LLMOutputTokens), number(semconv.LLMCacheReadTokens), number(semconv.LLMCacheWriteTokens), number(semconv.LLMReasoningTokens)}
	// A part that is larger than its total was reported beside it, as some providers' APIs do.
	if cached := t.CacheRead + t.CacheWrite; cached > t.Input {
		t.Input += cached
	}
	if t.Reasoning > t.Output {
		t.Output += t.Reasoning
	}
	s.Tokens, s.reportedCost = t, number(semconv.LLMReportedCost)
	if s.Kind = kinds[strings.ToLower(strings.TrimSpace(text(semconv.LLMOperation)))]; s.Kind == "" {
		if s.Kind = Other; s.RequestModel != "" || s.ResponseModel != "" || t.Total() > 0 {
			s.Kind = Chat
		}
	}
}

// OfTrace returns the counted spans of a whole trace, ancestors first. Each has the weight 1.
func OfTrace(t *trace.Trace) ([]Span, error) {
	children := make([][]int32, len(t.Spans))
	type visit struct {
		span   int32
		parent int // in all
	}
	var queue []visit
	for i, parent := range t.Parents() {
		if parent == trace.NoParent {
			queue = append(queue, visit{int32(i), -1})
		} else {
			children[parent] = append(children[parent], int32(i))
		}
	}
	var all []Span
	for ; len(queue) > 0; queue = queue[1:] {
		i, parent := int(queue[0].span), queue[0].parent
		if raw := &t.Spans[i]; mentions(raw.Raw, markers) || mentions(raw.Raw, identities) {
			decoded, err := spans.Decode(t, i)
			if err != nil {
				return nil, err
			}
			s := Span{Trace: t.ID, ID: raw.ID, Start: raw.Start, End: max(raw.Start, raw.End), Service: strings.Clone(t.Service(raw)),
				Failed: raw.Status == int32(ptrace.StatusCodeError), Weight: 1, Parent: parent, Index: i}
			s.read(func(name string) string {
				if v, ok := decoded.Attributes().Get(name); ok {
					return v.AsString()
				}
				return ""
			})
			all, parent = append(all, s), len(all)
		}
		for _, child := range children[i] {
			queue = append(queue, visit{child, parent})
		}
	}
	count(all)
	return all, nil
}

// mentions reports whether an encoded span may have one of some attributes. It saves decoding the others.
func mentions(raw []byte, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return bytes.Contains(raw, []byte(name)) })
}
