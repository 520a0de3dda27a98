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

// columnsOfIntrinsic returns nil for a field that is traceql.Computed.
func columnsOfIntrinsic(i traceql.Intrinsic) *Columns {
	info := i.Info()
	switch info.Origin {
	case traceql.Computed:
		return nil
	case traceql.Derived:
		return &Columns{[]storage.Field{derivedField(i)}, datum.FromAttribute}
	}
	convert := datum.FromAttribute
	if info.IDDigits > 0 {
		convert = datum.FromID
	} else if info.Type != traceql.String {
		convert = datum.FromNumber(info.Type)
	}
	if info.Extent == traceql.PerEvent {
		convert = elements(convert)
	}
	return &Columns{columnOf(info.Column), convert}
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
		return columnsOfIntrinsic(f.Intrinsic)
	}
	places := map[traceql.Scope][]storage.FieldOf{
		traceql.ScopeNone:            {storage.OfSpan, storage.OfResource},
		traceql.ScopeSpan:            {storage.OfSpan},
		traceql.ScopeResource:        {storage.OfResource},
		traceql.ScopeEvent:           {storage.OfEvent},
		traceql.ScopeLink:            {storage.OfLink},
		traceql.ScopeInstrumentation: {storage.OfScope},
		traceql.ScopeTrace:           {ofTrace},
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
	if f.Intrinsic == traceql.NotIntrinsic {
		return f.Scope == traceql.ScopeEvent || f.Scope == traceql.ScopeLink
	}
	return f.Intrinsic.Info().Extent == traceql.PerEvent
}

// IsTraceField reports whether a field has the same value for all spans of a trace.
func IsTraceField(i traceql.Intrinsic) bool { return i.Info().Extent == traceql.PerTrace }

// DependsOnTrace reports whether a span's value of the field depends on other spans.
func DependsOnTrace(f traceql.Field) bool {
	return f.Parent || f.Scope == traceql.ScopeTrace || f.Intrinsic.Info().NeedsTrace
}

// Scopes maps the attribute scopes of TraceQL to those of storage, in the order of traceql's constants.
var Scopes = []struct {
	Scope traceql.Scope
	Of    storage.FieldOf
}{
	{traceql.ScopeSpan, storage.OfSpan}, {traceql.ScopeResource, storage.OfResource}, {traceql.ScopeEvent, storage.OfEvent},
	{traceql.ScopeLink, storage.OfLink}, {traceql.ScopeInstrumentation, storage.OfScope},
}
