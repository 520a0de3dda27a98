package distributor

import (
	"context"
	"fmt"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// translation converts a request in another format to OTLP protobuf. An error means that the request is
// malformed.
type translation func(body []byte) (otlpjson.Request, error)

func ofJSON(body []byte) (otlpjson.Request, error) { return otlpjson.Read(body) }

// translationFactor is the memory that a translation may need, as a multiple of the request size. It
// covers the request, its parsed form, and both models of its spans.
const translationFactor = 4

// translate reserves memory and runs the translation t. If t is nil, the body is already OTLP.
func (d *Distributor) translate(ctx context.Context, id tenant.ID, body []byte, t translation, mem *reservation) (otlpjson.Request, error) {
	if t == nil {
		return otlpjson.Request{OTLP: body}, nil
	}
	if err := mem.resize(ctx, id, min(translationFactor*int64(len(body)), int64(d.cfg.MaxInFlightBytes)), int64(len(body))); err != nil {
		return otlpjson.Request{}, err
	}
	req, err := t(body)
	if err != nil {
		return req, badRequest("%v", err)
	}
	if limit := int(d.cfg.MaxInFlightBytes); len(req.OTLP) > limit { // no retry would ever get that much memory
		return req, &httpError{http.StatusRequestEntityTooLarge, status.Newf(codes.ResourceExhausted,
			"the request takes %d bytes in OTLP, more than %d (distributor.max_in_flight_bytes): send smaller batches", len(req.OTLP), limit)}
	}
	return req, nil
}

// reportTranslation adds warnings about untranslatable input to the outcome of an accepted request.
func (d *Distributor) reportTranslation(id tenant.ID, req *otlpjson.Request, out *Outcome) {
	if req.Warning != "" {
		d.misdirected("otlp_http", otherJSON, req.Warning, "tenant", id.Owner())
		out.Warnings = append(out.Warnings, req.Warning)
	}
	if req.WhyDropped != nil {
		out.Warnings = append(out.Warnings, fmt.Sprintf("first unreadable %.300s", req.WhyDropped))
	}
	d.reportUnread(id, &req.Unread, out)
}

// reportUnread is countUnread that also tells the sender.
func (d *Distributor) reportUnread(id tenant.ID, report *lenient.Report, out *Outcome) {
	if text := report.MessageAbout(contentOf(id)); text != "" {
		out.Warnings = append(out.Warnings, text)
	}
	d.countUnread(id, report)
}

// countUnread counts and logs the fields of accepted spans that could not be interpreted.
func (d *Distributor) countUnread(id tenant.ID, report *lenient.Report) {
	for reason, n := range report.Counts {
		d.m.unread.WithLabelValues(string(id.Owner()), reason).Add(float64(n))
		d.logLimited(string(id)+reason, contentOf(id)+" stored, but fields not understood", "tenant", id.Owner(), "reason", reason, "fields", n, "example", report.Example(reason))
	}
}

// contentOf names what a push to a tenant or a companion carries.
func contentOf(id tenant.ID) string {
	if id.IsLogs() {
		return "log records"
	}
	return "spans"
}

// translationOf returns the translation for a non-OTLP format.
func translationOf(t formats.Translator) translation {
	return func(body []byte) (otlpjson.Request, error) {
		var req otlpjson.Request
		var err error
		req.OTLP, err = t(body, &req.Unread)
		req.Dropped = droppedIn(&req.Unread)
		return req, err
	}
}

// droppedIn returns the spans that a translator has left out, by reason.
func droppedIn(report *lenient.Report) map[string]int {
	if report.TooManyTags == 0 {
		return nil
	}
	return map[string]int{reasons.TooManyParts: report.TooManyTags}
}
