package archived

import (
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Match returns the archived traces that a TraceQL search selects in a time range, in Unix nanoseconds. A
// deletion by query needs them, because searches do not read the archive. Each trace is evaluated whole,
// with the spans that are only in blocks or live.
func (s *Service) Match(ctx context.Context, t tenant.ID, query string, start, end uint64) ([]trace.ID, error) {
	if s.o.Store == nil {
		return nil, nil
	}
	entries, err := s.o.Store.List(ctx, t)
	if err != nil || len(entries) == 0 {
		return nil, err
	}
	parsed, err := traceql.Parse(query)
	if err != nil {
		return nil, err
	} else if parsed.Pipeline == nil {
		return nil, errors.New("a metrics query selects no traces")
	}
	program, err := engine.New(parsed.Pipeline, storage.TimeRange{Start: start, End: end})
	if err != nil {
		return nil, err
	}
	ctx = derived.NewContext(ctx, s.o.Limits.Derived(t))
	var out []trace.ID
	for i := range entries {
		id, err := trace.ParseID(entries[i].TraceID)
		matches := false
		if err == nil {
			matches, err = s.matches(ctx, t, id, program)
		}
		if err != nil {
			return nil, fmt.Errorf("archived trace %s: %w: if this persists, release the trace", entries[i].TraceID, err)
		} else if matches {
			out = append(out, id)
		}
	}
	return out, nil
}

func (s *Service) matches(ctx context.Context, t tenant.ID, id trace.ID, program *engine.Program) (bool, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	found, _, err := s.blocks.Trace(ctx, t, id, storage.TimeRange{}) // the caller's own search reports unreadable blocks
	if err == nil {
		found, err = s.o.Store.WithCopy(ctx, t, id, found)
	}
	if err != nil || found == nil {
		return false, err
	}
	source, err := columns.Assemble(found.Wire())
	if err != nil {
		return false, err
	}
	defer source.Release()
	batches, err := source.Batches(ctx)
	if err != nil {
		return false, err
	}
	for _, b := range batches {
		if matched, err := program.Match(ctx, b, nil); err != nil || len(matched) > 0 {
			return err == nil, err
		}
	}
	return false, nil
}
