package derived

import (
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/trace"
)

// Endings says how the spans of one whole trace have ended. It is not safe for concurrent use.
type Endings struct {
	trace  *trace.Trace
	scopes map[int32]decodedScope
	judged []Facts // by span; nil if each has its outcome by itself
}

type decodedScope struct {
	scope    pcommon.InstrumentationScope
	resource pcommon.Resource
}

// maxDecodedScopes bounds the memory of Endings.
const maxDecodedScopes = 256

// EndingsOf returns the Endings of a trace.
func EndingsOf(t *trace.Trace) *Endings {
	e := &Endings{trace: t, scopes: map[int32]decodedScope{}}
	e.judged = e.judgeTrace()
	return e
}

// Of returns facts that have only the outcome and the code of the i-th span. s is its decoded form.
func (e *Endings) Of(i int, s ptrace.Span) Facts {
	if e.judged != nil {
		return e.judged[i] & (OutcomeFacts | CodeFacts)
	}
	of := e.scope(e.trace.Spans[i].Scope)
	get := ConventionalSpan(s, of.scope, of.resource)
	return firstSigns(s, get).tested(outcomeTests, get).ending()
}

func (e *Endings) scope(i int32) decodedScope {
	if known, ok := e.scopes[i]; ok {
		return known
	}
	if len(e.scopes) == maxDecodedScopes {
		clear(e.scopes)
	}
	e.scopes[i] = decodedScope{
		scope:    trace.DecodeScope(e.trace, int(i)).Scope(),
		resource: trace.DecodeResource(e.trace, int(e.trace.Scopes[i].Resource)).Resource(),
	}
	return e.scopes[i]
}
