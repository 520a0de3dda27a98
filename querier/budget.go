package querier

import (
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/reasons"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// budgetError ends a query that would read more than one may.
type budgetError struct{ *traceql.RequestError }

func (e *budgetError) Unwrap() error { return e.RequestError }

// checkReadLimit is an error if the query has read so much that bytes more are too many. Those read
// before do not count: a search has one budget to find traces and another one to read their
// spans, so that it can always answer with what it found.
func (p *plan) checkReadLimit(before, bytes int64) error {
	most, key := p.querier.cfg.MaxReadBytes, "querier.max_read_bytes"
	if own := p.limits.Query.MaxReadBytes; own > 0 {
		most, key = own, "limits.query.max_read_bytes"
	}
	read := p.usage.Bytes.Load() - before
	if read+bytes <= int64(most) {
		return nil
	}
	p.querier.report.overLimit(p.tenant, reasons.QueryReadBytes, key)
	soFar := fmt.Sprintf(", %s of them so far", setting.Bytes(read))
	if p.reader != nil {
		soFar = ""
	}
	return &budgetError{&traceql.RequestError{Field: "q", Reason: fmt.Sprintf("would read more than %s (%s)%s; ask for less time, or for attributes that fewer spans have",
		most, key, soFar)}}
}

// tooLarge refuses traces that are too much at once.
func (p *plan) tooLarge() error {
	p.querier.report.overLimit(p.tenant, reasons.QueryMemory, "querier.max_memory_bytes")
	return &traceql.RequestError{Field: "limit", Reason: fmt.Sprintf("the traces have more than %s together (querier.max_memory_bytes): ask for fewer at once", p.querier.cfg.MaxMemoryBytes)}
}

// enter waits until there is memory for a query, and returns the context that it charges memory
// to. Look-ups by ID and lists of names mostly take little, and begin at once.
func (q *Querier) enter(ctx context.Context, id tenant.ID, kind string) (_ context.Context, leave func(), err error) {
	if kind == "trace" || kind == "names" {
		ctx, leave = q.memory.Request(ctx)
		return ctx, leave, nil
	}
	ctx, leave, err = q.memory.Enter(ctx, id)
	var full *memory.FullError
	if errors.As(err, &full) {
		q.report.overLimit(id, reasons.QueryTotalMemory, totalMemoryKey)
	}
	return ctx, leave, err
}

// totalMemoryKey bounds what all queries hold.
const totalMemoryKey = "querier.max_total_memory_bytes"
