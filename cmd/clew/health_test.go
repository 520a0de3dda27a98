package main

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// inbox is a transport that accepts every request, and keeps its body.
type inbox chan string

func (in inbox) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	in <- string(body)
	return httptest.NewRecorder().Result(), err
}

// The process starts during the outage, so it knows no tenant. It restarts as the outage ends.
func TestReceiversLearnOfABucketOutage(t *testing.T) {
	t.Setenv("GOGC", "100") // as in withIdleTenants
	defer func(usual http.RoundTripper) { http.DefaultTransport = usual }(http.DefaultTransport)
	testwait.Bubble(t, func(t *testing.T) {
		pager := make(inbox, 10)
		transport := new(http.Transport)
		transport.RegisterProtocol("http", pager)
		http.DefaultTransport = transport
		v := newVirtualClew(t)
		v.c.Storage.Backend, v.c.Ruler.ReceiversFile = "s3", filepath.Join(t.TempDir(), "receivers.yaml")
		v.check(os.WriteFile(v.c.Ruler.ReceiversFile, []byte(`{receivers: [{name: pager, webhook: {url: "http://127.0.0.1:1/"}}], routes: [{receivers: [pager], tenants: [shop]}]}`), 0o600))
		var works atomic.Bool
		v.bucket.Around = func(_, _ string, do func() error) error {
			if !works.Load() {
				return errors.New("the bucket is down")
			}
			return do()
		}
		v.start()
		defer func() { v.stop() }()
		for _, status := range []string{"firing", "resolved"} {
			time.Sleep(3 * time.Minute)
			if len(pager) != 1 {
				t.Fatalf("%d messages, want one that is %s", len(pager), status)
			}
			message := <-pager
			for _, want := range []string{`"status":"` + status, `"kind":"stalled"`, `"severity":"critical"`, `"tenant":"*"`} {
				if !strings.Contains(message, want) {
					t.Errorf("the message lacks %s: %s", want, message)
				}
			}
			if text, ok := (&ops{process: v.process}).readiness(); !ok {
				t.Error(text)
			}
			works.Store(true)
			v.stop()
			v.start()
		}
	})
}

func TestAlertmanagerLearnsOfABucketOutage(t *testing.T) {
	t.Setenv("GOGC", "100") // as in withIdleTenants
	posts := make(chan string, 100)
	alertmanager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		posts <- string(body)
		w.Header().Set("Connection", "close") // the virtual clock stands still while a connection is open
	}))
	defer alertmanager.Close()
	testwait.Bubble(t, func(t *testing.T) {
		v := newVirtualClew(t)
		v.c.Storage.Backend, v.c.Ruler.Alertmanager.URLs = "s3", []string{alertmanager.URL}
		v.bucket.Around = func(string, string, func() error) error { return errors.New("the bucket is down") }
		v.start()
		defer v.stop()
		time.Sleep(3 * time.Minute)
	})
	if len(posts) == 0 {
		t.Fatal("Alertmanager has got nothing")
	}
	if post := <-posts; !strings.Contains(post, `"kind":"stalled"`) || !strings.Contains(post, "Clew cannot watch") {
		t.Error(post)
	}
}
