package scale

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

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestBillion runs all pages and queries of the benchmark with few spans, on one real server.
func TestBillion(t *testing.T) {
	effort.Require(t, effort.Soak)
	if runtime.GOOS != "linux" {
		t.Skip("builds and starts the server, and reads /proc")
	}
	dir, out := t.TempDir(), new(bytes.Buffer)
	binary, err := harness.Build(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	// With this seed, so few spans have an example in the last hour. The timeout keeps a slow machine from making
	// answers partial, which would not be checked.
	o := &harness.Options{Seed: 2, DataSize: 60_000, Settings: []string{"frontend.query_timeout=2m"}}
	l := &harness.Rig{Options: o, Ctx: t.Context(), Dir: dir, Binary: binary, Began: time.Now(), Log: new(bytes.Buffer)}
	if testing.Verbose() {
		l.Log = os.Stderr
	}
	keepServer := func(b *Billion, _ io.Writer) error { b.keepsServer = true; return nil }
	if err := OnFortnight(keepServer, (*Billion).NoHistory, (*Billion).History, (*Billion).Aims, (*Billion).Pages, (*Billion).Queries, countsErrorsInQuerier)(l, out); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	if n := strings.Count(out.String(), "| right"); n < 50 {
		t.Errorf("only %d rows were checked:\n%s", n, out)
	}
}

// countsErrorsInQuerier fails if the page Errors has fallen back to searches, which cache nothing.
func countsErrorsInQuerier(b *Billion, _ io.Writer) error {
	text, err := b.server.Get(harness.PortTempo, "/metrics", nil)
	if err == nil && !regexp.MustCompile(`(?m)^clew_querier_result_cache_\w+\{[^}]*"error_partials"[^}]*\} [1-9]`).Match(text) {
		err = errors.New("the querier has counted no errors")
	}
	return err
}

func TestJudgeChecksTruncatedAnswers(t *testing.T) {
	wrong := Question{}.checkedInPart(func([]byte, Interval) error { return errors.New("wrong") })
	for completeness, accepted := range map[string]bool{"": false, "incomplete": true} {
		r := &harness.Reply{Body: []byte(`{"status": "PARTIAL", "message": "use fewer attributes"}`), Header: http.Header{"Clew-Completeness": {completeness}}}
		if err := new(outcome).judge(&wrong, r, nil, Interval{}, nil); (err == nil) != accepted {
			t.Errorf("%q: %v", completeness, err)
		}
	}
}

func TestJudge(t *testing.T) {
	wrong := Question{}.checked(func([]byte, Interval) error { return errors.New("wrong") })
	refusal := &harness.StatusError{Code: http.StatusBadRequest}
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
		r := &harness.Reply{Body: []byte(c.body), Whole: c.whole, Header: http.Header{"Clew-Completeness": {"incomplete"}}}
		if err := new(outcome).judge(&wrong, r, c.failed, Interval{}, nil); (err == nil) != c.accepted {
			t.Errorf("%s: %v", c.body, err)
		}
	}
}

func TestPagesNeedWholeAnswers(t *testing.T) {
	const limited = `{"error": "the time range has more spans than this query can read in time; try the last 3 days of the range"}`
	for _, c := range []struct {
		body, completeness              string
		refused, mayBeRefused, accepted bool
	}{
		{body: `{}`, accepted: true},
		{body: `{"cut": ["3 groups are left out: one answer has the 200 most frequent. Ask for less time."]}`, accepted: true},
		{body: `{"cut": ["The statements are estimated from a part of the stored spans."]}`, accepted: true},
		{body: `{"cut": ["one answer has the 200 most frequent", "Only the newest calls were counted. Choose a shorter time range."]}`},
		{body: `{"incomplete": "a sample of the sources could not be read; use a shorter time range"}`, completeness: "incomplete; timeout"},
		{body: `{"warnings": ["the preview covers only the most recent part of the week: narrow the query"]}`},
		{body: limited, refused: true},
		{body: limited, refused: true, mayBeRefused: true, accepted: true},
		{body: `{"error": "the query ran out of time: use a shorter time range"}`, refused: true, mayBeRefused: true},
	} {
		r := &harness.Reply{Body: []byte(c.body), Whole: c.completeness == "", Header: http.Header{"Clew-Completeness": {c.completeness}}}
		var q Question
		if c.mayBeRefused {
			q = q.orRefused(tooLong)
		}
		err := requireWhole(&q, r, c.refused)
		if (err == nil) != c.accepted {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
