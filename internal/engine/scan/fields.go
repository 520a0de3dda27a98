package scan

import (
	"slices"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Columns says where a TraceQL field is stored. A span's value comes from the first of Fields that has
// one, and Convert turns it into a TraceQL value.
type Columns struct {
	Fields  []storage.Field
	Convert func(*storage.Value) traceql.Value
}

// intrinsics are the intrinsic fields that are stored as columns.
var intrinsics = map[traceql.Intrinsic]Columns{
	traceql.SpanStart:              {columnOf(storage.OfStart), datum.FromNumber(traceql.Int)},
	traceql.SpanDuration:           {columnOf(storage.OfDuration), datum.FromNumber(traceql.Duration)},
	traceql.SpanName:               {columnOf(storage.OfName), datum.FromAttribute},
	traceql.SpanOperation:          {[]storage.Field{operationField}, datum.FromAttribute},
	traceql.SpanWeight:             {[]storage.Field{weightField}, datum.FromAttribute},
	traceql.SpanEnvironment:        {[]storage.Field{environmentField}, datum.FromAttribute},
	traceql.SpanClass:              {[]storage.Field{classField}, datum.FromAttribute},
	traceql.SpanOutcome:            {[]storage.Field{outcomeField}, datum.FromAttribute},
	traceql.SpanCode:               {[]storage.Field{codeField}, datum.FromAttribute},
	traceql.SpanCallOutcome:        {[]storage.Field{callOutcomeField}, datum.FromAttribute},
	traceql.SpanStatus:             {columnOf(storage.OfStatus), datum.FromNumber(traceql.Status)},
	traceql.SpanStatusMessage:      {columnOf(storage.OfStatusMessage), datum.FromAttribute},
	traceql.SpanKind:               {columnOf(storage.OfKind), datum.FromNumber(traceql.Kind)},
	traceql.SpanID:                 {columnOf(storage.OfSpanID), datum.FromID},
	traceql.SpanParentID:           {columnOf(storage.OfParentID), datum.FromID},
	traceql.EventName:              {columnOf(storage.OfEventName), elements(datum.FromAttribute)},
	traceql.EventTimeSinceStart:    {columnOf(storage.OfEventTime), elements(datum.FromNumber(traceql.Duration))},
	traceql.LinkTraceID:            {columnOf(storage.OfLinkTrace), elements(datum.FromID)},
	traceql.LinkSpanID:             {columnOf(storage.OfLinkSpan), elements(datum.FromID)},
	traceql.InstrumentationName:    {columnOf(storage.OfScopeName), datum.FromAttribute},
	traceql.InstrumentationVersion: {columnOf(storage.OfScopeVersion), datum.FromAttribute},
}

func columnOf(f storage.FieldOf) []storage.Field { return []storage.Field{{Of: f}} }

// elements returns the conversion for an event or link field. A list without any value becomes nil.
func elements(convert func(*storage.Value) traceql.Value) func(*storage.Value) traceql.Value {
	return func(v *storage.Value) traceql.Value {
		out := datum.FromList(v, convert)
		if !slices.ContainsFunc(out.A, func(e traceql.Value) bool { return e.Type != traceql.Nil }) {
			return traceql.Value{}
		}
		return out
	}
}

// ColumnsOf returns where a field is stored, or nil if the field is computed.
func ColumnsOf(f *traceql.Field) *Columns {
	if f.Intrinsic != traceql.NotIntrinsic {
		if from, ok := intrinsics[f.Intrinsic]; ok {
			return &from
		}
		return nil
	}
	places := map[traceql.Scope][]storage.FieldOf{
		traceql.ScopeNone:            {storage.OfSpan, storage.OfResource},
		traceql.ScopeSpan:            {storage.OfSpan},
		traceql.ScopeResource:        {storage.OfResource},
		traceql.ScopeEvent:           {storage.OfEvent},
		traceql.ScopeLink:            {storage.OfLink},
		traceql.ScopeInstrumentation: {storage.OfScope},
	}[f.Scope]
	out := &Columns{Convert: datum.FromAttribute}
	if IsPerEvent(f) {
		out.Convert = elements(datum.FromAttribute)
	}
	for _, p := range places {
		out.Fields = append(out.Fields, storage.Field{Of: p, Key: f.Name})
	}
	return out
}

// IsPerEvent reports whether a span has one value of the field for each of its events or links.
func IsPerEvent(f *traceql.Field) bool {
	switch f.Intrinsic {
	case traceql.NotIntrinsic:
		return f.Scope == traceql.ScopeEvent || f.Scope == traceql.ScopeLink
	case traceql.EventName, traceql.EventTimeSinceStart, traceql.LinkTraceID, traceql.LinkSpanID:
		return true
	}
	return false
}

// IsTraceField reports whether a field has the same value for all spans of a trace.
func IsTraceField(i traceql.Intrinsic) bool {
	return i == traceql.TraceDuration || i == traceql.TraceRootName || i == traceql.TraceRootService || i == traceql.TraceID
}

// DependsOnTrace reports whether a span's value of the field depends on other spans.
func DependsOnTrace(f traceql.Field) bool {
	switch f.Intrinsic {
	case traceql.SpanChildCount, traceql.SpanCallOutcome, traceql.NestedSetLeft, traceql.NestedSetRight, traceql.NestedSetParent:
		return true
	}
	return f.Parent || IsTraceField(f.Intrinsic) && f.Intrinsic != traceql.TraceID
}

// Scopes maps the attribute scopes of TraceQL to those of storage, in the order of traceql's constants.
var Scopes = []struct {
	Scope traceql.Scope
	Of    storage.FieldOf
}{
	{traceql.ScopeSpan, storage.OfSpan}, {traceql.ScopeResource, storage.OfResource}, {traceql.ScopeEvent, storage.OfEvent},
	{traceql.ScopeLink, storage.OfLink}, {traceql.ScopeInstrumentation, storage.OfScope},
}
