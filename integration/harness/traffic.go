package harness

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

func (p *Process) MustSend(t *testing.T, r *collectortrace.ExportTraceServiceRequest) {
	t.Helper()
	testwait.NoError(t, "spans are taken", func() error { return p.Send(t.Context(), r) })
}

// Push n of a Traffic has one part of each of the traces n, n-1, and so on. Each trace therefore arrives
// in Parts pushes, which may end up in as many blocks.
const (
	Parts        = 3
	SpansPerPart = 2
	SpansPerPush = Parts * SpansPerPart
)

// Traffic generates small traces and tracks which pushes were acknowledged. It retries a push that got no
// response, as exporters do.
type Traffic struct {
	Began uint64 // nanoseconds since 1970; trace k starts k ms later
	mu    sync.Mutex
	Acked []bool // one entry for each push that was started
	again []int  // pushes to retry
	// weight is the number of random padding bytes in new pushes. Weights records the padding of each
	// padded push, because a retry must be identical.
	weight  int
	Weights map[int]int
	// records tracks the pushes of log records, which are acknowledged apart from their spans.
	records *Traffic
}

// NewTraffic returns traffic that starts a minute ago, so that a search up to now finds everything,
// however fast it was sent.
func NewTraffic() *Traffic {
	return &Traffic{Began: uint64(time.Now().Add(-time.Minute).UnixNano()), Weights: map[int]int{}, records: new(Traffic)}
}

// Weigh pads each push that starts from now on with n bytes.
func (tr *Traffic) Weigh(n int) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.weight = n
}

// ballast returns the incompressible padding of push n.
func (tr *Traffic) ballast(n int) []byte {
	tr.mu.Lock()
	size := tr.Weights[n]
	tr.mu.Unlock()
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8), byte(n >> 16), byte(n >> 24)}).Read(b) // never fails
	return b
}

// ID returns the ID of trace k.
func (*Traffic) ID(k int) (id trace.ID) {
	binary.BigEndian.PutUint64(id[:], uint64(k+1)*0x9E3779B97F4A7C15)
	binary.BigEndian.PutUint64(id[8:], uint64(k+1))
	return id
}

// Start returns the start time of trace k, in nanoseconds since 1970.
func (tr *Traffic) Start(k int) uint64 { return tr.Began + uint64(k)*1e6 }

// PerOperation is the number of consecutive traces that have the same operation.
const PerOperation = 100

// Operation is the name of the spans of trace k.
func Operation(k int) string { return "op " + strconv.Itoa(k/PerOperation) }

// Request returns push n, which is the same on every call.
func (tr *Traffic) Request(n int) *collectortrace.ExportTraceServiceRequest {
	var spans []*tracepb.Span
	for part := range Parts {
		k := n - part
		if k < 0 {
			continue
		}
		id, start := tr.ID(k), tr.Start(k)
		for i := range SpansPerPart {
			number := part*SpansPerPart + i
			s := &tracepb.Span{TraceId: id[:], SpanId: SpanID(number), Name: Operation(k),
				StartTimeUnixNano: start + uint64(number)*1000, EndTimeUnixNano: start + 1e6,
				Attributes: []*commonpb.KeyValue{{Key: "n", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_IntValue{IntValue: int64(n)}}}}}
			if number > 0 {
				s.ParentSpanId = SpanID(0)
			}
			spans = append(spans, s)
		}
	}
	if b := tr.ballast(n); len(b) > 0 {
		spans[0].Attributes = append(spans[0].Attributes, &commonpb.KeyValue{Key: "ballast", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_BytesValue{BytesValue: b}}})
	}
	return &collectortrace.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource:   &resourcepb.Resource{Attributes: []*commonpb.KeyValue{{Key: "service.name", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: "traffic"}}}}},
		ScopeSpans: []*tracepb.ScopeSpans{{Spans: spans}},
	}}}
}

func SpanID(number int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(number+1)) }

// Push sends pushes, with a pause after each, until ctx ends or a push fails.
func (tr *Traffic) Push(ctx context.Context, pause time.Duration, export func(context.Context, *collectortrace.ExportTraceServiceRequest) error) error {
	return tr.push(ctx, pause, func(n int) error { return export(ctx, tr.Request(n)) })
}

