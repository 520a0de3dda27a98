package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const extrapolate = " with (extrapolate=true)"

// withSampling gives most of the spans that a fleet will push a sampling threshold.
func withSampling(f *fleet) {
	states := []string{"ot=th:c", "ot=th:c", "", "a=b,ot=th:e666", "ot=th:4;rv:0123456789abcd", "ot=th:x", "ot=th:fff"}
	for n, b := range f.spans {
		td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(b)
		if err != nil {
			f.t.Fatal(err)
		}
		td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).TraceState().FromRaw(states[n%len(states)])
		if f.spans[n], err = (&ptrace.ProtoMarshaler{}).MarshalTraces(td); err != nil {
			f.t.Fatal(err)
		}
	}
}

// withoutWeights is a source in an ingester of an earlier release, which rejects the field of weights.
type withoutWeights struct{ storage.Scanner }

func (s withoutWeights) Batches(ctx context.Context) ([]storage.Batch, error) {
	all, err := s.Scanner.Batches(ctx)
	var out []storage.Batch
	for _, b := range all {
		out = append(out, batchWithoutWeights{b})
	}
	return out, err
}

type batchWithoutWeights struct{ storage.Batch }

func (b batchWithoutWeights) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	if f.Of > storage.OfLinkSpan {
		return nil, status.Error(codes.InvalidArgument, fmt.Sprintf("field %d, which this version does not know: update it", f.Of))
	}
	return b.Batch.Column(ctx, f)
}

// recentWithoutWeights is an ingester whose sources are withoutWeights.
type recentWithoutWeights struct{ sets }

func (r recentWithoutWeights) Recent(ctx context.Context, id tenant.ID, version uint64) (storage.Recent, uint64) {
	out, newer := r.sets.Recent(ctx, id, version)
	for i, s := range out.Sources {
		out.Sources[i] = withoutWeights{s.(storage.Scanner)}
	}
	return out, newer
}

// TestWeightsBetweenReleases checks that sampled spans never count as one because the querier or the
// ingester is of an earlier release.
func TestWeightsBetweenReleases(t *testing.T) {
	sampled := func(id byte) sets {
		return sets{setOf(t, enginetest.WireOf(t, []enginetest.Span{{ID: id, TraceState: "ot=th:c"}, {ID: id + 1, TraceState: "ot=th:c"}}))}
	}
	live, blocks := sampled(1), newMemoryBlocks(nil)
	blocks.write(t, rand.New(rand.NewPCG(1, 1)), sampled(3)[0])
	req := &traceql.MetricsRequest{Query: parse(t, `{ } | count_over_time()`+extrapolate), Start: enginetest.Epoch - 1e9, End: enginetest.Epoch + 1e9, Instant: true}
	// renamed evaluates requests under other names.
	renamed := func(names map[string]string) func(context.Context, []storage.Batch, []byte) ([]byte, error) {
		return func(ctx context.Context, batches []storage.Batch, ask []byte) ([]byte, error) {
			var r wire.Request
			if err := wire.Decoding.Unmarshal(ask, &r); err != nil {
				return nil, err
			}
			if r.What == wire.Metrics || r.What == wire.Count {
				t.Errorf("an earlier release would answer the request %q without weights", r.What)
			}
			r.What = names[r.What]
			ask, err := wire.Encoding.Marshal(&r)
			if err != nil {
				return nil, err
			}
			return pushdown.Evaluate(ctx, batches, ask)
		}
	}

	a, err := newQuerier(overGRPC(t, recentWithoutWeights{live}, renamed(nil)), blocks).QueryMetrics(t.Context(), tenant.Single, req)
	if err != nil || !a.Complete() || a.Series[0].Points[0].Value != 16 {
		t.Errorf("an older ingester: %+v, %v", a, err)
	}
	counts, err := newQuerier(overGRPC(t, recentWithoutWeights{live}, renamed(nil)), blocks).Rollups(t.Context(), tenant.Single, &rollups.Request{To: 1 << 25, Step: 1 << 25, Weighted: true})
	if err != nil || !counts.Completeness.Complete() || counts.Series[0].Total().Calls != 16 {
		t.Errorf("rollups from an older ingester: %+v, %v", counts, err)
	}

	unweighted := renamed(map[string]string{wire.WeightedMetrics: wire.Metrics, wire.WeightedCount: wire.Count})
	_, err = newQuerier(overGRPC(t, live, unweighted), blocks).QueryMetrics(t.Context(), tenant.Single, req)
	if !errors.As(err, new(*traceql.RequestError)) || !strings.Contains(err.Error(), "upgrade the queriers") {
		t.Errorf("an older querier: %v", err)
	}
}
