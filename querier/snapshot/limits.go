package snapshot

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// ReadLimitError ends a query that would read more bytes than it may.
type ReadLimitError struct{ *traceql.RequestError }

func (e *ReadLimitError) Unwrap() error { return e.RequestError }

// BytesRead is how much the query has read of blocks so far. A wrong guess of what it will need does not count.
func (s *Snapshot) BytesRead() int64 { return s.usage.Bytes.Load() - s.usage.Unused.Load() }

func (s *Snapshot) readLimit() (most setting.Bytes, key string) {
	if own := s.Limits.Of(s.Tenant).Query.MaxReadBytes; own > 0 {
		return own, "limits.query.max_read_bytes"
	}
	return s.MaxReadBytes, "querier.max_read_bytes"
}

// MayRead returns how many more bytes the query may read, and the key of that limit.
func (s *Snapshot) MayRead() (bytes int64, key string) {
	most, key := s.readLimit()
	return int64(most) - s.BytesRead(), key
}

// isFarFromReadLimit reports whether the query can afford to read what it may not use.
func (s *Snapshot) isFarFromReadLimit() bool {
	left, _ := s.MayRead()
	return left > 4*prefetchBytes
}

// CheckReadLimit returns an error if reading more bytes would exceed the query's limit. The first
// exempt bytes do not count: a search has one allowance to find traces and another to read their
// spans, so that it can always return what it found. It is safe for concurrent use.
func (s *Snapshot) CheckReadLimit(exempt, more int64) error {
	most, _ := s.readLimit()
	read := s.BytesRead() - exempt
	if read+more <= int64(most) {
		return nil
	}
	return s.overReadLimit(read)
}

// reportOnce counts and logs a limit on the cost of the query, which all of its running jobs meet.
func (s *Snapshot) reportOnce(reason, key string) {
	if !s.overLimit.Swap(true) {
		s.Report.OverLimit(s.Tenant, reason, key)
	}
}

func (s *Snapshot) overReadLimit(read int64) error {
	most, key := s.readLimit()
	s.reportOnce(reasons.QueryReadBytes, key)
	soFar := fmt.Sprintf(", %s of them so far", setting.Bytes(read>>10<<10))
	if s.reader != nil {
		soFar = ""
	}
	var fits time.Duration
	if s.forecast != nil {
		fits = s.forecast.fits()
	}
	reason := fmt.Sprintf("would read more than %s (%s)%s; use a shorter time range, or filter by attributes that fewer spans have", most, key, soFar)
	return &ReadLimitError{s.refusal("q", reason, fits)}
}

// ReportMemoryLimit counts and logs that the query exceeded querier.max_memory_bytes.
func (s *Snapshot) ReportMemoryLimit() {
	s.Report.OverLimit(s.Tenant, reasons.QueryMemory, "querier.max_memory_bytes")
}

// OverMemoryLimit is ReportMemoryLimit, and returns the error for the client. format has one %s
// for the limit and its key.
func (s *Snapshot) OverMemoryLimit(field, format string) error {
	s.ReportMemoryLimit()
	return s.refusal(field, fmt.Sprintf(format, fmt.Sprintf("%s (querier.max_memory_bytes)", s.MaxMemoryBytes)), 0)
}

// MaxTraceSpans is how many spans a split trace may have. Joining takes about 128 bytes for each.
func (s *Snapshot) MaxTraceSpans() int { return int(s.MaxMemoryBytes) / 128 }

// admit waits until there is memory for a query, and returns the context that it charges memory
// to. Lookups by ID and lists of names usually need little, and begin at once.
func (e *Env) admit(ctx context.Context, req Request) (_ context.Context, leave func(), err error) {
	if req.Kind == "trace" || req.Kind == "names" {
		ctx, leave = e.Memory.Request(ctx)
		return ctx, leave, nil
	}
	ctx, leave, err = e.Memory.Enter(ctx, string(req.Tenant))
	if errors.As(err, new(*memory.FullError)) {
		e.Report.OverLimit(req.Tenant, reasons.QueryTotalMemory, totalMemoryKey)
	}
	return ctx, leave, err
}

const totalMemoryKey = "querier.max_total_memory_bytes"
