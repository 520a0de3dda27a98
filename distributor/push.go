package distributor

import (
	"context"
	"errors"
	"time"

	"github.com/klauspost/compress/s2"
	"go.opentelemetry.io/otel/attribute"
	otelcodes "go.opentelemetry.io/otel/codes"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/distributor/otlpwire"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/storage/exemplar"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/tenant"
)

// Push takes an ExportTraceServiceRequest as wire bytes, which it only reads
// and does not keep. A nil error means that all spans are durable and can be
// found, but for those that Outcome counts as dropped. Errors:
// otlpwire.ErrMalformed (never retry), *portion.Refusal (retry later), others
// (retry). After an error the client may push the same again: equal spans count
// once.
func (d *Distributor) Push(ctx context.Context, id tenant.ID, req []byte) (Outcome, error) {
	mem, err := d.reserveMemory(ctx, id, int64(len(req)))
	if err != nil {
		return Outcome{}, err
	}
	defer mem.release()
	return d.push(ctx, id, otlpjson.Request{OTLP: req}, mem)
}

// scratch is memory that pushes use one after the other. What is made of a request lies there.
type scratch struct {
	editor   otlpwire.Editor
	splitter otlpwire.Splitter
}

// push is the way of every request, whichever receiver has read it. mem is what was reserved
// for it, before its size was known.
func (d *Distributor) push(ctx context.Context, id tenant.ID, in otlpjson.Request, mem *reservation) (Outcome, error) {
	start, size := time.Now(), len(in.OTLP)
	d.observeSize(size)
	if err := mem.resize(ctx, id, int64(size), int64(size)); err != nil {
		return Outcome{}, err
	}
	of := d.opts.Limits.Of(id)
	if err := d.throttle(id, of, size); err != nil {
		return Outcome{}, err
	}
	s := d.scratch.Get().(*scratch)
	in = d.applyLimits(s, id, of, in)

	// Detach from the client: a started push runs to its end.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), d.cfg.PushTimeout)
	defer cancel()
	ctx, span := d.opts.Trace(ctx)
	defer span.End()
	successes := d.pushes.successes.Load()
	out, err := d.sendToIngesters(ctx, s, id, in.OTLP)
	if err != nil {
		d.pushes.failed(successes, err)
	} else if out.Spans > 0 {
		d.pushes.successes.Add(1)
	}
	exemplar.Observe(ctx, d.m.seconds, time.Since(start).Seconds())
	if span.IsRecording() {
		span.SetAttributes(attribute.String("tenant", string(id)), attribute.Int("spans", out.Spans), attribute.Int("bytes", len(in.OTLP)))
		if err != nil {
			span.RecordError(err)
			span.SetStatus(otelcodes.Error, err.Error())
		}
	}

	var r *portion.Refusal
	if errors.As(err, &r) {
		d.tenant(id).rate.refund(float64(size))
		d.countThrottled(id, r)
	} else if err == nil {
		out.Dropped = addCounts(out.Dropped, in.Dropped)
		d.countAccepted(id, of, in.OTLP, &out)
		d.opts.Forward.Forward(id, in.OTLP, out.Spans)
	}
	d.scratch.Put(s) // not after a panic: somebody may still read it
	return out, err
}

// applyLimits leaves out spans and attributes that the limits of a tenant do not allow. What
// it returns may lie in s.
func (d *Distributor) applyLimits(s *scratch, id tenant.ID, of *limits.Limits, in otlpjson.Request) otlpjson.Request {
	rules := of.Rules()
	if rules == nil {
		return in
	}
	out, edits := s.editor.Edit(in.OTLP, rules, time.Now())
	for action, n := range map[string]int{"dropped": edits.DroppedAttributes, "hashed": edits.HashedAttributes, "cut": edits.CutAttributes} {
		if n > 0 {
			d.m.attributes.WithLabelValues(string(id), action).Add(float64(n))
		}
	}
	return otlpjson.Request{OTLP: out, Dropped: addCounts(in.Dropped, edits.DroppedSpans), Warning: in.Warning}
}

// sendToIngesters gives each span to the ingesters that own its trace, and returns when a
// quorum of them has it. Spans with unsound IDs are dropped.
func (d *Distributor) sendToIngesters(ctx context.Context, s *scratch, id tenant.ID, req []byte) (Outcome, error) {
	plan, err := d.ingesters.Plan(id)
	if err != nil {
		return Outcome{}, err
	}
	split, err := s.splitter.Split(req, plan.GroupOf())
	if err != nil {
		return Outcome{}, err
	}
	if err := plan.Refused(); err != nil {
		return Outcome{}, err
	}
	out := Outcome{Dropped: split.Dropped}
	now := uint64(time.Now().UnixNano())
	deliveries := make([]replicate.Delivery, 0, 4)
	for group, part := range split.Parts {
		if part.Spans == 0 {
			continue
		}
		buf := d.buffers.Get(s2.MaxEncodedLen(len(part.Payload)))
		p := plan.Portion(group)
		p.Spans, p.ReceivedUnixNano = part.Spans, now
		p.Payload, p.RawSize, p.Raw = s2.Encode(*buf, part.Payload), len(part.Payload), part.Payload
		deliveries = append(deliveries, replicate.Delivery{Portion: p, Free: func() { d.buffers.Put(buf) }})
		out.Spans += part.Spans
	}
	if len(deliveries) == 0 {
		return out, nil
	}
	receipt, err := d.ingesters.Replicate(ctx, deliveries...)
	if err != nil {
		return Outcome{}, err
	}
	for _, n := range receipt.Rejected {
		out.Spans -= n
	}
	out.Dropped = addCounts(out.Dropped, receipt.Rejected)
	return out, nil
}

// countAccepted counts what was taken of a request, and what was dropped.
func (d *Distributor) countAccepted(id tenant.ID, of *limits.Limits, req []byte, out *Outcome) {
	t := d.tenant(id)
	if attribute := of.Ingest.UsageAttribute; attribute != "" {
		d.countUsage(t, attribute, req)
	}
	t.spans.Add(float64(out.Spans))
	t.bytes.Add(float64(len(req)))
	for reason, n := range out.Dropped {
		d.m.dropped.WithLabelValues(string(id), reason).Add(float64(n))
		d.logLimited(string(id)+reason, "spans refused", "tenant", id, "reason", reason, "spans", n)
	}
}
