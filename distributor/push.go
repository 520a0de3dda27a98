package distributor

import (
	"context"
	"errors"
	"time"

	"github.com/klauspost/compress/s2"
	"go.opentelemetry.io/otel/attribute"
	otelcodes "go.opentelemetry.io/otel/codes"

	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/distributor/otlpwire"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/exemplar"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Push ingests an ExportTraceServiceRequest in wire format. It neither modifies nor retains req. A nil
// error means that all spans are durable and queryable, except those that Outcome counts as dropped. The
// client must never retry otlpwire.ErrMalformed, should retry a *portion.Refusal later, and may retry any
// other error. Retrying is safe, because duplicate spans count once.
func (d *Distributor) Push(ctx context.Context, id tenant.ID, req []byte) (Outcome, error) {
	mem, err := d.reserveMemory(ctx, id, int64(len(req)))
	if err != nil {
		return Outcome{}, err
	}
	defer mem.release()
	return d.push(ctx, id, otlpjson.Request{OTLP: req}, mem)
}

// scratch holds buffers that successive pushes reuse for the edited and split request.
type scratch struct {
	records  record.Converter
	editor   otlpwire.Editor
	splitter otlpwire.Splitter
}

// push is the common path for requests from all receivers. mem is the memory that was reserved before the
// request's size was known. If id is a companion, the request has log records.
func (d *Distributor) push(ctx context.Context, id tenant.ID, in otlpjson.Request, mem *reservation) (Outcome, error) {
	start, size := time.Now(), len(in.OTLP)
	d.observeSize(id, size)
	if err := mem.resize(ctx, id, int64(size), int64(size)); err != nil {
		return Outcome{}, err
	}
	in = d.limitExpansion(id, in)
	of := d.opts.Limits.Of(id)
	s := d.scratch.Get().(*scratch)
	var err error
	if id.IsLogs() {
		in, err = d.recordsAsSpans(ctx, s, id, of, in, mem)
		size = len(in.OTLP) // records that are not kept are not charged
	}
	if err == nil {
		err = d.throttle(id, of, size)
	}
	if err != nil {
		d.scratch.Put(s)
		return Outcome{}, err
	}
	in = d.applyLimits(s, id, of, in)

	// Detach from the client, so that a started push runs to completion.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), d.cfg.PushTimeout)
	defer cancel()
	ctx, span := d.opts.Trace(ctx)
	defer span.End()
	successes := d.pushes.successes.Load()
	out, err := d.sendToIngesters(ctx, s, id, in.OTLP)
	switch {
	case id.IsLogs(): // a flood of records must not make the distributor look unwritable
	case err != nil:
		d.pushes.failed(successes, err)
	case out.Spans > 0:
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

	if r, ok := errors.AsType[*portion.Refusal](err); ok {
		d.tenant(id).rate.refund(float64(size))
		d.countThrottled(id, r)
	} else if err == nil {
		out.Dropped = addCounts(out.Dropped, in.Dropped)
		d.countAccepted(id, of, in.OTLP, &out)
		if id.IsLogs() {
			d.reportNotes(id, s.records.Notes(), &out)
		}
	}
	d.scratch.Put(s) // skipped after a panic, because s may still be in use
	return out, err
}

// applyLimits removes the spans and attributes that a tenant's limits do not allow. The result may point
// into s.
func (d *Distributor) applyLimits(s *scratch, id tenant.ID, of *limits.Limits, in otlpjson.Request) otlpjson.Request {
	rules := of.Rules()
	if rules == nil {
		return in
	}
	out, edits := s.editor.Edit(in.OTLP, rules, time.Now())
	for action, n := range map[string]int{"dropped": edits.DroppedAttributes, "hashed": edits.HashedAttributes, "cut": edits.CutAttributes} {
		if n > 0 {
			d.m.attributes.WithLabelValues(string(id.Owner()), action).Add(float64(n))
		}
	}
	return otlpjson.Request{OTLP: out, Dropped: addCounts(in.Dropped, edits.DroppedSpans), Warning: in.Warning}
}

// sendToIngesters sends each span to the ingesters that own its trace, and returns when a quorum has it.
// It drops spans with invalid IDs.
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

// countAccepted updates the metrics for the accepted and dropped spans of a request, and forwards it.
func (d *Distributor) countAccepted(id tenant.ID, of *limits.Limits, req []byte, out *Outcome) {
	if id.IsLogs() {
		d.countRecords(id, len(req), out)
		return
	}
	d.opts.Forward.Forward(id, req, out.Spans)
	t := d.tenant(id)
	if attribute := of.Ingest.UsageAttribute; attribute != "" {
		d.countUsage(t, attribute, req)
	}
	d.tracker.Count(id, of.UsageDimensions(), req)
	t.spans.Add(float64(out.Spans))
	t.bytes.Add(float64(len(req)))
	d.countDropped(id, out.Dropped)
}

func (d *Distributor) countDropped(id tenant.ID, dropped map[string]int) {
	for reason, n := range dropped {
		d.m.dropped.WithLabelValues(string(id), reason).Add(float64(n))
		d.logLimited(string(id)+reason, "spans refused", "tenant", id, "reason", reason, "spans", n)
	}
}
