package forward

import (
	"bytes"
	"compress/gzip"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/clewtrace/clew/storage/tenant"
)

// fullQueue returns a Forwarder whose queue holds 2,000 requests for a handler, and the log of the Forwarder.
func fullQueue(t *testing.T, h http.HandlerFunc) (*Forwarder, *bytes.Buffer) {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	req := spanNamed(t, "a")
	log := new(bytes.Buffer)
	f, err := New([]Target{{Name: "old", Endpoint: server.URL + "/v1/traces", Tenants: []tenant.ID{tenant.Single}}},
		Options{QueueBytes: 2000 * int64(len(req)), Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	for range 2000 {
		f.Forward(tenant.Single, req, 1)
	}
	return f, log
}

// TestStopDrainsFullQueue has a target that is away when the stop begins, and then too slow to take the requests one
// by one.
func TestStopDrainsFullQueue(t *testing.T) {
	var b backend
	var away atomic.Bool
	away.Store(true)
	f, log := fullQueue(t, func(w http.ResponseWriter, r *http.Request) {
		if away.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		time.Sleep(200 * time.Millisecond)
		b.ServeHTTP(w, r)
	})
	time.AfterFunc(500*time.Millisecond, func() { away.Store(false) })
	f.Close(15 * time.Second)
	if len(b.got) != 2000 || strings.Contains(log.String(), "ERROR") {
		t.Errorf("%d spans have arrived, and the log has:\n%s", len(b.got), log)
	}
}

// TestStopWithLimitedTarget has a proxy that allows far less than a batch, and behind it a backend that answers each
// request with a partial success. It must get each span once.
func TestStopWithLimitedTarget(t *testing.T) {
	var arrived atomic.Int64
	var refused atomic.Bool
	stopping := make(chan struct{})
	f, _ := fullQueue(t, func(w http.ResponseWriter, r *http.Request) {
		<-stopping
		unzipped, err := gzip.NewReader(r.Body)
		if err != nil {
			t.Error(err)
			return
		}
		body, _ := io.ReadAll(unzipped)
		if len(body) > 4000 {
			refused.Store(true)
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		req := ptraceotlp.NewExportRequest()
		if err := req.UnmarshalProto(body); err != nil {
			t.Error(err)
		}
		arrived.Add(int64(req.Traces().SpanCount()))
		answer := ptraceotlp.NewExportResponse()
		answer.PartialSuccess().SetErrorMessage("an attribute was cut")
		wire, _ := answer.MarshalProto()
		w.Header().Set("Content-Type", "application/x-protobuf")
		w.Write(wire)
	})
	time.AfterFunc(100*time.Millisecond, func() { close(stopping) })
	f.Close(time.Minute)
	if arrived.Load() != 2000 || !refused.Load() {
		t.Errorf("%d of 2000 spans have arrived; a batch was too large: %t", arrived.Load(), refused.Load())
	}
}

func TestStopCountsWhatIsNotForwarded(t *testing.T) {
	f, log := fullQueue(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	f.Close(10 * time.Millisecond)
	if want := `level=ERROR msg="queued spans were not forwarded; only Clew has them" target=old tenant=` + string(tenant.Single) + " spans=2000"; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %s:\n%s", want, log)
	}
}
