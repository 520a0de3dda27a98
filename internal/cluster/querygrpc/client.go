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

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// Client is a Querier in another process. It is safe for concurrent use. If that process does not respond,
// the error is an *Unavailable, unless the context has ended.
type Client struct {
	call.Methods
	name           string
	conn           grpc.ClientConnInterface
	maxAnswerBytes int
}

// NewClient returns a client for the querier at the other end of conn. It rejects responses larger than
// maxAnswerBytes.
func NewClient(name string, conn grpc.ClientConnInterface, maxAnswerBytes int) *Client {
	c := &Client{name: name, conn: conn, maxAnswerBytes: maxAnswerBytes}
	c.Runner = c
	return c
}

// Run implements call.Runner.
func (c *Client) Run(ctx context.Context, q call.Call) (any, error) {
	if q.Kind == call.Traces {
		return c.traces(ctx, q)
	}
	return c.ask(ctx, q)
}

// ask sends a call to the method of its kind.
func (c *Client) ask(ctx context.Context, q call.Call) (any, error) {
	req, err := encodeRequest(q)
	if err != nil {
		return nil, err
	}
	return c.exchange(ctx, q, methodOf(q), req)
}

// exchange is ask for an encoded request.
func (c *Client) exchange(ctx context.Context, q call.Call, method string, req []byte) (any, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the stream
	stream, suffix, err := sendTask(outgoing(ctx, q.Tenant))
	if err != nil {
		return nil, err
	}
	method += suffix
	out, err := c.receive(stream, q, method, req)
	if broken, ok := errors.AsType[*streamError](err); ok {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if status.Code(broken.err) == codes.Unimplemented { // another querier may have it
			return nil, &Unavailable{c.name, fmt.Errorf("it lacks the method %s: upgrade the queriers", method)}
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

func (c *Client) receive(ctx context.Context, q call.Call, method string, req []byte) (any, error) {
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
		if len(b) == 0 || b[0] > kindHandover {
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
		if kind == kindReport || kind == kindHandover {
			receive := receiveReport
			if kind == kindHandover {
				receive = receiveHandover
			}
			if err := receive(ctx, all); err != nil {
				return nil, &streamError{err}
			}
			continue
		}
		out := q.Kind.NewAnswer()
		if _, counts := out.(*wire.MetricsCount); counts {
			if err := held.Reach(decodedCounts * len(all)); err != nil {
				return nil, err
			}
		}
		if err := wire.Decoding.Unmarshal(all, out); err != nil {
			return nil, &streamError{fmt.Errorf("answer to %s: %w", method, err)}
		}
		if kind == kindLast {
			return out, nil
		}
		if q.Progress != nil {
			q.Progress(out)
		}
		held.Release()
	}
}

// encodedTraces is call.Traces as a client receives it: with the wire form of each trace.
var encodedTraces = &call.Kind[call.Lookup, call.List[[]byte]]{Name: call.Traces.Name, Basis: call.ListBasis[[]byte]}

// traces runs a call of call.Traces. The traces are charged to the memory account of ctx.
func (c *Client) traces(ctx context.Context, q call.Call) (any, error) {
	q.Kind = encodedTraces
	answer, err := c.ask(ctx, q)
	if err != nil {
		return nil, err
	}
	encoded := answer.(*call.List[[]byte])
	out := &call.List[*trace.Trace]{Completeness: encoded.Completeness}
	for _, b := range encoded.List {
		if err := memory.Of(ctx).Charge(int64(cap(b))); err != nil {
			return out, err
		}
	}
	found := make([]*trace.Trace, len(q.Request.(*call.Lookup).IDs))
	for i, b := range encoded.List[:min(len(encoded.List), len(found))] {
		if len(b) > 0 {
			if found[i], err = trace.AssembleFor(ctx, b); err != nil {
				return out, err
			}
		}
	}
	out.List = found
	return out, nil
}
