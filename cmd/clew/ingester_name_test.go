package main

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/pages"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// TestIngesterName grows one process into a ring, and restarts it under other names. The first
// start stores a name that is not the host's, as an earlier host name would be.
func TestIngesterName(t *testing.T) {
	store, dir := s3test.Start(t), t.TempDir()
	configure := func(inRing bool, name string) *config.Config {
		c := ringConfig(t, store, name, "")
		c.DataDir, c.Ring.Enabled, c.Ring.ReplicationFactor, c.ShutdownDelay = dir, inRing, 1, 0
		return c
	}
	var pushed byte
	works := func(addr map[string]string) {
		t.Helper()
		api := "http://" + addr["ports.tempo"]
		testwait.Until(t, "/ready has nothing to add", func() bool { _, body := fetch(t, api+"/ready"); return body == "ready\n" })
		pushed++
		body, err := oneSpan(pushed, "shop").MarshalProto()
		if err != nil {
			t.Fatal(err)
		}
		resp, err := http.Post("http://"+addr["ports.otlp_http"]+"/v1/traces", "application/x-protobuf", bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if resp.Body.Close(); resp.StatusCode != http.StatusOK {
			t.Fatalf("push %d: %s", pushed, resp.Status)
		}
		for n := range pushed {
			if code, body := fetch(t, api+"/api/traces/"+trace.ID{15: n + 1}.String()); code != http.StatusOK {
				t.Errorf("trace %d after push %d: %d %s", n+1, pushed, code, body)
			}
		}
		if st := jsonAt[pages.RingStatus](t, api+"/status/ring"); st.Enabled && !slices.ContainsFunc(st.Members, func(m ring.MemberStatus) bool { return m.Name == soleIngester }) {
			t.Errorf("the ring has %+v", st.Members)
		}
	}
	runFor(t, configure(false, ""), works)

	err := run(t.Context(), configure(true, "renamed"), io.Discard, nil)
	if err == nil || !strings.Contains(err.Error(), `belongs to ingester "ingester-0", not "renamed"`) || !strings.Contains(err.Error(), "ring.name=ingester-0") {
		t.Errorf("under another ring.name: %v", err)
	}
	if _, err := os.Stat(dir + "/ring.json"); err == nil {
		t.Error("the refused start has left ring.json")
	}

	if out := runFor(t, configure(true, ""), works); !strings.Contains(out, "stored in the data directory") {
		t.Errorf("the log does not say that the name was adopted:\n%s", out)
	}
	runFor(t, configure(true, soleIngester), works)
}
