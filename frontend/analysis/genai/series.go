package genai

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Series returns the value for promeval.Options.Models. It is nil unless source is also a Querier.
func Series(source rollups.Source, l *limits.Source) promeval.Models {
	q, ok := source.(Querier)
	if !ok {
		return nil
	}
	return series{q, l}
}

type series struct {
	querier Querier
	limits  *limits.Source
}

// reader goes by the status, because a released metric keeps its meaning.
func (s series) reader(id tenant.ID) *Reader {
	return &Reader{Querier: s.querier, Tenant: id, ByStatus: true, MaxTraces: s.limits.Of(id).Query.MaxResults}
}

func (s series) Exists(ctx context.Context, id tenant.ID, start, end time.Time) (bool, error) {
	return s.reader(id).Exists(ctx, start, end)
}

// modelMinute identifies the usage of one model by one service in one environment and minute.
type modelMinute struct {
	service, model, provider, environment string
	minute                                rollups.Minute
}

// bytesPerModelMinute estimates the memory of a modelMinute, its usage and its points, without its strings.
const bytesPerModelMinute = 1024

func (s series) Usage(ctx context.Context, id tenant.ID, req *promeval.ModelRequest) (usage []promeval.ModelUsage, sampled bool, err error) {
	sums, prices := map[modelMinute]*Usage{}, NewPrices(s.limits.Prices())
	add := func(span *Span) error {
		key := modelMinute{span.Service, span.Model(), span.Provider, span.Environment, rollups.OfNanos(span.Start)}
		sum := sums[key]
		if sum == nil {
			if err := req.Charge(bytesPerModelMinute + int64(len(key.service)+len(key.model)+len(key.provider)+len(key.environment))); err != nil {
				return err
			}
			sum = &Usage{}
			sums[key] = sum
		}
		sampled = sampled || span.Weight > 1
		one, weight := span.Usage(prices), 1.0
		if req.Weighted {
			weight = span.Weight
		}
		sum.Add(&one, weight)
		return nil
	}
	r := s.reader(id)
	r.MaxSpans, r.spans, r.OnRead = req.MaxSpans, *req.SpansRead, req.OnRead
	r.Environments = req.ByEnvironment
	for _, within := range req.Ranges {
		read, err := r.Scan(ctx, within, false, add)
		switch {
		case err != nil:
			return nil, false, err
		case read.Truncated != "":
			return nil, false, refusal("the query cannot read all spans of language models: %s", read.Truncated)
		case read.Stopped:
			return nil, false, refusal("the query reads more than %d spans of language models (frontend.promql.max_llm_spans): use a shorter time range, and rate or increase instead of the counter itself", req.MaxSpans)
		}
	}
	*req.SpansRead = r.spans
	return byMinute(sums), sampled, nil
}

// refusal returns the error for a scan that a limit has ended, because a series cannot show a partial count.
func refusal(format string, args ...any) error {
	return &promeval.Error{Status: http.StatusUnprocessableEntity, Err: fmt.Errorf(format, args...)}
}

// byMinute sorts fully, so that sums of costs are the same each time.
func byMinute(sums map[modelMinute]*Usage) (all []promeval.ModelUsage) {
	for k, u := range sums {
		t := u.Tokens
		all = append(all, promeval.ModelUsage{
			Service: k.service, Model: k.model, Provider: k.provider, Environment: k.environment, Minute: k.minute,
			Calls: u.Calls, Errors: u.Errors,
			Input: t.UncachedInput(), CacheRead: t.CacheRead, CacheWrite: t.CacheWrite, Output: t.Output - t.Reasoning, Reasoning: t.Reasoning,
			Cost: u.Cost, SomeUnpriced: u.UnpricedTokens > 0, AllUnpriced: u.UnpricedTokens == t.Total(),
			SomeUncounted: u.mayLackTokens(),
		})
	}
	slices.SortFunc(all, func(a, b promeval.ModelUsage) int {
		return cmp.Or(cmp.Compare(a.Minute, b.Minute), strings.Compare(a.Service, b.Service), strings.Compare(a.Model, b.Model), strings.Compare(a.Provider, b.Provider),
			strings.Compare(a.Environment, b.Environment))
	})
	return all
}
