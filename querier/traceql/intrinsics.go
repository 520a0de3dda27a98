package traceql

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// A new intrinsic field needs a constant and a row in this file, and a line in docs/traceql.md. That is all if it is
// Stored. internal/engine/scan computes the others, and traceqltest has its own definition of each.

// Intrinsic is a field that every span, event or link has.
type Intrinsic uint8

// Intrinsic fields. The numbers must not change.
const (
	NotIntrinsic           Intrinsic = 0
	SpanDuration           Intrinsic = 1
	SpanName               Intrinsic = 2
	SpanStatus             Intrinsic = 3
	SpanStatusMessage      Intrinsic = 4
	SpanKind               Intrinsic = 5
	SpanID                 Intrinsic = 6
	SpanParentID           Intrinsic = 7
	SpanChildCount         Intrinsic = 8
	SpanStart              Intrinsic = 9 // used only in answers, not in queries
	TraceDuration          Intrinsic = 10
	TraceRootName          Intrinsic = 11
	TraceRootService       Intrinsic = 12
	TraceID                Intrinsic = 13
	EventName              Intrinsic = 14
	EventTimeSinceStart    Intrinsic = 15
	LinkTraceID            Intrinsic = 16
	LinkSpanID             Intrinsic = 17
	InstrumentationName    Intrinsic = 18
	InstrumentationVersion Intrinsic = 19
	NestedSetLeft          Intrinsic = 20
	NestedSetRight         Intrinsic = 21
	NestedSetParent        Intrinsic = 22
	SpanOperation          Intrinsic = 23 // a Clew extension: the span name without IDs
	SpanWeight             Intrinsic = 24 // a Clew extension: how many spans a sampled span stands for
	SpanEnvironment        Intrinsic = 25 // a Clew extension: the environment that the span's resource names, or ""
	SpanClass              Intrinsic = 26 // a Clew extension: what the span says that it is, such as "probe"
	SpanOutcome            Intrinsic = 27 // a Clew extension: how the span has ended, such as "refused"
	SpanCode               Intrinsic = 28 // a Clew extension: the span's code of HTTP or gRPC, unless that is one for success
	SpanCallOutcome        Intrinsic = 29 // a Clew extension: the outcome that edges give the span's call, or "repeat"
)

// IntrinsicInfo describes an intrinsic field.
type IntrinsicInfo struct {
	// Type is the type of the value, or of its elements if a span can have several.
	Type   Type
	Extent Extent
	Origin Origin
	// Column has the values of a field that is Stored.
	Column storage.FieldOf
	// IDDigits is the number of hexadecimal digits of an ID, and 0 for other fields.
	IDDigits int
	// NeedsTrace is true if a span's value depends on the other spans of its trace.
	NeedsTrace bool
	// InAnswers is true if every span or trace in the answer to a search has the field, without select().
	InAnswers bool
	// Suggested is true if the tag APIs list its values. They do not if almost every span has another.
	Suggested bool

	// names has the canonical name first. Tempo's responses use the unscoped name of a field that has two.
	names  []string
	alias  string   // a further name, which is never shown
	listed bool     // the tag APIs list its names, because Tempo's do
	always bool     // it is never nil
	words  []string // all its values, if they are a few strings
}

// Extent says what has one value of an intrinsic field.
type Extent uint8

// The extents.
const (
	PerSpan  Extent = iota
	PerEvent        // each event, or each link
	PerTrace
)

// Origin says where the values of an intrinsic field come from.
type Origin uint8

// The origins.
const (
	Computed Origin = iota // from the trace's ID, times or tree
	Stored                 // in a column
	Derived                // from columns, by the tenant's rules
)

