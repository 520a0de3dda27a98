package querier

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/callsample"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

// CountErrors implements errorcount.Source.
func (q *Querier) CountErrors(ctx context.Context, id tenant.ID, req *errorcount.Request) (*errorcount.Answer, error) {
	if err := req.Check(); err != nil {
		return nil, err
	}
	reader, err := errorcount.NewReader(req)
	if err != nil {
		return nil, err
	}
	return runKind(ctx, q, call.CountErrors, snapshot.Request{Tenant: id, Kind: "errors"}, func(ctx context.Context, s *view.Set) (*errorcount.Answer, error) {
		s.DependsOn(derived.Parts{Operations: true})
		s.DependsOnWeights(req.Start)
		s.DependsOn(reader.Derived)
		return exec.Errors(ctx, s, req, reader)
	})
}

// StampTraces implements errorcount.Stamper.
func (q *Querier) StampTraces(ctx context.Context, id tenant.ID, req *errorcount.StampRequest) (*errorcount.StampAnswer, error) {
	if req.End <= req.Start || req.Limit <= 0 {
		return nil, &traceql.RequestError{Field: "end", Reason: "must be after start, and the limit above 0"}
	}
	filter, parts, err := errorcount.Compile(req.Where)
	if err != nil {
		return nil, err
	}
	return runKind(ctx, q, call.StampTraces, snapshot.Request{Tenant: id, Kind: "errors"}, func(ctx context.Context, s *view.Set) (*errorcount.StampAnswer, error) {
		s.DependsOn(parts)
		return exec.Stamps(ctx, s, req, filter)
	})
}

// SampleCalls implements callsample.Source.
func (q *Querier) SampleCalls(ctx context.Context, id tenant.ID, req *callsample.Request) (*callsample.Answer, error) {
	return runKind(ctx, q, call.SampleCalls, snapshot.Request{Tenant: id, Kind: "statements"}, func(ctx context.Context, s *view.Set) (*callsample.Answer, error) {
		return exec.Calls(ctx, s, *req)
	})
}
