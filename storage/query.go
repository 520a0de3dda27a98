// Package storage defines the interfaces through which queries read spans, whether they are in memory or
// in blocks: Query and Source for searches, and Batch and Column for columnar reads. It is independent of
// query languages, which querier and engine translate.
//
//	storage/columns (live spans) ──┐
//	storage/block   (blocks)     ──┼─► Source ◄── querier, engine
//	internal/cluster/remote  (other process)┘
//
// FORMAT.md specifies the on-disk formats.
package storage

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/storage/trace"
)

// Query selects traces: a trace matches when one of its spans satisfies every
// condition and starts in [Start, End).
type Query struct {
	// Start and End bound the start of the matching span in nanoseconds since
	// the Unix epoch, End excluded. End == 0 means no upper bound.
	Start, End uint64
	// Service and Operation must equal service.name and the span's name. The empty string matches
	// anything.
	Service, Operation string
	// MinDuration and MaxDuration are inclusive bounds on the span's duration (see trace.Duration).
	// MaxDuration == 0 means no upper bound.
	MinDuration, MaxDuration time.Duration
	// Tags must all hold on the same span.
	Tags []Tag
	// Newest, if not 0, is the number of matches that the caller needs for now. A source with more matches
	// may return only that many, choosing those that start latest.
	Newest int
}

// HasRepairedText reports whether a text of the query may stand for invalid UTF-8 (see package validtext). Source.Search
// compares bytes, so it cannot answer such a query.
func (q *Query) HasRepairedText() bool {
	inTag := func(t Tag) bool { return validtext.MayBeRepaired(t.Key) || validtext.MayBeRepaired(t.Value) }
	return validtext.MayBeRepaired(q.Service) || validtext.MayBeRepaired(q.Operation) || slices.ContainsFunc(q.Tags, inTag)
}

// Tag is one condition of a Jaeger search. It holds if the span, its resource, its scope or one of its
// events has an attribute Key whose value, formatted as text, equals Value.
//
// A bool is formatted as true or false, an int in decimal, and a double as strconv ('g', -1) or JSON
// writes it. An array matches if one of its elements does, or if its JSON text does. An array that
// contains a map has no JSON text. Bytes and maps never match.
//
// As in Jaeger, a few keys also match built-in fields:
//
//	error=true               status code is error ("error=false": it is not)
//	span.kind                internal, server, client, producer, consumer
//	otel.status_code         OK, ERROR
//	otel.status_description  status message
//	otel.scope.name, otel.scope.version; otel.library.name, otel.library.version
type Tag struct{ Key, Value string }

// Summary describes one trace in a search result. It covers all distinct spans of the trace.
type Summary struct {
	ID trace.ID
	// Start is the earliest span start and End the latest span end (see trace.EndOf), in nanoseconds.
	Start, End uint64
	// RootService and RootName describe the root, which is the span without a parent ID that has the
	// smallest (start, span ID, service, name). If every span has a parent ID, HasRoot is false and both
	// are empty.
	RootService, RootName string
	HasRoot               bool
	// Spans counts the distinct spans, Errors the spans with error status, and Orphans the spans whose
	// parent is not in the trace.
	Spans, Errors, Orphans int
	// Services is sorted by name.
	Services []ServiceCount
}

// ServiceCount counts the spans of one service in one trace.
type ServiceCount struct {
	Name          string
	Spans, Errors int
}

// Operation is a span name with a span kind, as clients of the operations
// APIs see it. Kind is the OTLP number (0 unspecified … 5 consumer).
type Operation struct {
	Name string
	Kind uint8
}

// Bounds encloses the spans of a Source.
type Bounds struct {
	// MinStart is the smallest start, MaxStart the largest start and MaxEnd
	// the largest end of a span.
	MinStart, MaxStart, MaxEnd uint64
	// MaxTraceStart is the latest start of a trace in the source, where a trace starts with its earliest
	// span. Newest-first search uses it to stop early.
	MaxTraceStart uint64
	Spans, Traces int
}

// Match is a trace fragment of a source that satisfies a query.
type Match struct {
	ID trace.ID
	// Ordinal identifies the fragment within its source. Pass it to Summaries.
	Ordinal uint32
	// Start is the smallest start, End the largest end of the fragment's spans.
	Start, End uint64
}

