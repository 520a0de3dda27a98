package trace

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
)

// Assemble makes one whole trace of fragments, each the OTLP TracesData wire
// bytes of spans of the same trace. The copies of a span are one span (see
// SpanKey), and resources and scopes with equal content are one. The result is a
// function of the set of spans: the order of the fragments, how the spans are
// spread over them and how often each comes change nothing. Of several byte
// forms of equal content the smallest stands.
//
// Assemble returns nil if there is no span. It fails if the bytes are not OTLP
// down to the fields of the spans, if an ID has a wrong length or if the spans
// belong to several traces. The Trace keeps references into the fragments:
// they must not change afterwards.
func Assemble(fragments ...[]byte) (*Trace, error) {
	return AssembleFor(context.Background(), fragments...)
}

// AssembleFor is Assemble with cancellation, because a million spans take a second or more. It returns the
// error of ctx soon after ctx ends. The trace's memory, excluding the fragments, is charged to the memory
// account of ctx.
func AssembleFor(ctx context.Context, fragments ...[]byte) (*Trace, error) {
	a := assembly{ctx: ctx}
	if err := a.addAll(fragments); err != nil {
		return nil, fmt.Errorf("assemble trace: %w", err)
	}
	if len(a.spans) == 0 {
		return nil, nil
	}
	for i := range a.spans {
		if a.spans[i].trace != a.spans[0].trace {
			return nil, fmt.Errorf("assemble trace %s: span %s belongs to trace %s", a.spans[0].trace, a.spans[i].ID, a.spans[i].trace)
		}
	}
	t, err := a.assemble(pointers(a.spans))
	if err != nil {
		return nil, err
	}
	t.bytes = a.charged
	for _, b := range fragments {
		t.bytes += int64(cap(b))
	}
	return t, nil
}

// AssembleAll is Assemble for fragments that hold any number of traces; the
// traces are ordered by ID.
func AssembleAll(fragments ...[]byte) ([]*Trace, error) {
	a := assembly{ctx: context.Background()}
	if err := a.addAll(fragments); err != nil {
		return nil, fmt.Errorf("assemble traces: %w", err)
	}
	pending := pointers(a.spans)
	slices.SortFunc(pending, func(x, y *pendingSpan) int { return bytes.Compare(x.trace[:], y.trace[:]) })
	var traces []*Trace
	for from := 0; from < len(pending); {
		to := from + 1
		for to < len(pending) && pending[to].trace == pending[from].trace {
			to++
		}
		t, err := a.assemble(pending[from:to])
		if err != nil {
			return nil, err
		}
		traces, from = append(traces, t), to
	}
	return traces, nil
}

// pendingSpan is a span that is being assembled into a Trace.
type pendingSpan struct {
	Span
	trace ID
	// resource and scope index the distinct envelopes of the assembly.
	resource, scope int32
	group           *scopeGroup
}

// pointers returns pointers to the spans, which are large and are sorted more than once.
func pointers(pending []pendingSpan) []*pendingSpan {
	out := make([]*pendingSpan, len(pending))
	for i := range pending {
		out[i] = &pending[i]
	}
	return out
}

// envelope is a distinct byte form of a resource or scope.
type envelope struct {
	raw []byte
	// hash is equal for envelopes with equal content.
	hash  [32]byte
	shown []byte // for a resource, the result of shownResource
}

// assembly collects spans and the envelopes around them.
type assembly struct {
	ctx               context.Context
	spans             []pendingSpan
	resources, scopes envelopes
	charged           int64
}

const (
	// spanBytes is the memory of a span in addition to its wire form: the Span, plus the pendingSpan or
	// the cost of writing it.
	spanBytes = 256
	// usualEnvelopes is how many distinct resources, and how many scopes, are not charged because their
	// memory is negligible.
	usualEnvelopes = 64
	// An envelope takes envelopeBytes, and envelopeFactor times its wire form: here, or decoded.
	envelopeBytes, envelopeFactor = 512, 3
)

