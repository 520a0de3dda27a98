package traceql

import "github.com/clewtrace/clew/storage"

// TagNamesRequest is a request for attribute names. Times are nanoseconds since the Unix epoch.
type TagNamesRequest struct {
	// Scope restricts the names to one scope. ScopeNone selects all scopes.
	Scope Scope
	// The names come from spans that start in [Start, End). If End is 0, there is no upper bound.
	Start, End uint64
	// Filter, if not nil, restricts the request to matching spans.
	Filter *Filter `json:"-"`
	// Limit is the maximum number of names per scope. 0 means no limit.
	Limit int
	// MaxSpans is as in TagValuesRequest. It applies only if spans must be read.
	MaxSpans int64 `json:",omitempty"`
	// Shard selects the traces to read when several processes share a query.
	Shard storage.Shard
	// Progress, if not nil, is called periodically with the names found so far. It must not modify its
	// argument.
	Progress func(*TagNamesAnswer) `json:"-"`
}

// TagNamesAnswer holds names grouped by scope, in the order of the Scope constants. Scopes without names
// are omitted.
type TagNamesAnswer struct {
	Scopes []ScopeNames
	Completeness
}

// ScopeNames holds the sorted, distinct attribute names of one scope.
type ScopeNames struct {
	Scope Scope
	Names []string
}

// TagValuesRequest is a request for the values of a field. Times are nanoseconds since the Unix epoch.
type TagValuesRequest struct {
	// Field is an attribute, or an intrinsic field that is a string or has few values. ScopeNone selects
	// both the span attribute and the resource attribute.
	Field *Field
	// Everywhere extends ScopeNone to the attributes of events, links and instrumentation scopes.
	Everywhere bool
	// The values come from spans that start in [Start, End). If End is 0, there is no upper bound.
	Start, End uint64
	// Filter, if not nil, restricts the request to matching spans.
	Filter *Filter `json:"-"`
	// Limit is the maximum number of values in the answer. 0 means no limit.
	Limit int
	// MaxSpans, if above 0, lets the answer come from a sample as TraceFilter.MaxSpans does. Its Truncated then says so.
	MaxSpans int64 `json:",omitempty"`
	// Shard selects the traces to read when several processes share a query.
	Shard storage.Shard
	// Progress, if not nil, is called periodically with the values found so far. It must not modify its
	// argument.
	Progress func(*TagValuesAnswer) `json:"-"`
}

// TagValuesAnswer holds distinct values, sorted by type and value. An array contributes its elements.
type TagValuesAnswer struct {
	Values []Value
	Completeness
}
