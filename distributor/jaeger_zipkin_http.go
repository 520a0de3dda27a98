package distributor

import (
	"context"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/storage/spanlimit"
	"github.com/clewtrace/clew/storage/tenant"
)

// NewJaegerHandler serves POST /api/traces, where Jaeger clients send spans in Thrift.
func (d *Distributor) NewJaegerHandler() http.Handler {
	mux := http.NewServeMux()
	ofThrift := d.limited(formats.LimitJaegerThrift, translationOf(formats.JaegerThrift))
	mux.Handle("/api/traces", d.receiverOf("jaeger_http", spansSignal, map[string]translation{
		"application/x-thrift":                 ofThrift,
		"application/vnd.apache.thrift.binary": ofThrift,
	}))
	return mux
}

// NewZipkinHandler serves /api/v2/spans and /api/v1/spans, where Zipkin clients send spans.
func (d *Distributor) NewZipkinHandler() http.Handler {
	mux := http.NewServeMux()
	ofList := d.limited(formats.LimitJSON, translationOf(formats.ZipkinJSON))
	ofProto := d.limited(protobufLimiter(spanlimit.Zipkin), translationOf(formats.ZipkinProto))
	ofThrift := d.limited(formats.LimitZipkinThrift, translationOf(formats.ZipkinThrift))
	mux.Handle("/api/v2/spans", d.receiverOf("zipkin", zipkinSignal, map[string]translation{"": ofList, typeJSON: ofList, typeProto: ofProto}))
	mux.Handle("/api/v1/spans", d.receiverOf("zipkin", zipkinSignal, map[string]translation{"": ofList, typeJSON: ofList, "application/x-thrift": ofThrift}))
	return mux
}

// pushWithLateParts stores the late parts of a request as log records. They go last, because the retry of a refused request
// would repeat them. If some records are not kept, the parts become spans: a count that is too high is better than a loss.
func (d *Distributor) pushWithLateParts(ctx context.Context, id tenant.ID, req *otlpjson.Request, mem *reservation) (out Outcome, err error) {
	var late formats.LateParts
	if req.OTLP, late, err = formats.TakeLateParts(req.OTLP, &req.Unread); err != nil {
		return out, err
	}
	if out, err = d.push(ctx, id, *req, mem); err != nil || late.Records == nil {
		return out, err
	}
	parts, err := d.Push(ctx, id.Logs(), late.Records)
	if err != nil || parts.DroppedSpans() > 0 {
		parts, err = d.push(ctx, id, otlpjson.Request{OTLP: late.Spans}, mem)
	}
	out.Spans += parts.Spans
	out.Dropped = addCounts(out.Dropped, parts.Dropped)
	return out, err
}

// receiverOf returns a handler that selects a translation by media type.
func (d *Distributor) receiverOf(receiver string, of *signal, by map[string]translation) http.Handler {
	return d.instrument(receiver, func(w http.ResponseWriter, r *http.Request) int {
		if code := onlyPost(w, r); code != 0 {
			return code
		}
		kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
		t := by[kind]
		if t == nil {
			known := slices.Sorted(maps.Keys(by))
			http.Error(w, fmt.Sprintf("415 unsupported media type, supported: [%s]", strings.TrimPrefix(strings.Join(known, ", "), ", ")), http.StatusUnsupportedMediaType)
			return http.StatusUnsupportedMediaType
		}
		out, err := d.receive(r, of, t)
		if err == nil {
			err = out.allDropped()
		}
		if err != nil {
			return writeError(w, "", err)
		}
		if text := out.Message(); text != "" {
			http.Error(w, text, http.StatusAccepted) // these protocols have no partial success
		} else {
			w.WriteHeader(http.StatusAccepted)
		}
		return http.StatusAccepted
	})
}