func (a *assembly) charge(n int) error {
	a.charged += int64(n)
	return memory.Of(a.ctx).Charge(int64(n))
}

type envelopes struct {
	m     *message
	all   []envelope
	byRaw map[string]int32
}

func (a *assembly) intern(e *envelopes, raw []byte) (int32, error) {
	if i, ok := e.byRaw[string(raw)]; ok {
		return i, nil
	}
	if len(e.all) >= usualEnvelopes {
		if err := a.charge(envelopeBytes + envelopeFactor*len(raw)); err != nil {
			return 0, err
		}
	}
	h, err := contentHash(raw, e.m)
	if err != nil {
		return 0, err
	}
	if e.byRaw == nil {
		e.byRaw = map[string]int32{}
	}
	i := int32(len(e.all))
	e.all = append(e.all, envelope{raw: raw, hash: h})
	if e.m == resourceSpansMessage {
		e.all[i].shown = shownResource(nil, raw)
	}
	e.byRaw[string(raw)] = i
	return i, nil
}

func (a *assembly) addAll(fragments [][]byte) error {
	a.resources.m, a.scopes.m = resourceSpansMessage, scopeSpansMessage
	spans := 0
	for _, b := range fragments {
		spans += countNested(b, 1, 2, 2)
	}
	if err := a.charge(spans * spanBytes); err != nil {
		return err
	}
	a.spans = make([]pendingSpan, 0, spans)
	for i, b := range fragments {
		if err := a.add(b); err != nil {
			return fmt.Errorf("fragment %d of %d bytes: %w", i, len(b), err)
		}
	}
	return nil
}

// countNested counts the messages at a path of field numbers, up to the first malformed field.
func countNested(b []byte, path ...int) (n int) {
	if len(path) == 0 {
		return 1
	}
	_ = eachField(b, func(f Field) error { // errors are reported when the message is decoded
		if int(f.Num) == path[0] && f.Wire == 2 {
			n += countNested(f.Data, path[1:]...)
		}
		return nil
	})
	return n
}

func (a *assembly) add(tracesData []byte) error {
	return eachField(tracesData, func(f Field) error {
		if f.Num != 1 || f.Wire != 2 {
			return nil
		}
		resource := int32(-1)
		return eachField(f.Data, func(g Field) (err error) {
			if g.Num != 2 || g.Wire != 2 {
				return nil
			}
			if resource < 0 {
				if resource, err = a.intern(&a.resources, withEnvelope(withoutChildren(f.Data))); err != nil {
					return err
				}
			}
			scope := int32(-1)
			return eachField(g.Data, func(h Field) (err error) {
				if h.Num != 2 || h.Wire != 2 {
					return nil
				}
				if scope < 0 {
					if scope, err = a.intern(&a.scopes, withEnvelope(withoutChildren(g.Data))); err != nil {
						return err
					}
				}
				p := pendingSpan{resource: resource, scope: scope}
				if err := p.read(h.Data); err != nil {
					return err
				}
				a.spans = append(a.spans, p)
				return a.checkCanceled(len(a.spans))
			})
		})
	})
}

// checkCanceled returns the context's error when n is a multiple of 16,384, and nil otherwise.
func (a *assembly) checkCanceled(n int) error {
	if n&(1<<14-1) != 0 {
		return nil
	}
	return a.ctx.Err()
}

var errNotProtobuf = errors.New("not protobuf")

// eachField calls yield for every field of b.
func eachField(b []byte, yield func(f Field) error) error {
	for i := 0; i < len(b); {
		f, n := NextField(b, i)
		if n < 0 {
			return fmt.Errorf("%w at byte %d of a message of %d", errNotProtobuf, i, len(b))
		}
		if err := yield(f); err != nil {
			return err
		}
		i = n
	}
	return nil
}

