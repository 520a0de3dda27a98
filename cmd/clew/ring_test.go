package main

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/pages"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func ringConfig(t *testing.T, store *s3test.Server, name, zone string, join ...string) *config.Config {
	c := testConfig(t)
	c.Storage.Backend, c.Storage.S3 = "s3", store.Config()
	c.Storage.ClusterID, c.SelfTracing.Enabled = "lab", false
	c.Ring.Enabled, c.Ring.Name, c.Ring.Zone, c.Ring.Port, c.Ring.Join = true, name, zone, 0, join
	return c
}

// TestRing has two processes in a ring, as operators see them.
func TestRing(t *testing.T) {
	store := s3test.Start(t)
	first := ringConfig(t, store, "a", "1")
	first.Limits.Ingest.RateBytes, first.Limits.Ingest.RateStrategy = 1, "global"
	runFor(t, first, func(addr map[string]string) {
		a, pushes := "http://"+addr["ports.tempo"], addr["ports.otlp_http"]
		testwait.Until(t, "a is in the ring", func() bool {
			code, body := fetch(t, a+"/ready")
			return code == 200 && strings.Contains(body, "2 ingesters in different zones must take a span") && strings.Contains(body, "zone 1: 1 ACTIVE")
		})
		gossip := jsonAt[pages.RingStatus](t, a+"/status/ring").Address
		out := runFor(t, ringConfig(t, store, "b", "2", gossip), func(addr map[string]string) {
			b := "http://" + addr["ports.tempo"]
			testwait.Until(t, "two are enough", func() bool {
				code, body := fetch(t, a+"/ready")
				return code == 200 && strings.Contains(body, "2 replicas instead of 3")
			})
			sharedRate(t, pushes)
			lone := ringConfig(t, store, "", "")
			lone.Ring.Enabled = false
			if err := run(t.Context(), lone, io.Discard, nil); err == nil || !strings.Contains(err.Error(), "cluster with the ingesters a, b") {
				t.Errorf("a process without a ring on the bucket of a cluster: %v", err)
			}
			if st := jsonAt[pages.RingStatus](t, a+"/status/ring"); !st.Enabled || len(st.Members) != 2 || st.Members[0].Share+st.Members[1].Share != 1 || st.Members[1].Address != addr["ports.internal"] {
				t.Errorf("status: %+v", st.Status)
			}
			if code, body := send(t, "GET", a+"/status/ring", "", "Accept", "text/html"); code != 200 || !strings.Contains(body, "Last heard") {
				t.Errorf("page: %d %.200s", code, body)
			}
			if _, body := fetch(t, b+"/metrics"); !strings.Contains(body, `clew_ingester_ring_members{state="active",zone="1"} 1`) {
				t.Error("no metrics of the ring")
			}
			for _, c := range []struct {
				form string
				code int
			}{{"", 400}, {"name=x", 404}, {"name=b", 409}} {
				if code, body := send(t, "POST", a+"/ring/forget", c.form, "Content-Type", "application/x-www-form-urlencoded"); code != c.code {
					t.Errorf("forget %q: %d %s", c.form, code, body)
				}
			}
			// It answers when all is in blocks; TestFaults waits for that.
			ctx, enough := context.WithCancel(t.Context())
			defer enough()
			var asked sync.WaitGroup
			asked.Go(func() {
				r, err := http.NewRequestWithContext(ctx, http.MethodPost, b+"/ring/prepare-shutdown", nil)
				if err != nil {
					t.Error(err)
					return
				}
				if res, err := http.DefaultClient.Do(r); err == nil {
					if res.Body.Close(); res.StatusCode != 200 {
						t.Errorf("prepare-shutdown: %s", res.Status)
					}
				} else if ctx.Err() == nil {
					t.Errorf("prepare-shutdown: %v", err)
				}
			})
			testwait.Until(t, "b is leaving", func() bool { _, body := fetch(t, a+"/ready"); return strings.Contains(body, "zone 2: 1 LEAVING") })
			enough()
			asked.Wait()
		})
		if !strings.Contains(out, "Gossip of the ring") {
			t.Errorf("the port of gossip is not printed:\n%s", out)
		}
		testwait.Until(t, "b has left", func() bool { return len(jsonAt[pages.RingStatus](t, a+"/status/ring").Members) == 1 })
	})
}

func TestNoRing(t *testing.T) {
	runFor(t, testConfig(t), func(addr map[string]string) {
		tempo := "http://" + addr["ports.tempo"]
		if st := jsonAt[pages.RingStatus](t, tempo+"/status/ring"); st.Enabled || st.Status != nil {
			t.Errorf("%+v", st)
		}
		for _, path := range []string{"/ring/prepare-shutdown", "/ring/forget?name=a"} {
			if code, body := send(t, "POST", tempo+path, ""); code != 404 || !strings.Contains(body, "ring.enabled") {
				t.Errorf("%s: %d %s", path, code, body)
			}
		}
	})
}

func TestRingConfig(t *testing.T) {
	c := ringConfig(t, &s3test.Server{}, "a\n", "")
	c.SetOrigin("ring.join", "clew.yaml")
	c.Storage.ClusterID, c.Ring.Join = "", []string{"host"}
	c.Ring.Keys = append(c.Ring.Keys, "hunter2")
	err := c.Validate()
	if err == nil {
		t.Fatal("accepted")
	}
	for _, want := range []string{"ring.name: ", "ring.join: ", "(clew.yaml)", "ring.keys: key 1", "storage.cluster_id"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in: %v", want, err)
		}
	}
	if strings.Contains(err.Error(), "hunter2") {
		t.Errorf("shows a key: %v", err)
	}
}

// sharedRate pushes more than the tenant may to one of two distributors: its share is half of
// a byte a second.
func sharedRate(t *testing.T, at string) {
	t.Helper()
	body, err := oneSpan(1, "shop").MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	push := func() *http.Response {
		resp, err := http.Post("http://"+at+"/v1/traces", "application/x-protobuf", bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp
	}
	if resp := push(); resp.StatusCode != 200 {
		t.Errorf("the first push: %s", resp.Status)
	}
	resp := push()
	if wait, _ := strconv.Atoi(resp.Header.Get("Retry-After")); resp.StatusCode != 429 || wait < len(body)*3/2 {
		t.Errorf("the second push: %s, try again after %d s, want %d", resp.Status, wait, 2*len(body))
	}
}
