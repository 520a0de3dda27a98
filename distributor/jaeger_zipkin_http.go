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

// zipkinSignal is spans among which may be late parts.
var zipkinSignal = new(*spansSignal)

// pushLateParts stores the late parts of a request as log records, takes them out of it, and returns their number. If the
// tenant's records cannot take them all, they stay spans: a count that is too high is better than a loss.
func (d *Distributor) pushLateParts(ctx context.Context, id tenant.ID, req *otlpjson.Request) int {
	spans, records, err := formats.TakeLateParts(req.OTLP, &req.Unread)
	if err != nil || records == nil {
		return 0
	}
	out, err := d.Push(ctx, id.Logs(), records)
	if err != nil || out.DroppedSpans() > 0 {
		return 0
	}
	req.OTLP = spans
	return out.Spans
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