// withoutChildren returns the well-formed message b without field 2. The result aliases b if the other
// fields are contiguous.
func withoutChildren(b []byte) []byte {
	var out []byte
	start, end := 0, 0
	for i := 0; i < len(b); {
		f, n := NextField(b, i)
		if n < 0 {
			n = len(b) // take it all, so that damage is found later
		}
		if f.Num != 2 {
			if i != end {
				out = append(out, b[start:end]...)
				start = i
			}
			end = n
		}
		i = n
	}
	if out == nil {
		return b[start:end:end]
	}
	return append(out, b[start:end]...)
}

// withEnvelope returns b, a ResourceSpans or ScopeSpans without children, with its
// resource or scope: an empty one if it has none. It does not write to b.
func withEnvelope(b []byte) []byte {
	for i := 0; i < len(b); {
		f, n := NextField(b, i)
		if n < 0 || f.Num == 1 && f.Wire == 2 {
			return b // damage is found later
		}
		i = n
	}
	return appendMessageField(b[:len(b):len(b)], 1, nil)
}

// read extracts the fields that assembly needs from an encoded span.
func (p *pendingSpan) read(b []byte) error {
	p.Raw = b
	var traceID, spanID, parent []byte
	hasStatus, hasLinks := false, false
	for i := 0; i < len(b); {
		f, n := NextField(b, i)
		if n < 0 {
			return fmt.Errorf("span: %w at byte %d of %d", errNotProtobuf, i, len(b))
		}
		switch {
		case f.Num == 1 && f.Wire == 2:
			traceID = f.Data
		case f.Num == 2 && f.Wire == 2:
			spanID = f.Data
		case f.Num == 4 && f.Wire == 2:
			parent = f.Data
		case f.Num == 5 && f.Wire == 2:
			p.name = f.Data
		case f.Num == 6 && f.Wire == 0:
			p.Kind = int32(f.Val)
		case f.Num == 7 && f.Wire == 1:
			p.Start = f.Val
		case f.Num == 8 && f.Wire == 1:
			p.End = f.Val
		case f.Num == 13:
			hasLinks = true
		case f.Num == 15 && f.Wire == 2:
			hasStatus = true
			for j := 0; j < len(f.Data); {
				g, m := NextField(f.Data, j)
				if m < 0 {
					break
				}
				if g.Num == 3 && g.Wire == 0 {
					p.Status = int32(g.Val)
				}
				j = m
			}
		}
		i = n
	}
	id, ok := IDFromBytes(traceID)
	switch {
	case !ok:
		return fmt.Errorf("span %x: trace ID %x: want 16 or 8 bytes, not all zero", spanID, traceID)
	case len(spanID) != 8:
		return fmt.Errorf("span of trace %s: span ID %x: want 8 bytes", id, spanID)
	case len(parent) != 8 && len(parent) != 0:
		return fmt.Errorf("span %x of trace %s: parent span ID %x: want 8 bytes or none", spanID, id, parent)
	}
	p.trace, p.ID = id, SpanID(spanID)
	copy(p.Parent[:], parent)
	if hasLinks && p.Parent.IsZero() {
		p.Parent = LinkedParent(id, b)
		p.isParentLinked = !p.Parent.IsZero()
	}
	if len(traceID) != 16 {
		p.Raw = withTraceID(b, id)
	}
	if !hasStatus {
		p.Raw = appendMessageField(p.Raw[:len(p.Raw):len(p.Raw)], 15, nil)
	}
	return nil
}

// withTraceID returns a copy of the well-formed span b with another trace ID.
func withTraceID(b []byte, id ID) []byte {
	out := appendMessageField(make([]byte, 0, len(b)+10), 1, id[:])
	for i := 0; i < len(b); {
		f, n := NextField(b, i)
		if f.Num != 1 || f.Wire != 2 {
			out = append(out, b[i:n]...)
		}
		i = n
	}
	return out
}

func compareIdentity(a, b *Span) int {
	switch {
	case a.identity == nil || b.identity == nil:
		return cmp.Compare(btoi(a.identity != nil), btoi(b.identity != nil))
	default:
		return bytes.Compare(a.identity[:], b.identity[:])
	}
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
