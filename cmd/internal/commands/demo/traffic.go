package demo

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/drive"
	"github.com/clewtrace/clew/internal/wait"
)

const (
	// slice is the time that a block of the history covers. With shorter ones, the compactor would start at once.
	slice = 15 * time.Minute
	// sendEvery is the interval of the flowing traffic. Each request costs an fsync, so there are few.
	sendEvery = 2 * time.Second
	// requestBytes is the size at which a request is full.
	requestBytes = 1 << 20
)

// sendHistory sends the traffic until the story's now. It has Clew write a block for each slice of time, as if the
// spans had arrived then, so that a query reads only the blocks of its range.
func (s story) sendHistory(ctx context.Context, at config.Directions) error {
	for before := history; before > 0; before -= slice {
		err := s.send(ctx, at, func(c *loadgen.Config) {
			c.Origin, c.Sequel = s.now.Add(-before), uint64(before)
			c.Spans = int64(c.SpansPerSecond * slice.Seconds())
		})
		if err != nil {
			return err
		}
		_, err = call(ctx, http.MethodPost, at.Ops+"/flush", "")
		if err != nil {
			return err
		}
	}
	return nil
}

// flow sends the traffic from the story's now on, until ctx ends.
func (s story) flow(ctx context.Context, at config.Directions) error {
	return s.send(ctx, at, func(c *loadgen.Config) { c.Origin, c.BatchTimeout = s.now, sendEvery })
}

// send sends the traffic of all environments, after adjust has chosen its period.
func (s story) send(ctx context.Context, at config.Directions, adjust func(*loadgen.Config)) error {
	group, ctx := errgroup.WithContext(ctx)
	for i, c := range s.environments() {
		adjust(&c)
		group.Go(func() error { return sendEnvironment(ctx, c, at.OTLPGRPC) })
		if i == 0 {
			group.Go(func() error { return sendFrom(ctx, newRoutine(c), c.Environment, at.OTLPGRPC) })
		}
	}
	return group.Wait()
}

func sendEnvironment(ctx context.Context, c loadgen.Config, endpoint string) error {
	gen, err := loadgen.New(c)
	if err != nil {
		return err
	}
	return sendFrom(ctx, gen, c.Environment, endpoint)
}

// A generator returns requests in the order of their clocks. It may reuse the buffer.
type generator interface {
	Next(buffer []byte) (_ loadgen.Request, more bool)
}

func sendFrom(ctx context.Context, gen generator, environment, endpoint string) (err error) {
	target := drive.Target{Endpoint: endpoint, Protocol: drive.GRPC, Compression: "none", Timeout: time.Minute, RetryFor: time.Minute}
	senders, err := drive.Open(ctx, &target, drive.NewMeter(), 1, true)
	if err != nil {
		return err
	}
	sender, err := drive.WithLogs(retouching{senders[0], environment}, target, drive.NewMeter())
	if err != nil {
		return errors.Join(err, senders[0].Close())
	}
	defer func() { err = errors.Join(err, sender.Close()) }()
	return pace(ctx, gen, sender)
}

// pace sends no request before its time, and joins those that are due. It goes by the wall clock, so it catches
// up when the machine has slept, though by no more than twice the length of the history.
func pace(ctx context.Context, gen generator, sender drive.Sender) error {
	var joined, next loadgen.Request
	for more := true; more && ctx.Err() == nil; {
		next, more = gen.Next(next.Body)
		due := time.Unix(0, next.Clock)
		if joined.Spans > 0 && (!more || len(joined.Body) >= requestBytes || time.Until(due) > 0) {
			err := sender.Send(ctx, joined)
			if err != nil {
				return fmt.Errorf("send the shop's spans: %w", err)
			}
			joined = loadgen.Request{Body: joined.Body[:0]}
		}
		for time.Until(due) > 0 && ctx.Err() == nil {
			wait.Sleep(ctx, sendEvery)
		}
		if time.Since(due) < 2*history {
			joined.Body = append(joined.Body, next.Body...) // protobuf messages merge like this
			joined.Spans += next.Spans
		}
	}
	return ctx.Err()
}

// retouching removes loggedException from spans and adds the sidecar, after the log records have been made.
type retouching struct {
	drive.Sender
	environment string
}

func (s retouching) Send(ctx context.Context, r loadgen.Request) error {
	traces, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(r.Body)
	if err != nil {
		return err
	}
	var meshed []ptrace.Span
	for _, resource := range traces.ResourceSpans().All() {
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				removeLoggedException(span)
				if isRequestOfReviews(span) {
					meshed = append(meshed, span)
				}
			}
		}
	}
	addSidecars(traces, meshed, s.environment)
	r.Spans += len(meshed)
	r.Body, err = new(ptrace.ProtoMarshaler).MarshalTraces(traces)
	if err != nil {
		return err
	}
	return s.Sender.Send(ctx, r)
}

func removeLoggedException(span ptrace.Span) {
	span.Events().RemoveIf(func(event ptrace.SpanEvent) bool {
		kind, ok := event.Attributes().Get("exception.type")
		if !ok || kind.Str() != loggedException {
			return false
		}
		span.Status().SetMessage("")
		return true
	})
}
