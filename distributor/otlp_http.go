package distributor

import (
	"errors"
	"mime"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/distributor/formats"
)

// NewHTTPHandler serves OTLP over HTTP: POST /v1/traces and /v1/logs.
func (d *Distributor) NewHTTPHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/v1/traces", d.instrument("otlp_http", func(w http.ResponseWriter, r *http.Request) int { return d.serveOTLP(w, r, spansSignal) }))
	mux.Handle("/v1/logs", d.instrument("otlp_http_logs", func(w http.ResponseWriter, r *http.Request) int { return d.serveOTLP(w, r, logsSignal) }))
	mux.Handle("/", d.instrument("otlp_http", d.serveOtherPaths))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// An endpoint with a trailing slash results in //v1/traces. The mux would redirect that, and
		// exporters do not follow the redirect.
		if path := "/" + strings.TrimLeft(r.URL.Path, "/"); path != r.URL.Path {
			r = r.Clone(r.Context())
			r.URL.Path, r.URL.RawPath = path, ""
		}
		mux.ServeHTTP(w, r)
	})
}

// tracesPath is the OTLP/HTTP path for traces.
const tracesPath = "/v1/traces"

const (
	typeProto = "application/x-protobuf"
	typeJSON  = "application/json"
)

// serveOTLP answers in the encoding of the request.
func (d *Distributor) serveOTLP(w http.ResponseWriter, r *http.Request, of *signal) int {
	if code := onlyPost(w, r); code != 0 {
		return code
	}
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	var translate translation
	switch kind {
	case typeProto:
	case typeJSON:
		translate = d.limited(formats.LimitJSON, of.ofJSON)
	default:
		http.Error(w, "415 unsupported media type, supported: [application/json, application/x-protobuf]", http.StatusUnsupportedMediaType)
		return http.StatusUnsupportedMediaType
	}
	out, err := d.receive(r, of, translate)
	if err != nil {
		return writeError(w, kind, err)
	}
	writeMessage(w, kind, http.StatusOK, of.response(&out))
	return http.StatusOK
}

// instrument wraps serve in a handler that recovers from panics and counts responses by status code.
func (d *Distributor) instrument(receiver string, serve func(http.ResponseWriter, *http.Request) int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		began, code := time.Now(), http.StatusInternalServerError
		defer func() {
			if p := recover(); p != nil {
				d.logPanic(receiver, p)
				http.Error(w, "internal error: see the log of the server", code)
			}
			d.m.answered(receiver, strconv.Itoa(code), time.Since(began))
		}()
		code = serve(w, r)
	}
}

// logPanic logs and counts a panic in a receiver.
func (d *Distributor) logPanic(receiver string, p any) {
	d.m.panics.Inc()
	d.opts.Logger.Error("bug: a request panicked", "receiver", receiver, "panic", p, "stack", string(debug.Stack()))
}

// onlyPost rejects any method other than POST. It returns the status code that it sent, or 0 for a POST.
func onlyPost(w http.ResponseWriter, r *http.Request) int {
	if r.Method == http.MethodPost {
		return 0
	}
	w.Header().Set("Allow", http.MethodPost)
	http.Error(w, "405 method not allowed, supported: [POST]", http.StatusMethodNotAllowed)
	return http.StatusMethodNotAllowed
}

// writeError answers with google.rpc.Status in the encoding of the request, or with text
// if kind is empty.
func writeError(w http.ResponseWriter, kind string, err error) int {
	st, code := toStatus(err), 0
	if he, ok := errors.AsType[*httpError](err); ok {
		st, code = he.st, he.code
	} else {
		if overloaded(err) {
			st = withCode(st, codes.ResourceExhausted) // gRPC maps this code to HTTP 429
		}
		code = httpStatus(st.Code())
	}
	if s := retryAfter(st); s != "" && (code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable) {
		w.Header().Set("Retry-After", s)
	}
	if code == http.StatusUnauthorized || kind == "" {
		http.Error(w, st.Message(), code)
		return code
	}
	body := st.Proto()
	body.Message = strings.ToValidUTF8(body.Message, "\uFFFD") // it may quote what the client sent
	writeMessage(w, kind, code, body)
	return code
}

func writeMessage(w http.ResponseWriter, kind string, code int, m proto.Message) {
	var b []byte
	var err error
	if kind == typeJSON {
		b, err = protojson.MarshalOptions{}.Marshal(m)
	} else {
		b, err = proto.Marshal(m)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", kind)
	w.WriteHeader(code)
	_, _ = w.Write(b) // the client may be gone
}
