package sharedflags

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

func parseServer(args ...string) (*Server, error) {
	s := &Server{URL: "default"}
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	s.Register(f, "the server")
	return s, f.Parse(args)
}

func TestSince(t *testing.T) {
	for args, want := range map[string]string{
		"--since 0":                 "now",
		"--since 1h":                "now-1h",
		"--since 1h --start now-1h": "now-1h",
		"--since 1h --since 2h":     "now-2h",
		"--since 1h --start now-2h": "--since means the same",
		"--start now-2h --since 1h": "--start means the same",
	} {
		var r Range
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		f.SetOutput(io.Discard)
		r.Register(f, "", "")
		Since(f, "now")
		err := f.Parse(strings.Fields(args))
		if err == nil && r.Start != want || err != nil && (want[0] != '-' || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %q, %v; want %q", args, r.Start, err, want)
		}
	}
}

func TestHeader(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	err := os.WriteFile(file, []byte("\ufeffsecret\r\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"map[Authorization:[Bearer secret]]":                   {"--token-file", file},
		"map[Authorization:[Bearer secret] X-Scope-Orgid:[a]]": {"--token", "Bearer secret", "--tenant", "a", "--header", "x-scope-orgid: a"},
		"--token and --header name different tokens":           {"--token", "secret", "--header", "Authorization=Basic secret"},
		"--tenant and --header name different tenants":         {"--tenant", "a", "--header", "X-Scope-OrgID=b"},
		"give only one of --token and --token-file":            {"--token", "secret", "--token-file", file},
		"--header: want key=value":                             {"--header", "secret"},
	} {
		s, _ := parseServer(args...)
		header, err := s.Header()
		if fmt.Sprint(header) != want && fmt.Sprint(err) != want {
			t.Errorf("%q: %v, %v; want %s", args, header, err, want)
		}
	}
}

func TestPreferTenant(t *testing.T) {
	s, _ := parseServer("--tenant", "a", "--header", "x-scope-orgid=b", "--header", "k=v")
	var warnings strings.Builder
	s.PreferTenant(&warnings)
	header, err := s.Header()
	if fmt.Sprint(header, err) != "map[K:[v] X-Scope-Orgid:[a]] <nil>" || !strings.Contains(warnings.String(), "different tenants") {
		t.Errorf("got %v, %v and the warning %q", header, err, warnings.String())
	}
}

func TestTempoPrefixOfALateServer(t *testing.T) {
	var asked atomic.Int32
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) == 1 {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		fmt.Fprint(w, "echo")
	}))
	defer app.Close()
	s := &Server{URL: app.URL}
	got := fmt.Sprintf("%q", []string{s.TempoPrefix(t.Context()), s.TempoPrefix(t.Context()), s.TempoPrefix(t.Context())})
	if got != `["" "/tempo" "/tempo"]` || asked.Load() != 2 {
		t.Errorf("got %s in %d requests", got, asked.Load())
	}
}

func TestRange(t *testing.T) {
	now := time.Unix(1e9, 0)
	for r, want := range map[Range]string{
		{}:                          "0 0 <nil>",
		{"now-1h", "now"}:           "999996400 1000000000 <nil>",
		{"2001-09-09", ""}:          "999993600 0 <nil>",
		{"now", "now-1h"}:           "--end must be after --start",
		{"", "0"}:                   "--end must be after --start",
		{"yesterday", ""}:           `--start "yesterday": use a time such as`,
		{"", "2001-09-09 01:00:00"}: "is ambiguous",
	} {
		within, err := r.Parse(now)
		got := fmt.Sprintln(within.Start/1e9, within.End/1e9, err)
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", r, got, want)
		}
	}
}