// Source is one searchable set of spans: an open or sealed head in memory, or
// a part of a block. Within a source each trace is one fragment, and equal
// spans are one span in every answer.
//
// Methods are safe for concurrent use. A Source that was handed out stays
// readable until Release; after that no method may be called.
type Source interface {
	// Name identifies the source in errors and completeness reports.
	Name() string
	// Bounds never needs I/O. ok is false for a source without spans.
	Bounds() (b Bounds, ok bool)
	// Fragment appends the spans of one trace to dst as OTLP TracesData wire bytes. The bytes are a
	// sequence of resource_spans fields, so concatenated fragments form one message. If the source lacks
	// the trace, found is false and dst is unchanged. Working memory is charged to the memory account of
	// ctx, but the result is not.
	Fragment(ctx context.Context, dst []byte, id trace.ID) (out []byte, found bool, err error)
	// Search returns the fragments that match q, in no particular order.
	Search(ctx context.Context, q *Query) ([]Match, error)
	// Locate returns the ordinal and times of each trace's fragment. Found is false for a trace that the
	// source lacks. A nil result means that it lacks all of them.
	Locate(ctx context.Context, ids []trace.ID) ([]Location, error)
	// Summaries returns the summaries of the fragments named by ordinals, in
	// that order, each over the distinct spans of this source alone.
	Summaries(ctx context.Context, ordinals []uint32) ([]Summary, error)
	// Operations calls add for every (service, span name, kind) present.
	Operations(ctx context.Context, add func(service, name string, kind uint8)) error
	// Release ends the use of this handle.
	Release()
}

// Recent holds an ingester's live spans of one tenant: the spans that are not in a block yet.
type Recent struct {
	Sources []Source
	// Replaying means that the WAL is still being replayed, so spans may be missing.
	Replaying bool
	// Failed lists the sources that cannot be searched. It must not be modified.
	Failed []FailedSource
	// NoRecords means that the tenant's companion has no log records either, unless it has a manifest.
	NoRecords bool
}

// Location is where a source holds a trace.
type Location struct {
	Ordinal    uint32
	Start, End uint64 // smallest start, largest end
	Found      bool
	Spans      int // 0 if unknown, as for live spans
}

// TimeRange is an interval in nanoseconds since the Unix epoch, excluding End. End == 0 means no upper
// bound, so the zero value covers all time.
type TimeRange struct{ Start, End uint64 }

// Completeness describes the data that a result is based on. See Complete.
type Completeness struct {
	// SourcesPlanned counts the sources that may contribute to the result, and SourcesRead the sources
	// that were read. SourcesPruned counts the sources that were skipped because of their bounds or an
	// early stop.
	SourcesPlanned, SourcesRead, SourcesPruned int
	// BlockBytes is the total size of the planned blocks.
	BlockBytes int64
	// Gets and Bytes count the query's reads from blocks.
	Gets, Bytes int64
	// Ahead is an upper bound on how far in the future the spans known to the querier are, because of
	// clock skew. It is 0 if no span is in the future. Open-ended ranges include such spans: see the
	// constant Ahead.
	Ahead time.Duration
	// Failed names what could not be read and why.
	Failed []FailedSource
	// Replaying is true while the WAL is being replayed after a start, so recent spans may be missing.
	Replaying bool
	// Estimated is true if the answer needs spans that retention rules have removed. Its counts are then
	// estimated from the traces that were kept. Such an answer can still be Complete.
	Estimated bool `json:",omitempty"`
	// Outdated is true if a querier of 0.6.0 has answered with edges as an older block has counted them. Nothing is missing.
	Outdated bool `json:"-" cbor:",omitempty"`
	// NoRecords is true if a lookup has found that the tenant has no log records, which saves looking them up.
	NoRecords bool `json:"-" cbor:",omitempty"`
}

// OutdatedWarning describes Completeness.Outdated.
const OutdatedWarning = "another release has counted some of the calls between services, and may have read them differently: the compactor counts them again"

// Complete reports whether nothing is missing from the answer.
func (c *Completeness) Complete() bool { return len(c.Failed) == 0 && !c.Replaying }

// StatusError is the number of OTLP's error status code.
const StatusError = 2

// VaryingFields returns the number of conditions on fields in which the copies of a span may differ.
func (q *Query) VaryingFields() int {
	n := len(q.Tags)
	if q.Operation != "" {
		n++
	}
	if q.MinDuration > 0 || q.MaxDuration > 0 {
		n++
	}
	return n
}
