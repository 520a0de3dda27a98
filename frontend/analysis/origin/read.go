package origin

import (
	"cmp"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect/errortext"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// MaxWords limits the bytes of Span.Words.
const MaxWords = 400

// storeKeys are the attributes of a call that no span answers.
var storeKeys = slices.Concat(semconv.DBSystem, semconv.MessagingSystem)

// LinkFields lists what a search must select for Link.
const LinkFields = "nestedSetLeft, nestedSetRight, nestedSetParent"

// Fields lists what a search must select for OfMatch and Link, apart from spans.OutcomeFields.
var Fields = LinkFields + ", kind, resource.service.name, resource.service.namespace, statusMessage, " +
	"event." + semconv.ExceptionMessage + ", event." + semconv.ExceptionType + ", " + spans.SaidFields + ", " +
	semconv.Fields(semconv.Callee, semconv.URL, storeKeys)

// OfMatch returns a span of a search result, without its parent.
func OfMatch(s *spans.Span, outcome derived.Outcome) Span {
	thrown := s.Text(semconv.Fact{semconv.ExceptionMessage, semconv.ExceptionType})
	out := Span{
		Parent: None, Service: s.Namespace + "/" + s.Service, Operation: s.Name, Peer: peerOf(s.Text(semconv.Callee), s.Text(semconv.URL)),
		CallsStore: s.Text(storeKeys) != "", Kind: s.Kind, Outcome: outcome, Code: s.Code(), Threw: thrown != "",
		Words: wordsOf(s.Text(semconv.Fact{semconv.ExceptionMessage}), s.Text(semconv.Fact{"statusMessage"}), thrown),
	}
	if out.Words == "" && (outcome != derived.OutcomeOK || s.Outcome() != derived.OutcomeOK) {
		out.Words = wordsIn(s.Said())
	}
	out.setTimes(s.Start, s.End)
	return out
}

// peerOf has the URL, because many calls to one server have only the method as their name.
func peerOf(callee, url string) string {
	withoutQuery, _, _ := strings.Cut(url, "?")
	return callee + " " + clipped(withoutQuery)
}

func clipped(text string) string { return text[:min(len(text), MaxWords)] }

func wordsOf(message, status, class string) string { return clipped(cmp.Or(message, status, class)) }

func wordsIn(said errortext.Span) string { return wordsOf(said.Message("").Text, "", said.Type().Text) }

func (s *Span) setTimes(start, end uint64) {
	const maxTime = 1 << 61 // so that sums of absurd timestamps do not overflow
	s.Start = int64(min(start, 2*maxTime))
	s.Duration = min(trace.Duration(start, end), maxTime)
}

// Link sets the parents of list, which has the results of OfMatch for matches. If the search has left out a span's parent,
// its nearest ancestor in the same service stands in.
func Link(list []Span, matches []spans.Span) {
	var tree spans.Tree
	tree.LinkAncestors(matches)
	for i := range list {
		list[i].IsOrphan = matches[i].ParentLeft == 0 // a root has -1
		nearest := tree.Parent(i)
		if nearest != None && (matches[nearest].Left == matches[i].ParentLeft || list[nearest].Service == list[i].Service) {
			list[i].Parent = nearest
		}
	}
}

// An Ending returns the outcome and the code of the i-th span of a trace. s is its decoded form.
type Ending func(i int, s ptrace.Span) (derived.Outcome, derived.Code)

// OfTree applies the rule to a whole trace and its tree. The indexes are those of t.Spans.
func OfTree(t *trace.Trace, tree *spans.Tree, endingOf Ending) *Trace {
	all := make([]int32, len(t.Spans))
	for i := range all {
		all[i] = int32(i)
	}
	services := make([]string, len(t.Resources))
	for r := range services {
		attributes := trace.DecodeResource(t, r).Resource().Attributes()
		services[r] = textIn(attributes, semconv.ServiceNamespace) + "/" + trace.ServiceName(attributes)
	}
	list := make([]Span, len(t.Spans))
	for i, decoded := range trace.DecodeSpans(t, all) {
		stored := &t.Spans[i]
		attributes := decoded.Attributes()
		s := &list[i]
		*s = Span{
			Parent: tree.Parent(i), Service: services[t.Scopes[stored.Scope].Resource], Operation: stored.Name(), Kind: decoded.Kind(),
			Peer:       peerOf(textIn(attributes, semconv.Callee...), textIn(attributes, semconv.URL...)),
			CallsStore: textIn(attributes, storeKeys...) != "",
		}
		s.setTimes(stored.Start, stored.End)
		s.Outcome, s.Code = endingOf(i, decoded)
		s.readError(decoded)
		s.IsOrphan = s.Parent == None && !stored.Parent.IsZero()
	}
	return New(list)
}

// readError leaves out log records, which only some readers of a trace have.
func (s *Span) readError(decoded ptrace.Span) {
	var message, class string
	for _, e := range decoded.Events().All() {
		if _, isRecord := e.Attributes().Get(semconv.LogKind); !isRecord {
			message = cmp.Or(message, textIn(e.Attributes(), semconv.ExceptionMessage))
			class = cmp.Or(class, textIn(e.Attributes(), semconv.ExceptionType))
		}
	}
	s.Threw = cmp.Or(message, class) != ""
	words := wordsOf(message, decoded.Status().Message(), class)
	if words == "" && s.Outcome != derived.OutcomeOK {
		words = wordsIn(spans.SaidBy(decoded))
	}
	s.Words = strings.Clone(words)
}

func textIn(attributes pcommon.Map, keys ...string) string {
	for _, key := range keys {
		if v, ok := attributes.Get(key); ok && v.Str() != "" {
			return v.Str()
		}
	}
	return ""
}
