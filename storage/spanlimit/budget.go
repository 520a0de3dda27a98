// Package spanlimit keeps a small request from expanding to more memory than a process has. An empty attribute takes
// two bytes in a request, and forty times as much until it is in a block.
//
// It has two limits, and removes only the spans that exceed one of them:
//
//   - A span, a log record, a resource and a scope may each have MaxParts parts.
//   - The spans of one request share a Budget of memory.
//
// Message.Limit applies them to protobuf. The readers of other encodings use a Budget directly.
package spanlimit

import "github.com/clewtrace/clew/storage/tenant/reasons"

// MaxParts limits the attributes, events, links and elements of arrays and maps, at any depth, together. It is three
// times what the default limits of OpenTelemetry's SDKs allow.
const MaxParts = 100_000

// The costs estimate the bytes of memory that a part takes until its block is built.
const (
	ResourceCost  = 1024
	ScopeCost     = 128
	SpanCost      = 256
	AttributeCost = 80 // of a span
	// TranslatedCost is for any part in a format that is decoded into objects first.
	TranslatedCost = 128
	partCost       = 24 // of any other part in OTLP, which is stored as it came
	// The costs of the first use of a key in a request: by a span, whose keys become columns, or by anything else.
	columnCost = 1200
	keyCost    = 400
)

const (
	// minBudget fits a span with MaxParts, however little memory is configured.
	minBudget = 32 << 20
	// Spans that cost more than usualCost cannot use the last 1/reservedPart of a budget, so that they do not
	// displace the ordinary spans behind them.
	usualCost    = 256 << 10
	reservedPart = 8
	// minSpanBytes is the size of the shortest trace ID in any encoding.
	minSpanBytes = 10
)

// Size is the measure of a span, or of a resource or a scope without its spans.
type Size struct {
	Parts int
	Cost  int64
}

// Budget is the memory that is left for the spans of one request.
type Budget struct {
	// Dropped counts the refused spans by reason. It is nil if there are none.
	Dropped map[string]int

	left, reserved int64
}

// NewBudget returns a budget of some bytes.
func NewBudget(bytes int64) Budget {
	bytes = max(bytes, minBudget)
	return Budget{left: bytes, reserved: bytes / reservedPart}
}

// Refusal returns why something is too large, or "" if it fits.
func (b *Budget) Refusal(s Size) (reason string) {
	switch {
	case s.Parts > MaxParts:
		return reasons.TooManyParts
	case s.Cost > b.left, s.Cost > usualCost && s.Cost > b.left-b.reserved:
		return reasons.RequestTooLarge
	}
	return ""
}

// Spend charges a resource or a scope whose spans are kept.
func (b *Budget) Spend(s Size) { b.left -= s.Cost }

// Admit charges a span with some bytes in the request, or else counts it as dropped.
func (b *Budget) Admit(bytes int, s Size) bool {
	reason := b.Refusal(s)
	if bytes < minSpanBytes { // it would be rejected later, and must not use up the budget
		reason = reasons.InvalidTraceID
	}
	if reason != "" {
		b.Drop(reason, 1)
		return false
	}
	b.Spend(s)
	return true
}

// Drop counts refused spans.
func (b *Budget) Drop(reason string, spans int) {
	if spans == 0 {
		return
	}
	if b.Dropped == nil {
		b.Dropped = map[string]int{}
	}
	b.Dropped[reason] += spans
}
