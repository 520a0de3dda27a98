package forward

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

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

func TestStopCountsWhatIsNotForwarded(t *testing.T) {
	f, log := fullQueue(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	f.Close(10 * time.Millisecond)
	if want := `level=ERROR msg="queued spans were not forwarded; only Clew has them" target=old tenant=` + string(tenant.Single) + " spans=2000"; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %s:\n%s", want, log)
	}
}
