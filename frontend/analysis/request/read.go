package request

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// Condition is the TraceQL for the spans that InMatches needs. It can be an operand of ||.
var Condition = func() string {
	var lacksStore, classes []string
	for _, key := range storeKeys {
		lacksStore = append(lacksStore, "span."+semconv.Quoted(key)+" = nil")
	}
	for _, class := range servingClasses {
		classes = append(classes, fmt.Sprintf("span:class = %q", class))
	}
	return fmt.Sprintf("nestedSetParent < 0 || (kind = server && span:class != %q) || %s || (kind = client && %s)",
		derived.ClassResolver, strings.Join(classes, " || "), strings.Join(lacksStore, " && "))
}()

// Fields lists what a search must select for InMatches.
var Fields = origin.LinkFields + ", kind, resource.service.name, span:operation, span:class, " + spans.OutcomeFields + ", " +
	semconv.Fields(semconv.Fact{semconv.HTTPRoute, dialect.ProxyCallee}, semconv.Target, storeKeys, semconv.HTTPStatus, semconv.RPCStatus)

// InMatches applies the rule to the spans of one trace that a search has listed. ok is false if none is a root.
func InMatches(list []spans.Span, outcomeOf func(i int) derived.Outcome) (_ Choice, ok bool) {
	root := slices.IndexFunc(list, func(s spans.Span) bool { return s.ParentLeft < 0 })
	if root < 0 {
		return Choice{}, false
	}
	var tree spans.Tree
	tree.LinkAncestors(list)
	return chooser{&tree, func(i int) *span {
		s := &list[i]
		return &span{
			index: i, id: s.ID.String(), service: cmp.Or(s.Service, trace.UnknownService), operation: s.Operation, kind: s.Kind,
			class: classOf(s), start: s.Start, end: s.End, outcome: outcomeOf(i), code: s.Code(), attribute: s.AsText,
		}
	}}.choose(root), true
}

func classOf(s *spans.Span) derived.Class { return derived.Class(s.AsText("span:class")) }

// InTrace applies the rule to a whole trace, which must have a span. The indexes are those of t.Spans, and tree is
// spans.TreeOf(t). Without a root, it begins at the first span whose parent is missing. It decodes only the spans that it
// looks at.
func InTrace(t *trace.Trace, tree *spans.Tree, rules *derived.Rules, endingOf origin.Ending) Choice {
	tops := tree.Children(spans.None)
	root := tops[max(slices.IndexFunc(tops, func(i int32) bool { return t.Spans[i].Parent.IsZero() }), 0)]
	return chooser{tree, func(i int) *span {
		stored := &t.Spans[i]
		decoded, err := spans.Decode(t, i)
		if err != nil { // it then names nothing
			decoded = ptrace.NewSpan()
		}
		scope := trace.DecodeScope(t, int(stored.Scope)).Scope()
		resource := trace.DecodeResource(t, int(t.Scopes[stored.Scope].Resource)).Resource()
		s := &span{
			index: i, id: stored.ID.String(), service: t.Service(stored), operation: derived.SpanOperation(rules, decoded), kind: decoded.Kind(),
			class: derived.ClassOf(derived.SpanFacts(decoded, scope, resource), stored.Kind, !stored.Parent.IsZero()),
			start: stored.Start, end: stored.End,
		}
		s.outcome, s.code = endingOf(i, decoded)
		s.attribute = func(key string) string {
			if v, ok := decoded.Attributes().Get(key); ok {
				return v.AsString()
			}
			return ""
		}
		return s
	}}.choose(int(root))
}

// byEnd gives the same order whichever spans were read.
func byEnd(a, b *span) int { return cmp.Or(cmp.Compare(a.end, b.end), cmp.Compare(a.id, b.id)) }