// intrinsics describes all intrinsic fields.
var intrinsics = [...]IntrinsicInfo{
	NotIntrinsic: {Type: anyType, Suggested: true},

	SpanDuration: {
		names: []string{"duration", "span:duration"}, Type: Duration, Origin: Stored, Column: storage.OfDuration,
		always: true, listed: true, InAnswers: true,
	},
	SpanName: {
		names: []string{"name", "span:name"}, Type: String, Origin: Stored, Column: storage.OfName,
		always: true, listed: true, Suggested: true, InAnswers: true,
	},
	SpanStatus: {
		names: []string{"status", "span:status"}, Type: Status, Origin: Stored, Column: storage.OfStatus,
		always: true, listed: true, Suggested: true,
	},
	SpanStatusMessage: {
		names: []string{"statusMessage", "span:statusMessage"}, Type: String, Origin: Stored, Column: storage.OfStatusMessage,
		listed: true, Suggested: true,
	},
	SpanKind: {
		names: []string{"kind", "span:kind"}, Type: Kind, Origin: Stored, Column: storage.OfKind,
		always: true, listed: true, Suggested: true,
	},
	SpanID: {
		names: []string{"span:id"}, Type: String, IDDigits: 16, Origin: Stored, Column: storage.OfSpanID,
		always: true, listed: true, InAnswers: true,
	},
	SpanParentID: {
		names: []string{"span:parentID"}, alias: "parent", Type: String, IDDigits: 16, Origin: Stored, Column: storage.OfParentID,
		listed: true,
	},
	SpanStart: {
		names: []string{"spanStartTime"}, Type: Int, Origin: Stored, Column: storage.OfStart,
	},
	InstrumentationName: {
		names: []string{"instrumentation:name"}, Type: String, Origin: Stored, Column: storage.OfScopeName,
		listed: true, Suggested: true,
	},
	InstrumentationVersion: {
		names: []string{"instrumentation:version"}, Type: String, Origin: Stored, Column: storage.OfScopeVersion,
		listed: true, Suggested: true,
	},

	EventName: {
		names: []string{"event:name"}, Type: String, Extent: PerEvent, Origin: Stored, Column: storage.OfEventName,
		listed: true, Suggested: true,
	},
	EventTimeSinceStart: {
		names: []string{"event:timeSinceStart"}, Type: Duration, Extent: PerEvent, Origin: Stored, Column: storage.OfEventTime,
		listed: true,
	},
	LinkTraceID: {
		names: []string{"link:traceID"}, Type: String, IDDigits: 32, Extent: PerEvent, Origin: Stored, Column: storage.OfLinkTrace,
		listed: true,
	},
	LinkSpanID: {
		names: []string{"link:spanID"}, Type: String, IDDigits: 16, Extent: PerEvent, Origin: Stored, Column: storage.OfLinkSpan,
		listed: true,
	},

	TraceDuration: {
		names: []string{"traceDuration", "trace:duration"}, Type: Duration, Extent: PerTrace, NeedsTrace: true,
		always: true, listed: true, InAnswers: true,
	},
	TraceRootName: {
		names: []string{"rootName", "trace:rootName"}, Type: String, Extent: PerTrace, NeedsTrace: true,
		listed: true, Suggested: true, InAnswers: true,
	},
	TraceRootService: {
		names: []string{"rootServiceName", "trace:rootService"}, Type: String, Extent: PerTrace, NeedsTrace: true,
		listed: true, Suggested: true, InAnswers: true,
	},
	TraceID: {
		names: []string{"trace:id"}, Type: String, IDDigits: 32, Extent: PerTrace,
		always: true, listed: true, InAnswers: true,
	},

	SpanChildCount:  {names: []string{"span:childCount"}, Type: Int, NeedsTrace: true, always: true},
	NestedSetLeft:   {names: []string{"nestedSetLeft"}, Type: Int, NeedsTrace: true, always: true},
	NestedSetRight:  {names: []string{"nestedSetRight"}, Type: Int, NeedsTrace: true, always: true},
	NestedSetParent: {names: []string{"nestedSetParent"}, Type: Int, NeedsTrace: true, always: true},

	SpanOperation:   {names: []string{"span:operation"}, Type: String, Origin: Derived, always: true, Suggested: true},
	SpanWeight:      {names: []string{"span:weight"}, Type: Float, Origin: Derived, always: true},
	SpanEnvironment: {names: []string{"span:environment"}, Type: String, Origin: Derived, always: true, Suggested: true},
	SpanClass:       {names: []string{"span:class"}, Type: String, Origin: Derived, always: true, Suggested: true},
	SpanCode:        {names: []string{"span:code"}, Type: Int, Origin: Derived},
	SpanOutcome: {
		names: []string{"span:outcome"}, Type: String, Origin: Derived, always: true, Suggested: true,
		words: []string{"ok", "failed", "refused", "cancelled", "unknown"},
	},
	SpanCallOutcome: {
		names: []string{"span:callOutcome"}, Type: String, Origin: Derived, NeedsTrace: true, always: true,
		words: []string{"ok", "failed", "refused", "cancelled", "repeat"},
	},
}

// intrinsicByName has the names that queries may use. fieldWords lists them, for suggestions in error messages.
var intrinsicByName, fieldWords = indexIntrinsics()

func indexIntrinsics() (byName map[string]Intrinsic, words []string) {
	byName = map[string]Intrinsic{}
	for i, info := range intrinsics {
		for _, name := range append(slices.Clip(info.names), info.alias) {
			if name != "" && Intrinsic(i) != SpanStart {
				byName[name] = Intrinsic(i)
				words = append(words, name)
			}
		}
	}
	return byName, words
}

// Info describes the field. It is zero for a field that only a newer version knows.
func (i Intrinsic) Info() IntrinsicInfo {
	if int(i) >= len(intrinsics) {
		return IntrinsicInfo{}
	}
	return intrinsics[i]
}

// String returns the name of the field in the language.
func (i Intrinsic) String() string {
	if names := i.Info().names; len(names) > 0 {
		return names[0]
	}
	return ""
}

// scoped returns the name of an intrinsic field with its scope, as it is written after `parent.`.
func (i Intrinsic) scoped() string {
	for _, name := range i.Info().names {
		if strings.Contains(name, ":") {
			return name
		}
	}
	return i.String()
}

// ListedIntrinsics returns the sorted names of the intrinsic fields that the tag APIs list.
func ListedIntrinsics() (names []string) {
	for _, info := range intrinsics {
		if info.listed {
			names = append(names, info.names...)
		}
	}
	slices.Sort(names)
	return names
}
