package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/clewtrace/clew/internal/memory"
)

// FailedSource is something that an answer lacks. Name and Reason are for people. Code decides by Kind and
// Block.
type FailedSource struct {
	Name, Reason string
	Kind         FailureKind `json:"-" cbor:",omitempty"`
	// Block is the ID of the manifest's block that was not read. It is zero if something else is missing.
	Block [16]byte `json:"-" cbor:",omitzero"`
	// Offer is the length of a time range that needs less, if the query had no time for this source.
	Offer time.Duration `json:"-" cbor:",omitempty"`
}

// FailureKind says why an answer lacks something. Queriers give each failure a kind. The numbers travel between
// processes and must not change.
type FailureKind uint8

// The kinds of failures.
const (
	// FailureOther is any cause that a narrower query would not avoid, such as a damaged block.
	FailureOther FailureKind = 1
	// FailureNoTime means that the query ran out of time.
	FailureNoTime FailureKind = 2
	// FailureUnfinished is FailureNoTime for work that the next query continues from the cache.
	FailureUnfinished FailureKind = 3
	// FailureLimit means that the memory budget for queries was exhausted.
	FailureLimit FailureKind = 4
	// FailureOlderTraces means that a search reached its read limit. Its result is complete down to its last
	// trace.
	FailureOlderTraces FailureKind = 5
	// FailureLargeTrace means that a trace has too many spans to be handled as a whole.
	FailureLargeTrace FailureKind = 6
	// FailureHung means that the query ran out of time while it waited for a source that did not answer.
	FailureHung FailureKind = 7
)

// AdviceShorterRange is the advice for an answer that exceeded a limit on memory or on bytes read.
const AdviceShorterRange = "use a shorter time range"

// The errors for what a query had no time to read.
var (
	ErrNoTime    = errors.New("not read: the query was about to time out")
	ErrAbandoned = errors.New("read abandoned to respond before the query timeout")
	ErrAskAgain  = fmt.Errorf("%w; retry, because the data read so far is cached", ErrNoTime)
	// ErrHung is ErrAbandoned for a read that made no progress.
	ErrHung = fmt.Errorf("%w", ErrAbandoned)
)

// RemoteLimitError reports that another process has exhausted its memory budget for queries.
type RemoteLimitError struct{ Reason string }

func (e *RemoteLimitError) Error() string { return e.Reason }

// Failure describes something that an error kept a query from reading.
func Failure(name string, err error) FailedSource {
	f := FailedSource{Name: name, Reason: err.Error(), Kind: FailureOther}
	switch {
	case errors.Is(err, ErrHung):
		f.Kind = FailureHung
	case errors.Is(err, ErrAskAgain):
		f.Kind = FailureUnfinished
	case errors.Is(err, ErrNoTime), errors.Is(err, ErrAbandoned):
		f.Kind = FailureNoTime
	case errors.As(err, new(*memory.FullError)), errors.As(err, new(*RemoteLimitError)):
		f.Kind = FailureLimit
	}
	return f
}

// MayBeHealthy reports whether the query only lacked the time for the source.
func (f FailedSource) MayBeHealthy() bool {
	return f.Kind == FailureNoTime || f.Kind == FailureUnfinished
}

// OlderTraces describes what a search lacks if it has reached its read limit.
func OlderTraces(reason string) FailedSource {
	return FailedSource{Name: "older traces", Reason: reason, Kind: FailureOlderTraces}
}
