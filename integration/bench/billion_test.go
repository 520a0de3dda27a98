package main

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestBillion runs all pages and queries of the benchmark with few spans, on one real server.
func TestBillion(t *testing.T) {
	effort.Require(t, effort.Soak)
	if runtime.GOOS != "linux" {
		t.Skip("builds and starts the server, and reads /proc")
	}
	dir, out := t.TempDir(), new(bytes.Buffer)
	binary, err := build(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	// With this seed, so few spans have an example in the last hour. The timeout keeps a slow machine from making
	// answers partial, which would not be checked.
	o := &options{seed: 2, dataSize: 60_000, settings: []string{"frontend.query_timeout=2m"}}
	l := &lab{options: o, ctx: t.Context(), dir: dir, binary: binary, began: time.Now(), log: new(bytes.Buffer)}
	if testing.Verbose() {
		l.log = os.Stderr
	}
	keepServer := func(b *billion, _ io.Writer) error { b.keepsServer = true; return nil }
	if err := onFortnight(keepServer, (*billion).aims, (*billion).pages, (*billion).queries, countsErrorsInQuerier)(l, out); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	if n := strings.Count(out.String(), "| right"); n < 30 {
		t.Errorf("only %d rows were checked:\n%s", n, out)
	}
}

// countsErrorsInQuerier fails if the page Errors has fallen back to searches, which cache nothing.
func countsErrorsInQuerier(b *billion, _ io.Writer) error {
	text, err := b.server.get(portTempo, "/metrics", nil)
	if err == nil && !regexp.MustCompile(`(?m)^clew_querier_result_cache_\w+\{[^}]*"error_partials"[^}]*\} [1-9]`).Match(text) {
		err = errors.New("the querier has counted no errors")
	}
	return err
}

func TestJudgeChecksTruncatedAnswers(t *testing.T) {
	wrong := question{}.checkedInPart(func([]byte, interval) error { return errors.New("wrong") })
	for completeness, accepted := range map[string]bool{"": false, "incomplete": true} {
		r := &reply{body: []byte(`{"status": "PARTIAL", "message": "use fewer attributes"}`), header: http.Header{"Clew-Completeness": {completeness}}}
		if err := new(outcome).judge(&wrong, r, nil, interval{}, nil); (err == nil) != accepted {
			t.Errorf("%q: %v", completeness, err)
		}
	}
}

func TestJudge(t *testing.T) {
	wrong := question{}.checked(func([]byte, interval) error { return errors.New("wrong") })
	refusal := &statusError{code: http.StatusBadRequest}
	for _, c := range []struct {
		body     string
		whole    bool
		failed   error
		accepted bool
	}{
		{`{}`, true, nil, false},
		{`{"error": "too much: use a shorter time range"}`, false, refusal, true},
		{`too much`, false, refusal, false},
		{`{"incomplete": "1 of 2 sources could not be read"}`, false, nil, false},
		{`{"status": "PARTIAL", "message": "use fewer attributes"}`, true, nil, true},
		{`{"cut": ["Some are missing."]}`, true, nil, false},
		{`{}`, false, nil, false},
		{`{"warnings": ["the preview is incomplete"]}`, true, nil, false},
	} {
		r := &reply{body: []byte(c.body), whole: c.whole, header: http.Header{"Clew-Completeness": {"incomplete"}}}
		if err := new(outcome).judge(&wrong, r, c.failed, interval{}, nil); (err == nil) != c.accepted {
			t.Errorf("%s: %v", c.body, err)
		}
	}
}
