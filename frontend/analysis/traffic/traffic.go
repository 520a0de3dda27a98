// Package traffic defines how Clew's pages and findings count, so that they agree with each other:
//
//   - Each span has one derived.Role, and the calls of a service are its requests. A Reader decides the roles from the
//     facts in the rollups: by class (roles.go, habits.go), then by count (once.go, layers.go), and last by the tenant's rules.
//   - A sidecar is a part of its application's service.
//   - A call has the outcome of its span, unless it has no code or the tenant says otherwise (outcomes.go).
//   - A sampled span counts by its weight. Tests of significance use stored spans; see Scale.
//   - Spans are grouped by operation, and not by span name.
//   - A span with a stage is no call, but its time and its failures belong to the peer of the calls that it prepares.
//   - Services with one name in several service.namespaces are different services.
package traffic

import (
	"strconv"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// The fields that pages group by. They include the status, so that HTTPErrors works.
const (
	ByService   = rollups.ByService | rollups.ByNamespace | rollups.ByKind | rollups.ByStatus
	ByOperation = ByService | rollups.ByOperation
	// ByReason keeps what ClassOf and Reader.Why need. A Reader takes it under any rules.
	ByReason = rollups.ByFacts | rollups.ByNoParent
)

// Request returns a copy of r that counts calls and errors as all pages do.
func Request(r rollups.Request) *rollups.Request {
	r.Weighted, r.HTTPErrors = true, true
	return &r
}

// IsIncoming reports whether spans of a kind are calls that a service receives.
func IsIncoming(kind int32) bool { return rollups.IsIncoming(kind) }

// IsOutgoing reports whether the spans of a series stand for calls or messages that their service sends.
func IsOutgoing(k *rollups.Key) bool { return isOutgoing(derived.KindOf(k.Facts, k.Kind)) }

// HTTPErrors returns how many calls of a point have failed without the error status. Its series must be of
// operations, and grouped by status.
func HTTPErrors(k *rollups.Key, p *rollups.Point) float64 {
	if k.Status == int32(ptrace.StatusCodeError) {
		return 0
	}
	return p.Errors
}

// OfOperation returns the TraceQL condition for the spans of an operation. No condition selects the
// operations that were folded into rollups.OtherOperations, so for those it is "true".
func OfOperation(name string) string {
	if name == rollups.OtherOperations {
		return "true"
	}
	return "span:operation = " + strconv.Quote(name)
}
