package querygrpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// Client is a Querier in another process. It is safe for concurrent use. If that process does not respond,
// the error is an *Unavailable, unless the context has ended.
type Client struct {
	name           string
	conn           grpc.ClientConnInterface
	maxAnswerBytes int
}

// NewClient returns a client for the querier at the other end of conn. It rejects responses larger than
// maxAnswerBytes.
func NewClient(name string, conn grpc.ClientConnInterface, maxAnswerBytes int) *Client {
	return &Client{name, conn, maxAnswerBytes}
}

var _ Querier = (*Client)(nil)

// ask calls a method. If interims is not nil, it receives the interim responses before the final one.
func ask[A any](ctx context.Context, c *Client, method string, id tenant.ID, req []byte, interims func(*A)) (*A, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the stream
	call, isShard, err := sendTask(outgoing(ctx, id))
	if err != nil {
		return nil, err
	}
	if isShard {
		method += shardSuffix
	}
	out, err := receive(call, c, method, req, interims)
	var broken *streamError
	if errors.As(err, &broken) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if isShard && status.Code(broken.err) == codes.Unimplemented {
			return nil, plan.ErrNoTasks
		}
		return nil, &Unavailable{c.name, broken.err}
	}
	return out, err
}

// outgoing returns the context for a call, with the request's metadata.
func outgoing(ctx context.Context, id tenant.ID) context.Context {
	ctx = metadata.AppendToOutgoingContext(ctx, tenantKey, string(id))
	if age := blocklist.MaxAge(ctx); age > 0 {
		ctx = metadata.AppendToOutgoingContext(ctx, manifestAgeKey, age.String())
	}
	if r := redact.FromContext(ctx); r != nil {
		return metadata.AppendToOutgoingContext(ctx, readerKey, r.String())
	}
	return ctx
}

// decodedCounts is the memory needed per response byte while counts are decoded. A small count takes one
// byte on the wire and eight once it is decoded.
const decodedCounts = 1 + 8

// streamError is a transport or protocol error.
type streamError struct{ err error }

func (e *streamError) Error() string { return e.err.Error() }

func receive[A any](ctx context.Context, c *Client, method string, req []byte, interims func(*A)) (*A, error) {
	name := service
	if redact.FromContext(ctx) != nil {
		name = limitedService
	}
	s, err := c.conn.NewStream(ctx, &grpc.StreamDesc{StreamName: method, ServerStreams: true}, "/"+name+"/"+method)
	if err != nil {
		return nil, &streamError{err}
	}
	m := message(req)
	if err := s.SendMsg(&m); err != nil && !errors.Is(err, io.EOF) { // on EOF, RecvMsg reports the cause
		return nil, &streamError{err}
	}
	if err := s.CloseSend(); err != nil {
		return nil, &streamError{err}
	}
	var pieces [][]byte // the messages of the current response
	held, size := memory.NewMeter(ctx), 0
	defer held.Release()
	for {
		var b message
		if err := s.RecvMsg(&b); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, &streamError{err}
		}
		if len(b) == 0 || b[0] > kindReport {
			return nil, &streamError{errors.New("its response has an unknown format: are the versions too far apart?")}
		}
		if size+len(b) > c.maxAnswerBytes {
			return nil, fmt.Errorf("answer of querier %s: more than %d bytes (frontend.queriers.max_answer_bytes)", c.name, c.maxAnswerBytes)
		}
		kind := b[0]
		pieces, size = append(pieces, b[1:]), size+len(b)-1
		if err := held.Reach(2 * size); err != nil { // joining and decoding them needs as much again
			return nil, err
		}
		if kind == kindPart {
			continue
		}
		all := bytes.Join(pieces, nil)
		pieces, size = nil, 0
		if kind == kindFailed {
			var f failure
			if err := wire.Decoding.Unmarshal(all, &f); err != nil {
				return nil, &streamError{err}
			}
			return nil, f.error()
		}
		if kind == kindReport {
			if err := receiveReport(ctx, all); err != nil {
				return nil, &streamError{err}
			}
			continue
		}
		out := new(A)
		if _, counts := any(out).(*wire.MetricsCount); counts {
			if err := held.Reach(decodedCounts * len(all)); err != nil {
				return nil, err
			}
		}
		if err := wire.Decoding.Unmarshal(all, out); err != nil {
			return nil, &streamError{fmt.Errorf("answer to %s: %w", method, err)}
		}
		upgrade(ctx, out)
		if kind == kindLast {
			return out, nil
		}
		interims(out)
		held.Release()
	}
}

