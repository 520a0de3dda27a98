package distributor

import (
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/clewtrace/clew/distributor/formats"
)

// NewJaegerHandler serves POST /api/traces, where Jaeger clients send spans in Thrift.
func (d *Distributor) NewJaegerHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/api/traces", d.receiverOf("jaeger_http", map[string]formats.Translator{
		"application/x-thrift":                 formats.JaegerThrift,
		"application/vnd.apache.thrift.binary": formats.JaegerThrift,
	}))
	return mux
}

// NewZipkinHandler serves /api/v2/spans and /api/v1/spans, where Zipkin clients send spans.
func (d *Distributor) NewZipkinHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/api/v2/spans", d.receiverOf("zipkin", map[string]formats.Translator{
		"": formats.ZipkinJSON, typeJSON: formats.ZipkinJSON, typeProto: formats.ZipkinProto,
	}))
	mux.Handle("/api/v1/spans", d.receiverOf("zipkin", map[string]formats.Translator{
		"": formats.ZipkinJSON, typeJSON: formats.ZipkinJSON, "application/x-thrift": formats.ZipkinThrift,
	}))
	return mux
}

// receiverOf returns a handler that selects a translator by media type.
func (d *Distributor) receiverOf(receiver string, by map[string]formats.Translator) http.Handler {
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
		out, err := d.receive(r, spansSignal, translationOf(t))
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