// push is Push for a function that sends push n.
func (tr *Traffic) push(ctx context.Context, pause time.Duration, send func(n int) error) error {
	for ctx.Err() == nil {
		tr.mu.Lock()
		n := len(tr.Acked)
		if k := len(tr.again); k > 0 {
			n, tr.again = tr.again[k-1], tr.again[:k-1]
		} else {
			tr.Acked = append(tr.Acked, false)
			if tr.weight > 0 {
				tr.Weights[n] = tr.weight
			}
		}
		tr.mu.Unlock()
		err := send(n)
		tr.mu.Lock()
		if err == nil {
			tr.Acked[n] = true
		} else {
			tr.again = append(tr.again, n)
		}
		tr.mu.Unlock()
		if c := status.Code(err); ctx.Err() != nil || c == codes.DeadlineExceeded || c == codes.Canceled {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
	return nil
}

// Pushes returns how many pushes were started and how many were acknowledged.
func (tr *Traffic) Pushes() (begun, acked int) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for _, ok := range tr.Acked {
		if ok {
			acked++
		}
	}
	return len(tr.Acked), acked
}

// Owed reports for each part of trace k whether it was acknowledged.
func (tr *Traffic) Owed(k int) (out [Parts]bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for part := range out {
		out[part] = k+part < len(tr.Acked) && tr.Acked[k+part]
	}
	return out
}

// Any returns a random trace that was at least partly pushed. ok is false if there is none.
func (tr *Traffic) Any(rng *rand.Rand) (k int, ok bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if len(tr.Acked) == 0 {
		return 0, false
	}
	return rng.IntN(len(tr.Acked)), true
}

// Verdict counts the lost and the duplicated spans and log records in responses.
type Verdict struct{ Lost, Duplicated, LostRecords, DuplicatedRecords int }

func (v Verdict) String() string {
	return fmt.Sprintf("%d spans lost, %d doubled; %d log records lost, %d doubled", v.Lost, v.Duplicated, v.LostRecords, v.DuplicatedRecords)
}

// Judge compares the spans of a response with the parts that were acknowledged before the query.
func Judge(owed [Parts]bool, spans []*tracepb.Span) (v Verdict) {
	seen := map[string]int{}
	for _, s := range spans {
		seen[string(s.SpanId)]++
	}
	for number := range SpansPerPush {
		n := seen[string(SpanID(number))]
		if n == 0 && owed[number/SpansPerPart] {
			v.Lost++
		}
		v.Duplicated += max(n-1, 0)
	}
	return v
}

func (v Verdict) And(o Verdict) Verdict {
	return Verdict{v.Lost + o.Lost, v.Duplicated + o.Duplicated, v.LostRecords + o.LostRecords, v.DuplicatedRecords + o.DuplicatedRecords}
}

// Count returns the number of spans in the acknowledged parts.
func Count(owed [Parts]bool) (n int) {
	for _, ok := range owed {
		if ok {
			n += SpansPerPart
		}
	}
	return n
}

func SpansIn(data *tracepb.TracesData) (out []*tracepb.Span) {
	for _, rs := range data.ResourceSpans {
		for _, ss := range rs.ScopeSpans {
			out = append(out, ss.Spans...)
		}
	}
	return out
}

// Check fetches every trace from a process and returns what is wrong with them.
func (tr *Traffic) Check(t *testing.T, p *Process, when string) (v Verdict) {
	t.Helper()
	begun, acked := tr.Pushes()
	for k := range begun {
		spans := p.SpansOf(t, tr.ID(k))
		v = v.And(Judge(tr.Owed(k), spans)).And(JudgeRecords(tr.OwedRecords(k), spans))
	}
	if v != (Verdict{}) || acked == 0 {
		t.Errorf("%s: %d spans acknowledged, %v", when, acked*SpansPerPush, v)
	}
	return v
}

// IdleTenant returns the name of tenant i in tests of idle tenants.
func IdleTenant(i int) string { return "tenant-" + strconv.Itoa(i) }
