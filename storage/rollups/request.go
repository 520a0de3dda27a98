package rollups

import (
	"fmt"
	"math"

	"github.com/clewtrace/clew/storage"
)

// Check returns a *storage.RequestError for a request that cannot be answered.
func (r *Request) Check() error {
	bad := func(field, format string, args ...any) error {
		return &storage.RequestError{Field: field, Reason: fmt.Sprintf(format, args...)}
	}
	switch {
	case r.Subject > Edges:
		return bad("subject", "%d is not known to this querier: update it", r.Subject)
	case r.Step == 0:
		return bad("step", "must be a minute or more")
	case r.To < r.From || uint32(r.To-r.From)%r.Step != 0:
		return bad("end", "must be a whole number of steps after start")
	case len(r.Attributes) > MaxAttributes:
		return bad("attributes", "has %d entries, but at most %d are allowed", len(r.Attributes), MaxAttributes)
	case r.Exemplars < 0 || r.Exemplars > MaxExemplars || r.Exemplars > 0 && r.Subject != Operations:
		return bad("exemplars", "is %d, but only operations have exemplars, and at most %d", r.Exemplars, MaxExemplars)
	}
	for _, f := range r.Attributes {
		if r.Subject != Operations || f.Of != storage.OfSpan && f.Of != storage.OfResource {
			return bad("attributes", "%.80q: only operations can be grouped, and only by span or resource attributes", f.Key)
		}
	}
	return nil
}

// Within returns the range of span start times that the request covers. To must be after From.
func (r *Request) Within() storage.TimeRange {
	nanos := func(m Minute) uint64 {
		if m > OfNanos(math.MaxUint64) {
			return math.MaxUint64
		}
		return uint64(m) * nanosPerMinute
	}
	return storage.TimeRange{Start: nanos(r.From), End: nanos(r.To)}
}
