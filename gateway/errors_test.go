package gateway

import (
	"log/slog"
	"net/http/httptest"
	"testing"

	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// TestRefusedExports has exporters refused over HTTP: they are told why in a Status, as OTLP
// has it, in the encoding that they speak.
func TestRefusedExports(t *testing.T) {
	gone := httptest.NewServer(nil)
	gone.Close()
	up := UpstreamsConfig{OTLPHTTP: gone.Listener.Addr().String()}
	g, err := New(write(t, t.TempDir(), twoTenants, roles), Options{Upstreams: up.Remote(nil, slog.New(slog.DiscardHandler))})
	if err != nil {
		t.Fatal(err)
	}
	for kind, read := range map[string]func([]byte, proto.Message) error{"application/x-protobuf": proto.Unmarshal, "application/json": protojson.Unmarshal} {
		for who, want := range map[string]codes.Code{"": codes.Unauthenticated, "some": codes.PermissionDenied, "ann": codes.Unavailable} {
			for _, signal := range []string{"traces", "logs"} {
				w := httptest.NewRecorder()
				g.ServeHTTP(w, request("POST", "/api/traces/v1/a/v1/"+signal, who, "Content-Type", kind))
				var st statuspb.Status
				if err := read(w.Body.Bytes(), &st); err != nil || codes.Code(st.Code) != want || st.Message == "" || w.Header().Get("Content-Type") != kind {
					t.Errorf("%s in %s as %q: %d %s %q, %v, want %s", signal, kind, who, w.Code, w.Header().Get("Content-Type"), w.Body, err, want)
				}
			}
		}
	}
}