// Traces implements Querier. The traces are charged to the memory account of ctx.
func (c *Client) Traces(ctx context.Context, id tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error) {
	a, err := call[answer[[]byte]](ctx, c, "Traces", id, lookup{ids, within})
	if err != nil {
		return nil, storage.Completeness{}, err
	}
	for _, b := range a.List {
		if err := memory.Of(ctx).Charge(int64(cap(b))); err != nil {
			return nil, a.Completeness, err
		}
	}
	out := make([]*trace.Trace, len(ids))
	for i, b := range a.List[:min(len(a.List), len(ids))] {
		if len(b) > 0 {
			if out[i], err = trace.AssembleFor(ctx, b); err != nil {
				return nil, a.Completeness, err
			}
		}
	}
	return out, a.Completeness, nil
}

// Search implements Querier.
func (c *Client) Search(ctx context.Context, id tenant.ID, q *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error) {
	return callList[storage.Summary](ctx, c, "Search", id, jaegerSearch{*q, limit})
}

// Services implements Querier.
func (c *Client) Services(ctx context.Context, id tenant.ID) ([]string, storage.Completeness, error) {
	return callList[string](ctx, c, "Services", id, nil)
}

// Operations implements Querier.
func (c *Client) Operations(ctx context.Context, id tenant.ID, service string) ([]storage.Operation, storage.Completeness, error) {
	return callList[storage.Operation](ctx, c, "Operations", id, service)
}

// Rows implements Querier.
func (c *Client) Rows(ctx context.Context, id tenant.ID, within storage.TimeRange) (int64, error) {
	n, err := call[int64](ctx, c, "Rows", id, within)
	if err != nil {
		return 0, err
	}
	return *n, nil
}

// Rollups implements Querier.
func (c *Client) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := call[rollups.Answer](ctx, c, "Rollups", id, r)
	if unimplemented(err) {
		a, err = c.askMinutes(ctx, id, r)
	}
	if unimplemented(err) {
		return nil, &Unavailable{c.name, rollups.ErrOldQuerier}
	}
	return a, err
}

// unimplemented reports whether a querier lacks the method that was called.
func unimplemented(err error) bool {
	gone := new(Unavailable)
	return errors.As(err, &gone) && status.Code(gone.Err) == codes.Unimplemented
}

// SearchTraceQL implements Querier.
func (c *Client) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return callTraceQL(ctx, c, "SearchTraceQL", id, *r, r.Query.String(), r.Progress)
}

// CountMetrics implements Querier.
func (c *Client) CountMetrics(ctx context.Context, id tenant.ID, r *traceql.MetricsRequest, progress func(*wire.MetricsCount)) (*wire.MetricsCount, error) {
	if !r.Query.Extrapolates() {
		return callTraceQL(ctx, c, "CountMetrics", id, *r, r.Query.String(), progress)
	}
	a, err := callTraceQL(ctx, c, "CountWeightedMetrics", id, *r, r.Query.String(), progress)
	if unimplemented(err) {
		return nil, &Unavailable{c.name, errNoWeights}
	}
	return a, err
}

var errNoWeights = errors.New("it runs an earlier release that does not support with(extrapolate=true): upgrade the queriers")

// TagNames implements Querier.
func (c *Client) TagNames(ctx context.Context, id tenant.ID, r *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	return callTraceQL(ctx, c, "TagNames", id, *r, textOf(r.Filter), r.Progress)
}

// TagValues implements Querier.
func (c *Client) TagValues(ctx context.Context, id tenant.ID, r *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	return callTraceQL(ctx, c, "TagValues", id, *r, textOf(r.Filter), r.Progress)
}

// callTraceQL sends a TraceQL request together with its query text.
func callTraceQL[R, A any](ctx context.Context, c *Client, method string, id tenant.ID, r R, text string, progress func(*A)) (*A, error) {
	b, err := wire.Encoding.Marshal(traceqlRequest[R]{r, text, progress != nil})
	if err != nil {
		return nil, err
	}
	return ask(ctx, c, method, id, b, progress)
}

func call[A any](ctx context.Context, c *Client, method string, id tenant.ID, req any) (*A, error) {
	b, err := wire.Encoding.Marshal(req)
	if err != nil {
		return nil, err
	}
	return ask[A](ctx, c, method, id, b, nil)
}

func callList[T any](ctx context.Context, c *Client, method string, id tenant.ID, req any) ([]T, storage.Completeness, error) {
	a, err := call[answer[T]](ctx, c, method, id, req)
	if err != nil {
		return nil, storage.Completeness{}, err
	}
	return a.List, a.Completeness, nil
}
