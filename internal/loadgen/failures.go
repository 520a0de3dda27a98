package loadgen

import (
	"fmt"
	"strings"
)

// outcome is how a request ended.
type outcome struct {
	http  uint16
	grpc  uint8
	fault *failure // nil on success
	// rejected is set for a 4xx answer, which is an error only in the span of an SDK's client.
	rejected bool
	// unreachable is set in the span of a client that could not connect.
	unreachable bool
	// attempts is how often a Retries fault has the caller try this call.
	attempts uint8
}

func (f *failure) outcome() outcome { return outcome{http: f.http, grpc: f.grpc, fault: f} }

// failure is one way to fail.
type failure struct {
	kind   string  // error.type
	status []byte  // the encoded status field
	event  program // attributes of the exception event; nil if none is recorded
	http   uint16
	grpc   uint8
}

// The gRPC status codes that faults use.
const (
	grpcDeadline    = 4
	grpcExhausted   = 8
	grpcInternal    = 13
	grpcUnavailable = 14
)

// statusOK is what the Go SDK sends for a span without a status: an empty one.
var statusOK = []byte{tagStatus, 0}

func newFault(kind, statusMessage string, http uint16, grpc uint8) *failure {
	var s []byte
	if statusMessage != "" {
		s = appendText(s, 0x12, statusMessage)
	}
	return &failure{kind: kind, status: appendField(nil, tagStatus, append(s, 0x18, 2)), http: http, grpc: grpc}
}

// thrown is a fault with an exception event; message is a template.
func thrown(svc *service, kind, message string, http uint16, grpc uint8) *failure {
	statusMessage := strings.TrimSpace(strings.NewReplacer("{", "", "}", "").Replace(message))
	if parseTemplate(message).hasHole() {
		statusMessage, _, _ = strings.Cut(message, " {")
	}
	return newFault(kind, statusMessage, http, grpc).throws(svc, str("exception.message", message))
}

// throws adds an exception event to a failure.
func (f *failure) throws(svc *service, message spec) *failure {
	f.event = compile(tagEventAttribute, []spec{
		plain("exception.type", f.kind),
		message,
		plain("exception.stacktrace", stackTrace(svc, f.kind)),
		boolean("exception.escaped", false),
	})
	return f
}

// failedCalls are the faults of HTTP client spans, by response status.
var failedCalls = func() map[uint16]*failure {
	m := make(map[uint16]*failure)
	for _, code := range []uint16{402, 409, 429, 500, 502, 503, 504} {
		m[code] = newFault(text(int(code)), "", code, grpcInternal)
	}
	return m
}()

// failedRPCs are the faults of gRPC client spans, by status code.
var failedRPCs = map[uint8]*failure{
	grpcDeadline:    newFault("DEADLINE_EXCEEDED", "context deadline exceeded", 504, grpcDeadline),
	grpcExhausted:   newFault("RESOURCE_EXHAUSTED", "too many requests", 429, grpcExhausted),
	grpcInternal:    newFault("INTERNAL", "internal error", 500, grpcInternal),
	grpcUnavailable: newFault("UNAVAILABLE", "connection error: desc = \"transport is closing\"", 503, grpcUnavailable),
}

// The failures of clients that cannot connect.
var (
	refusedCall = newFault("ECONNREFUSED", "connect: connection refused", 0, grpcUnavailable)
	refusedRPC  = newFault("UNAVAILABLE", "connection error: desc = \"transport: Error while dialing: connection refused\"", 503, grpcUnavailable)
)

// rejection returns the outcome of a call that is answered with a 4xx status, or with the gRPC code of the same
// meaning, and the failures that HTTP and gRPC clients record for it.
func rejection(status int) (out outcome, call, rpc *failure) {
	code, name := uint8(3), "INVALID_ARGUMENT"
	switch status {
	case 401:
		code, name = 16, "UNAUTHENTICATED"
	case 403:
		code, name = 7, "PERMISSION_DENIED"
	case 404:
		code, name = 5, "NOT_FOUND"
	case 409:
		code, name = 10, "ABORTED"
	case 429:
		code, name = grpcExhausted, "RESOURCE_EXHAUSTED"
	}
	out = outcome{http: uint16(status), grpc: code, rejected: true}
	return out, newFault(text(status), "", out.http, code), newFault(name, "", out.http, code)
}

// upstreamFault is what a service throws when a call that it needs has failed.
func upstreamFault(svc *service) *failure {
	switch svc.language {
	case "cpp":
		return newFault("502", "upstream_reset_before_response_started", 502, grpcUnavailable)
	case "java":
		return thrown(svc, "org.springframework.web.client.HttpServerErrorException", "500 Internal Server Error on POST request {hex:8}", 500, grpcInternal)
	case "go", "rust":
		return thrown(svc, "*status.Error", "rpc error: code = Internal desc = request {hex:8} was not answered", 500, grpcInternal)
	case "python":
		return thrown(svc, "requests.exceptions.HTTPError", "500 Server Error: INTERNAL SERVER ERROR for url: http://gateway/internal/{hex:8}", 500, grpcInternal)
	case "dotnet":
		return thrown(svc, "Grpc.Core.RpcException", "Status(StatusCode=\"Unavailable\", Detail=\"Error starting gRPC call {hex:6}.\")", 503, grpcUnavailable)
	default:
		return thrown(svc, "Error", "Request failed with status code 500 (request {hex:8})", 500, grpcInternal)
	}
}

// stackTrace fabricates a stack trace in the format of the service's language.
func stackTrace(svc *service, kind string) string {
	var b strings.Builder
	title := strings.ToUpper(svc.name[:1]) + svc.name[1:]
	frames := []string{"Repository.load", "Service.find", "Service.handle", "Handler.invoke", "Filter.doFilter", "Pool.acquire", "Dispatcher.dispatch"}
	switch svc.language {
	case "java":
		fmt.Fprintf(&b, "%s\n", kind)
		for i, f := range frames {
			fmt.Fprintf(&b, "\tat com.example.%s.%s.%s%s(%s.java:%d)\n", svc.system, svc.name, title, f, title, 41+17*i)
		}
		b.WriteString("\tat java.base/java.util.concurrent.ThreadPoolExecutor.runWorker(ThreadPoolExecutor.java:1144)\n\t... 23 common frames omitted\n")
	case "python":
		b.WriteString("Traceback (most recent call last):\n")
		for i, f := range frames[:5] {
			fmt.Fprintf(&b, "  File \"/app/%s/%s.py\", line %d, in %s\n", svc.name, svc.name, 33+29*i, strings.ToLower(f))
		}
		fmt.Fprintf(&b, "%s", kind)
	case "go", "rust", "cpp":
		b.WriteString("goroutine 5184 [running]:\n")
		for i, f := range frames[:5] {
			fmt.Fprintf(&b, "%s/%s/internal.(*%s).%s(...)\n\t/src/%s/internal/%s.go:%d +0x%x\n", svc.system, svc.name, title, f[strings.Index(f, ".")+1:], svc.name, svc.name, 52+31*i, 0x1c4+72*i)
		}
	default:
		fmt.Fprintf(&b, "%s\n", kind)
		for i, f := range frames[:6] {
			fmt.Fprintf(&b, "    at %s.%s (/app/src/%s/%s.js:%d:%d)\n", title, f[strings.Index(f, ".")+1:], svc.name, svc.name, 18+23*i, 7+3*i)
		}
	}
	return b.String()
}
