package querier_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// Neither copy alone says that the span has received messages from a queue.
func TestMessagesOfCopiesInTwoBlocks(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(1, 1)))
	for _, attributes := range []spans.Attributes{
		{"messaging.operation.type": "receive"},
		{"messaging.destination.name": "jobs", "messaging.batch.message_count": 3},
	} {
		batch := spans.New()
		batch.Add(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(1), Service: "worker", Name: "poll", Kind: ptrace.SpanKindConsumer,
			Start: minutesBegin, Duration: time.Second, Attributes: attributes})
		if _, err := f.live.sets[0].Append(batch.OTLP(), base); err != nil {
			t.Fatal(err)
		}
		f.inLive[0] = [][]byte{batch.OTLP()}
		f.cutWith(0, nil, 0)
	}
	from := rollups.Of(minutesBegin)
	req := &rollups.Request{Subject: rollups.Edges, From: from, To: from + 1, Step: 1, By: rollups.ByClient | rollups.ByServer}
	got, err := f.querier.Rollups(t.Context(), tenant.Single, req)
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Series) != 1 || got.Series[0].Client.Name != "jobs" || got.Series[0].Total().Calls != 3 {
		t.Errorf("the edges are %+v, want 3 calls from jobs to worker", got.Series)
	}
}
