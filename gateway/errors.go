package gateway

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// writeError answers in the protocol of the request: gRPC, OTLP, or Observatorium's JSON.
func writeError(w http.ResponseWriter, r *http.Request, code int, msg string) {
	h := w.Header()
	if isGRPC(r) {
		h.Set("Content-Type", "application/grpc")
		h.Set("Grpc-Status", strconv.Itoa(int(grpcCode(code))))
		h.Set("Grpc-Message", escapeGRPCMessage(msg))
		w.WriteHeader(http.StatusOK)
		return
	}
	h.Set("X-Content-Type-Options", "nosniff")
	if r.Method == http.MethodPost && (strings.HasSuffix(r.URL.Path, "/v1/traces") || strings.HasSuffix(r.URL.Path, "/v1/logs")) {
		writeOTLPError(w, r, code, msg)
		return
	}
	h.Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(struct { // the client may be gone
		Status    string `json:"status"`
		ErrorType string `json:"errorType"`
		Error     string `json:"error"`
	}{"error", "observatorium-api", msg})
}

// writeOTLPError answers with a google.rpc.Status, in JSON or protobuf as the request.
func writeOTLPError(w http.ResponseWriter, r *http.Request, code int, msg string) {
	st := status.New(grpcCode(code), strings.ToValidUTF8(msg, "")).Proto()
	kind, marshal := "application/x-protobuf", proto.Marshal
	if strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") {
		kind, marshal = "application/json", protojson.Marshal
	}
	b, err := marshal(st)
	if err != nil { // the HTTP status is enough
		b = nil
	}
	w.Header().Set("Content-Type", kind)
	w.WriteHeader(code)
	_, _ = w.Write(b) // the client may be gone
}

// escapeGRPCMessage percent-encodes an error's text for the header grpc-message.
func escapeGRPCMessage(s string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '%' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

func isGRPC(r *http.Request) bool {
	return strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
}

// grpcCode returns the gRPC code for an HTTP status.
func grpcCode(status int) codes.Code {
	switch status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge:
		return codes.InvalidArgument
	case http.StatusUnauthorized:
		return codes.Unauthenticated
	case http.StatusForbidden:
		return codes.PermissionDenied
	case http.StatusNotFound:
		return codes.Unimplemented
	case http.StatusTooManyRequests:
		return codes.ResourceExhausted
	case http.StatusServiceUnavailable, http.StatusBadGateway:
		return codes.Unavailable
	case statusClientClosedRequest:
		return codes.Canceled
	}
	return codes.Internal
}
