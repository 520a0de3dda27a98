package alertmanager

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// What a real one makes of the alerts is tested in integration.
func TestPost(t *testing.T) {
	got := make(chan string, 8)
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var alerts []Alert
		_ = json.NewDecoder(r.Body).Decode(&alerts)
		switch {
		case strings.HasPrefix(r.URL.Path, "/moved"):
			http.Redirect(w, r, "/login", http.StatusFound)
		case len(alerts) == batchSize:
			http.Error(w, "invalid label set", http.StatusBadRequest)
		default:
			got <- fmt.Sprint(r.URL.Path, " ", len(alerts), " ", r.Header.Get("Authorization"), " ", r.Header.Get("X-Scope-OrgID"))
		}
	}))
	defer s.Close()
	dir := t.TempDir()
	cfg := Config{Timeout: time.Minute, CAFile: filepath.Join(dir, "ca"), BearerTokenFile: filepath.Join(dir, "token")}
	if err := errors.Join(os.WriteFile(cfg.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600),
		os.WriteFile(cfg.BearerTokenFile, []byte("\ufeffsecret\r\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, path := range []string{"/am", "/am/", "/am/api/v2/alerts"} {
		if err := c.Post(t.Context(), s.URL+path, "acme", make([]Alert, batchSize+2)); !errors.Is(err, ErrInvalid) {
			t.Fatalf("%s: %v", path, err)
		}
		if rest := <-got; rest != "/am/api/v2/alerts 2 Bearer secret acme" {
			t.Errorf("%s: behind the refused alerts came %s", path, rest)
		}
	}
	if err := c.Post(t.Context(), s.URL+"/moved", "", make([]Alert, 1)); err == nil || !strings.Contains(err.Error(), "redirects to /login") {
		t.Errorf("a redirect: %v", err)
	}
}

func TestCheck(t *testing.T) {
	for want, c := range map[string]Config{
		"want a URL such as": {URLs: []string{"alertmanager:9093"}},
		"has credentials":    {URLs: []string{"http://me:secret@alertmanager"}},
		"goes with key_file": {CertFile: "a"},
	} {
		if got := fmt.Sprint(c.Check()); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
