package spans

import (
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/dialect/errortext"
	"github.com/clewtrace/clew/storage/semconv"
)

// SaidFields lists what a search must select for Span.Said.
var SaidFields = "event:name, event." + errortext.LevelKey + ", event." + errortext.SummaryKey + ", event." + errortext.ReasonKey + ", " +
	semconv.Fields(semconv.ErrorTags)

// Said returns what a span says about its failure, apart from exceptions and the status.
func (s *Span) Said() (said errortext.Span) {
	var names, levels, summaries []string
	for i := range s.Attributes {
		a := &s.Attributes[i]
		if a.Value.Type != traceql.String {
			continue
		}
		switch a.Name {
		case "event:name":
			names = append(names, a.Value.S)
		case errortext.LevelKey:
			levels = append(levels, a.Value.S)
		case errortext.SummaryKey:
			summaries = append(summaries, a.Value.S)
		case errortext.ReasonKey:
			said.Reason = a.Value.S
		default:
			if n := slices.Index(semconv.ErrorTags, a.Name); n >= 0 {
				said.Tags[n] = a.Value.S
			}
		}
	}
	said.SetEvents(names, levels, summaries)
	return said
}

// SaidBy is Span.Said for a span of a whole trace. It leaves out log records, which a search does not see.
func SaidBy(s ptrace.Span) (said errortext.Span) {
	for n, key := range semconv.ErrorTags {
		if v, ok := s.Attributes().Get(key); ok {
			said.Tags[n] = v.Str()
		}
	}
	var names, levels, summaries []string
	for _, e := range s.Events().All() {
		if _, isRecord := e.Attributes().Get(semconv.LogKind); !isRecord {
			names = append(names, e.Name())
			levels = appendText(levels, e.Attributes(), errortext.LevelKey)
			summaries = appendText(summaries, e.Attributes(), errortext.SummaryKey)
			if v, ok := e.Attributes().Get(errortext.ReasonKey); ok {
				said.Reason = v.Str()
			}
		}
	}
	said.SetEvents(names, levels, summaries)
	return said
}

func appendText(list []string, attributes pcommon.Map, key string) []string {
	if v, ok := attributes.Get(key); ok && v.Type() == pcommon.ValueTypeStr {
		return append(list, v.Str())
	}
	return list
}
