package distributor

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/storage/tenant"
)

// translation makes OTLP in protobuf of a request in another format. An error means that the
// request is none.
type translation func(body []byte) (otlpjson.Request, error)

func ofJSON(body []byte) (otlpjson.Request, error) { return otlpjson.Read(body) }

// translationFactor is how many times the size of a request its translation may take:
// the request, what was read from it, and both models of its spans.
const translationFactor = 4

// translate reserves memory for a translation that is not nil, and does it.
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
	return req, nil
}

// reportTranslation adds to the outcome of an accepted request what its translation could not read.
func (d *Distributor) reportTranslation(id tenant.ID, req *otlpjson.Request, out *Outcome) {
	if req.Warning != "" {
		d.misdirected("otlp_http", otherJSON, req.Warning, "tenant", id)
		out.Warnings = append(out.Warnings, req.Warning)
	}
	if req.WhyDropped != nil {
		out.Warnings = append(out.Warnings, fmt.Sprintf("first unreadable %.300s", req.WhyDropped))
	}
	if text := req.Unread.Message(); text != "" {
		out.Warnings = append(out.Warnings, text)
	}
	d.countUnread(id, &req.Unread)
}

// countUnread counts and logs the fields of accepted spans that could not be interpreted.
func (d *Distributor) countUnread(id tenant.ID, report *lenient.Report) {
	for reason, n := range report.Counts {
		d.m.unread.WithLabelValues(string(id), reason).Add(float64(n))
		d.logLimited(string(id)+reason, "spans stored, but fields not understood", "tenant", id, "reason", reason, "fields", n, "example", report.Example(reason))
	}
}

// translationOf is the translation of a format that is not OTLP.
func translationOf(t formats.Translator) translation {
	return func(body []byte) (otlpjson.Request, error) {
		var req otlpjson.Request
		var err error
		req.OTLP, err = t(body, &req.Unread)
		return req, err
	}
}
