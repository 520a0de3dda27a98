// Package request has the one rule for which span of a trace is its request, and how that has ended. Lists of traces, the
// trace page, the comparison with a typical trace and incidents all use it. It knows no library.
//
// The request is the root, unless the root only carries it: a proxy passes it on, a server hands it to its router, or HTTP
// delivers a GraphQL operation. The rule follows such carriers down to the first span that names a route or an operation.
//
//	request.go   the rule
//	names.go     what the name and the path of a span say
//	read.go      applies it to a whole trace, and to the result of a search
//	fallback.go  whether a request has made a failure good
package request

import (
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// Summary describes the span by which a trace is known: the first route or operation below the proxies and the HTTP span
// that carry it.
type Summary struct {
	SpanID    string `json:"spanId"`
	Service   string `json:"service"`
	Operation string `json:"operation"`
	// Outcome is that of the span, unless one that carries it has ended worse, as a proxy that has given up waiting.
	Outcome derived.Outcome `json:"outcome"`
	// Status is the HTTP or RPC status behind the outcome, such as "503" or "gRPC 14".
	Status string `json:"status,omitempty"`
}

// Choice is the result of the rule.
type Choice struct {
	Summary
	// Root, Span and Ended are indexes: of the span at which the search began, of the request, and of the span that has
	// given it its outcome and Code.
	Root, Span, Ended int
	Code              derived.Code
	// IsUnnamed is set if not even the request names an endpoint, as when a proxy has reached no application.
	IsUnnamed bool
}

// BelowRoot returns the request, or nil if that is the root.
func (c *Choice) BelowRoot() *Summary {
	if c.Span == c.Root {
		return nil
	}
	return new(c.Summary)
}

// span is what the rule needs to know of a span. An attribute that is hidden from the user is one that the span lacks.
type span struct {
	index                  int
	id, service, operation string
	kind                   ptrace.SpanKind
	class                  derived.Class
	start, end             uint64
	outcome                derived.Outcome
	code                   derived.Code
	// attribute returns an attribute as text, or "".
	attribute func(key string) string
}

// servingClasses are those of a span that serves a request, whatever its kind is.
var servingClasses = []derived.Class{derived.ClassCall, derived.ClassNested, derived.ClassGraphQLHTTP, derived.ClassGraphQL}

func (s *span) serves() bool {
	return s.kind == ptrace.SpanKindServer && s.class != derived.ClassResolver || slices.Contains(servingClasses, s.class)
}

// calls reports whether a span is a call that a server may answer.
func (s *span) calls() bool { return s.kind == ptrace.SpanKindClient && s.first(storeKeys) == "" }

// awaits reports whether a span has waited for one below it. A proxy does not for a mirrored request, or to send its log.
func (s *span) awaits(o *span) bool {
	work := func(s *span) spans.Work {
		return spans.Work{Kind: s.kind, Start: int64(s.start), Duration: trace.Duration(s.start, s.end), Failed: !isSuccess(s.outcome)}
	}
	return spans.Awaits(work(s), work(o), s.service == o.service)
}

// awaitedAmong returns those of the spans below a span that it has waited for. A server may end its span long after its answer.
// If the caller has no span for the call, a server that got the same request therefore counts however long it took, unless
// another service has answered that request in time.
func (s *span) awaitedAmong(below []*span) []*span {
	inTime := slices.DeleteFunc(slices.Clone(below), func(o *span) bool { return !s.awaits(o) })
	return slices.DeleteFunc(below, func(o *span) bool {
		if s.awaits(o) {
			return false
		}
		isForwarded := o.serves() && o.service != s.service && (s.isProxy() || s.isNamedGateway() || isSamePath(s.path(), o.path()))
		return !isForwarded || slices.ContainsFunc(inTime, func(first *span) bool {
			return first.service != o.service && (first.operation == o.operation || isSamePath(first.path(), o.path()))
		})
	})
}

func isSuccess(o derived.Outcome) bool { return o == derived.OutcomeOK || o == derived.OutcomeUnknown }

func (s *span) isProxy() bool {
	return s.class == derived.ClassProxy || s.class == derived.ClassProxyReply
}

// chooser applies the rule to some spans of one trace.
type chooser struct {
	tree *spans.Tree
	at   func(i int) *span
}

func (c chooser) choose(root int) Choice {
	chain := []*span{c.at(root)}
	last := 0 // the last span of the chain that has a part in the answer
	for {
		next, isFinal := c.carriedBy(chain[len(chain)-1])
		if next == nil {
			break
		}
		if isFinal && last == len(chain)-1 {
			last++
		}
		chain = append(chain, next)
	}
	named := chain[0]
	for _, s := range chain {
		if !s.isProxy() && !isBare(s.operation) {
			named = s
		}
	}
	ended := chain[last]
	for _, carrier := range slices.Backward(chain[:last]) {
		if carrier.overrides(ended) {
			ended = carrier
		}
	}
	return Choice{
		Summary: Summary{named.id, named.service, named.operation, ended.outcome, ended.status()},
		Root:    root, Span: named.index, Ended: ended.index, Code: ended.code,
		IsUnnamed: isBare(named.operation) || named.isProxy() && !named.namesEndpoint(),
	}
}

// overrides reports whether the outcome of a carrier is that of the request, instead of the outcome of a span below it. A
// carrier's success hides nothing. Where both agree, the one with a status code says more.
func (s *span) overrides(inner *span) bool {
	switch {
	case isSuccess(inner.outcome):
		return s.outcome != derived.OutcomeUnknown
	case s.outcome == inner.outcome:
		return inner.code == 0 && s.code != 0
	case s.outcome == derived.OutcomeRefused: // a failure without a code is the exception behind the refusal
		return inner.code == 0
	}
	return s.outcome == derived.OutcomeFailed
}

// carriedBy returns the next span for the same request, or nil. isFinal is false if a later attempt has no such span.
func (c chooser) carriedBy(s *span) (next *span, isFinal bool) {
	if s.class == derived.ClassGraphQL || !s.serves() && !s.calls() {
		return nil, false
	}
	isCarrier := s.isProxy() || s.class == derived.ClassGraphQLHTTP || !s.namesEndpoint()
	if !isCarrier && strings.HasPrefix(s.operation, "GET ") { // a page may execute operations for its own needs
		return nil, false
	}
	below := c.below(s)
	if operation := operationAmong(below, s.service); operation != nil || !isCarrier {
		return operation, true
	}
	isLayer := func(o *span) bool { return o.service == s.service && o.serves() && o.class != derived.ClassCall }
	if at := slices.IndexFunc(below, isLayer); at >= 0 && !s.isProxy() {
		return below[at], true
	}
	below = s.awaitedAmong(below)
	next, isFinal = c.lastAnswer(below)
	if next == nil || !s.passesOn(next, below) {
		return nil, false
	}
	return next, isFinal
}

// below returns the nearest descendants of a span that serve or call, by their end.
func (c chooser) below(s *span) (found []*span) {
	for todo := slices.Clone(c.tree.Children(s.index)); len(todo) > 0; todo = todo[1:] {
		if o := c.at(int(todo[0])); o.serves() || o.calls() {
			found = append(found, o)
		} else {
			todo = append(todo, c.tree.Children(o.index)...)
		}
	}
	slices.SortFunc(found, byEnd)
	return found
}

// operationAmong returns the GraphQL operation of a service, or nil. Of a batch, that is the first to fail, if any does.
func operationAmong(list []*span, service string) (first *span) {
	for _, s := range list {
		switch {
		case s.class != derived.ClassGraphQL || s.service != service:
		case s.outcome == derived.OutcomeFailed:
			return s
		case first == nil:
			first = s
		}
	}
	return first
}

// lastAnswer returns the span that has served the last of some calls, or else an earlier attempt at it. What a proxy calls
// before, such as a service for logins, is not its request. The list may have the servers in place of their calls.
func (c chooser) lastAnswer(calls []*span) (answer *span, isLast bool) {
	for i, call := range slices.Backward(calls) {
		if call.operation != calls[len(calls)-1].operation {
			continue
		}
		for answer = call; answer != nil && !answer.serves(); { // a sidecar's call may be below that of its application
			answer = lastOf(c.below(answer))
		}
		if answer != nil {
			return answer, i == len(calls)-1
		}
	}
	return nil, false
}

func lastOf(list []*span) *span {
	if len(list) == 0 {
		return nil
	}
	return list[len(list)-1]
}

// passesOn reports whether a span that names no endpoint has forwarded its request to a server, as one of some calls.
// Otherwise it is an application without a router, whose callees serve other requests.
func (s *span) passesOn(server *span, calls []*span) bool {
	own, forwarded := s.path(), server.path()
	if isSamePath(own, forwarded) {
		return true
	}
	if s.isProxy() { // the calls below a sidecar are those of its application, if that sends no spans
		return !s.reachesOwnApplication() || !calls[0].calls()
	}
	areAttempts := !slices.ContainsFunc(calls, func(o *span) bool { return o.operation != calls[0].operation || o.path() != calls[0].path() })
	mayBeSamePath := own == "" || forwarded == "" && server.mayServe(own)
	return areAttempts && (s.isNamedGateway() || mayBeSamePath && (isBare(s.operation) || isCatchAll(s.operation)))
}
