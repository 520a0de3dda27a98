package genai

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant/prices"
	"github.com/clewtrace/clew/storage/trace"
)

// Span is a span of a language model, or an ancestor of one that names the user or the conversation.
type Span struct {
	Trace      trace.ID
	ID         trace.SpanID
	Start, End uint64
	Service    string
	// Outcome is what the tenant's rules make of the span's own.
	Outcome derived.Outcome
	// Environment is set only by a Reader with Environments.
	Environment string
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
	// Unknown names the attributes about usage that Clew does not know, and whose values are not 0.
	Unknown []string

	parentID     trace.SpanID // see derived.ParentNumbered
	reportedCost float64
	counts       countsState
	// unexplained is what the reported total has beyond Tokens.
	unexplained float64
	scope       string
	// See dialect.OutermostCall and dialect.AccumulatingAdvisors.
	outermost, accumulates bool
}

// Model returns the name under which the span's model is counted. It has no date, because a failed call
// knows only the requested name, and the answer usually names a snapshot.
func (s *Span) Model() string { return prices.WithoutDate(cmp.Or(s.ResponseModel, s.RequestModel)) }

// hasModelOf compares the whole names first, which is faster.
func (s *Span) hasModelOf(o *Span) bool {
	return s.ResponseModel == o.ResponseModel && s.RequestModel == o.RequestModel || s.Model() == o.Model()
}

// GotError reports whether the span has failed or was refused, so that no tokens are to be expected.
func (s *Span) GotError() bool {
	return s.Outcome == derived.OutcomeFailed || s.Outcome == derived.OutcomeRefused
}

func (s *Span) isModel() bool { return s.Kind == Chat || s.Kind == Embedding }

// Counts reports whether the span adds to any total.
func (s *Span) Counts() bool { return s.Call || s.Tokens.Total() > 0 || s.reportedCost > 0 }

// fields is a span as a search or a whole trace shows it.
type fields struct {
	*facts
	name, scope string
	// get returns an attribute as text, or "".
	get func(attribute string) string
	// unknown has at least those of the span's attributes for which isUnknownUsage holds.
	unknown []string
}

func (f *fields) text(fact semconv.Fact) string {
	for _, name := range fact {
		if v := f.get(name); v != "" {
			return strings.ToValidUTF8(v, "\ufffd")
		}
	}
	return ""
}

// statedKind returns the kind that the span names, or "".
func (f *fields) statedKind() Kind {
	for _, name := range f.operation {
		kind := kindOf(f.get(name))
		if kind != "" {
			return kind
		}
	}
	return kinds[dialect.OperationOfSpan[f.name]]
}

// isFrom reports whether one of some senders has made the span.
func (s *Span) isFrom(senders []dialect.Sender) bool {
	return slices.ContainsFunc(senders, func(o dialect.Sender) bool {
		return (o.Scope == "" || o.Scope == s.scope) && (o.Provider == "" || o.Provider == s.Provider)
	})
}

// read sets the fields that come from attributes.
func (s *Span) read(f *fields) {
	s.Conversation, s.User = f.text(f.conversation), f.text(f.user)
	if f.name == dialect.MergedTools {
		return
	}
	s.Kind = f.statedKind()
	if s.Kind == "" && f.text(f.markers) == "" {
		return
	}
	s.Provider, s.RequestModel, s.ResponseModel = strings.ToLower(f.text(f.provider)), f.text(f.requestModel), f.text(f.responseModel)
	s.scope = f.scope
	s.outermost = f.name == dialect.OutermostCall
	s.accumulates = slices.Contains(dialect.AccumulatingAdvisors, f.text(f.advisor))
	s.readUsage(f)
	switch {
	case s.Kind != "":
	case s.RequestModel != "" || s.ResponseModel != "":
		s.Kind = Chat
	case f.text(toolMarker) != "":
		s.Kind = Tool
	case s.Tokens.Total() == 0:
		s.Kind = Other
	case f.text(f.agent) != "":
		s.Kind = Agent
	default:
		s.Kind = Chat
	}
}

// fieldsOf returns the fields of a span of a whole trace.
func fieldsOf(span ptrace.Span, scope string) *fields {
	f := &fields{facts: allFacts, name: span.Name(), scope: scope}
	f.get = func(name string) string {
		if v, ok := span.Attributes().Get(name); ok {
			return v.AsString()
		}
		return ""
	}
	for name := range span.Attributes().All() {
		if len(f.unknown) < MaxUnknown && isUnknownUsage(name) {
			f.unknown = append(f.unknown, name)
		}
	}
	return f
}

// OfTrace returns the counted spans of a whole trace, ancestors first. Each has the weight 1.
func OfTrace(t *trace.Trace, overrules traffic.Overrules) ([]Span, error) {
	var tree spans.Tree
	tree.LinkTrace(t)
	type visit struct {
		span   int32
		parent int // in all
	}
	var queue []visit
	for _, root := range tree.Children(spans.None) {
		queue = append(queue, visit{root, spans.None})
	}
	var all []Span
	scopes := map[int32]string{}
	endingOf := overrules.InTrace(t)
	for ; len(queue) > 0; queue = queue[1:] {
		i, parent := int(queue[0].span), queue[0].parent
		raw := &t.Spans[i]
		if mayBeOfModel(*raw) || mentions(raw.Raw, identities) {
			decoded, err := spans.Decode(t, i)
			if err != nil {
				return nil, err
			}
			outcome, _ := endingOf(i, decoded)
			s := Span{Trace: t.ID, ID: raw.ID, Start: raw.Start, End: max(raw.Start, raw.End), Service: strings.Clone(t.Service(raw)),
				Outcome: outcome, Weight: 1, Parent: parent, Index: i, parentID: derived.ParentNumbered(int64(tree.Parent(i)))}
			if _, ok := scopes[raw.Scope]; !ok {
				scopes[raw.Scope] = trace.DecodeScope(t, int(raw.Scope)).Scope().Name()
			}
			s.read(fieldsOf(decoded, scopes[raw.Scope]))
			all, parent = append(all, s), len(all)
		}
		for _, child := range tree.Children(i) {
			queue = append(queue, visit{child, parent})
		}
	}
	count(all)
	return all, nil
}

// MayBeIn is a cheap test that holds for every trace in which OfTrace finds the span of a model, a tool or an agent.
func MayBeIn(t *trace.Trace) bool { return slices.ContainsFunc(t.Spans, mayBeOfModel) }

func mayBeOfModel(s trace.Span) bool {
	return mentions(s.Raw, markers) || dialect.OperationOfSpan[s.Name()] != ""
}

// mentions reports whether an encoded span may have one of some attributes. It saves decoding the others.
func mentions(raw []byte, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return bytes.Contains(raw, []byte(name)) })
}
