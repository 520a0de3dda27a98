package distributor

import (
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Label values for the kinds of misdirected requests.
const (
	otherPath     = "path"
	otherProtocol = "protocol"
	otherSignal   = "signal"
	otherJSON     = "json"
)

// misdirected counts a request that was sent to the wrong place, and logs it at most once a minute.
func (d *Distributor) misdirected(receiver, what, msg string, args ...any) {
	d.m.misdirected.WithLabelValues(receiver, what).Inc()
	d.logLimited(receiver+what, "request sent to the wrong place", append([]any{"receiver", receiver, "answer", msg}, args...)...)
}

// serveOtherPaths handles requests to any path other than OTLP's for traces and logs. It responds with the correct
// address, in a form that the client will print.
func (d *Distributor) serveOtherPaths(w http.ResponseWriter, r *http.Request) int {
	what, msg := wrongPath(r.URL.Path)
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if strings.HasPrefix(kind, "application/grpc") {
		what, msg = otherProtocol, "this port takes OTLP over HTTP; OTLP over gRPC uses ports.otlp_grpc, 4317 by default"
		w.Header().Set("Content-Type", kind)
		w.Header().Set("Grpc-Status", strconv.Itoa(int(codes.Unimplemented)))
		w.Header().Set("Grpc-Message", msg)
		w.WriteHeader(http.StatusOK)
		d.misdirected("otlp_http", what, msg, "path", r.URL.Path)
		return http.StatusNotFound
	}
	if r.Method == http.MethodPost {
		d.misdirected("otlp_http", what, msg, "path", r.URL.Path)
	}
	if kind != typeProto && kind != typeJSON {
		kind = ""
	}
	return writeError(w, kind, &httpError{http.StatusNotFound, status.New(codes.Unimplemented, msg)})
}

// ToHTTP1 returns the response text for an HTTP/1 request to the gRPC port.
func (d *Distributor) ToHTTP1(path string) string {
	const msg = "this port takes OTLP over gRPC; OTLP over HTTP uses ports.otlp_http, 4318 by default. Or set OTEL_EXPORTER_OTLP_PROTOCOL=grpc"
	d.misdirected("otlp_grpc", otherProtocol, msg, "path", path)
	return msg
}

// wrongPath infers what a client that sent to path intended, and returns advice on what to configure
// instead.
func wrongPath(path string) (what, msg string) {
	for _, signal := range []string{"metrics", "profiles"} {
		if strings.HasSuffix(strings.TrimRight(path, "/"), "/"+signal) {
			return otherSignal, fmt.Sprintf("Clew accepts only traces, at %s, and their log records, at %s: switch the exporter of %s off (OTEL_%s_EXPORTER=none), or give it the endpoint of another backend", tracesPath, logsPath, signal, strings.ToUpper(signal))
		}
	}
	if strings.HasSuffix(strings.TrimRight(path, "/"), "/logs") {
		return otherPath, fmt.Sprintf("log records go to %s, not to %.200q: set OTEL_EXPORTER_OTLP_ENDPOINT to just http://HOST:PORT, to which SDKs add that path", logsPath, path)
	}
	if strings.HasSuffix(path, "/api/v2/spans") || strings.HasSuffix(path, "/api/v1/spans") {
		return otherProtocol, "this port takes OTLP; Zipkin spans use ports.zipkin, 9411 by default"
	}
	if path == "/api/traces" {
		return otherProtocol, "this port takes OTLP; Jaeger Thrift uses ports.jaeger_http, 14268 by default"
	}
	if path == "" || path == "/" {
		return otherPath, fmt.Sprintf("traces go to %s: OTEL_EXPORTER_OTLP_TRACES_ENDPOINT is used unchanged, so end it with that path, or set OTEL_EXPORTER_OTLP_ENDPOINT, to which SDKs add it", tracesPath)
	}
	return otherPath, fmt.Sprintf("traces go to %s, not to %.200q: set OTEL_EXPORTER_OTLP_ENDPOINT to just http://HOST:PORT, to which SDKs add that path", tracesPath, path)
}
