package frontend

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// serve answers one request at /x with handler h.
func serve(t *testing.T, cfg Config, o Options, r *http.Request, h func(f *Frontend, w http.ResponseWriter, r *http.Request)) *httptest.ResponseRecorder {
	t.Helper()
	f := New(cfg, o)
	mux := http.NewServeMux()
	mux.HandleFunc("/x", f.Route("/x", func(w http.ResponseWriter, r *http.Request) { h(f, w, r) }))
	w := httptest.NewRecorder()
	f.Wrap("test", mux).ServeHTTP(w, r)
	return w
}

func TestTenant(t *testing.T) {
	for _, tc := range []struct {
		name, header string
		multi        bool
		code         int
		body         string
	}{
		{"off", "", false, 200, "single-tenant"},
		{"off, header ignored", "a/b", false, 200, "single-tenant"},
		{"on", "team-a", true, 200, "team-a"},
		{"on, missing", "", true, 401, "no org id"},
		{"on, invalid", "a/b", true, 400, "tenant"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := httptest.NewRequest("GET", "/x", nil)
			r.Header.Set(tenant.Header, tc.header)
			w := serve(t, DefaultConfig(), Options{Multitenancy: tc.multi}, r, func(_ *Frontend, w http.ResponseWriter, r *http.Request) {
				id, _ := tenant.FromContext(r.Context())
				fmt.Fprint(w, id)
			})
			if w.Code != tc.code || !strings.Contains(w.Body.String(), tc.body) {
				t.Errorf("got %d %q, want %d %q", w.Code, w.Body, tc.code, tc.body)
			}
		})
	}
}

type ownStatus int

func (s ownStatus) Error() string   { return "own" }
func (s ownStatus) HTTPStatus() int { return int(s) }

func TestStatus(t *testing.T) {
	gone, leave := context.WithCancel(context.Background())
	leave()
	short := DefaultConfig()
	short.QueryTimeout = time.Millisecond
	wait := func(r *http.Request) error { <-r.Context().Done(); return context.Cause(r.Context()) }
	for _, tc := range []struct {
		name string
		cfg  Config
		ctx  context.Context
		err  func(r *http.Request) error
		want int
	}{
		{"bad parameter", DefaultConfig(), context.Background(), func(*http.Request) error { return fmt.Errorf("x: %w", BadParam("limit", "bad")) }, 400},
		{"own status", DefaultConfig(), context.Background(), func(*http.Request) error { return ownStatus(422) }, 422},
		{"absurd own status", DefaultConfig(), context.Background(), func(*http.Request) error { return ownStatus(7) }, 500},
		{"other", DefaultConfig(), context.Background(), func(*http.Request) error { return errors.New("disk") }, 500},
		{"timeout", short, context.Background(), wait, 504},
		{"a deadline further down", DefaultConfig(), context.Background(), func(*http.Request) error { return context.DeadlineExceeded }, 504},
		{"client gone", DefaultConfig(), gone, wait, 499},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := httptest.NewRequest("GET", "/x", nil).WithContext(tc.ctx)
			w := serve(t, tc.cfg, Options{}, r, func(f *Frontend, w http.ResponseWriter, r *http.Request) {
				code, msg := f.Status(r, tc.err(r))
				http.Error(w, msg, code)
			})
			if w.Code != tc.want {
				t.Errorf("got %d %q, want %d", w.Code, w.Body, tc.want)
			}
		})
	}
}

func TestRequestWithoutAnAnswerOffersAShorterRange(t *testing.T) {
	cfg := DefaultConfig()
	cfg.QueryTimeout = time.Millisecond
	f := New(cfg, Options{})
	wait := func(_ http.ResponseWriter, r *http.Request) error { <-r.Context().Done(); return r.Context().Err() }
	h := f.Wrap("test", f.Handle("/x", wait, http.Error))
	for query, want := range map[string][2]string{
		"start=1700000000&end=1700604800":                     {"1d", "; try the last 24 hours of the range"},
		"start=2026-01-02T00:00:00Z&end=2026-01-02T07:00:00Z": {"3h", "; try the last 3 hours of the range"},
		"start=1700000000000000&end=1700000900000000":         {"7m", "; try the last 7 minutes of the range"},
		"start=1700000000":                                    {"1d", "; try the last 24 hours of the range"},
		"start=1700000000&end=1700000060":                     {"", "frontend.query_timeout"},
		"start=1700000000&end=1600000000":                     {"", "frontend.query_timeout"},
		"":                                                    {"", "frontend.query_timeout"},
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", "/x?"+query, nil))
		if w.Code != http.StatusGatewayTimeout || w.Header().Get(OfferHeader) != want[0] || !strings.HasSuffix(w.Body.String(), want[1]+"\n") {
			t.Errorf("%q: %d, offer %q, %q; want 504 and %q", query, w.Code, w.Header().Get(OfferHeader), w.Body, want)
		}
	}
}

func TestPanicIsAnsweredAndCounted(t *testing.T) {
	reg := prometheus.NewRegistry()
	m := NewMetrics(reg)
	r := httptest.NewRequest("GET", "/x", nil)
	r.Header.Set("Accept-Encoding", "gzip")
	w := serve(t, DefaultConfig(), Options{Metrics: m}, r, func(*Frontend, http.ResponseWriter, *http.Request) { panic("boom") })
	if w.Code != 500 || strings.Contains(w.Body.String(), "boom") {
		t.Errorf("got %d %q", w.Code, w.Body)
	}
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		switch f.GetName() {
		case "clew_frontend_panics_total":
			if n := f.Metric[0].GetCounter().GetValue(); n != 1 {
				t.Errorf("%v panics counted, want 1", n)
			}
		case "clew_frontend_in_flight_requests":
			if n := f.Metric[0].GetGauge().GetValue(); n != 0 {
				t.Errorf("%v requests in flight, want 0", n)
			}
		}
	}
}

// A broken answer must not look whole.
func TestPanicInTheMiddleBreaksTheConnection(t *testing.T) {
	f := New(DefaultConfig(), Options{})
	srv := httptest.NewServer(f.Wrap("test", f.Route("/", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		for range 10 {
			fmt.Fprint(w, strings.Repeat("x", 10_000))
			http.NewResponseController(w).Flush()
		}
		panic("boom")
	})))
	defer srv.Close()
	resp, err := srv.Client().Get(srv.URL)
	if err != nil {
		return
	}
	defer resp.Body.Close()
	buf := make([]byte, 1<<20)
	for {
		if _, err = resp.Body.Read(buf); err != nil {
			break
		}
	}
	if err.Error() == "EOF" {
		t.Error("the client was told that the answer is complete")
	}
}

func TestLimitsAndMetrics(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MaxURLBytes = 1024
	reg := prometheus.NewRegistry()
	m := NewMetrics(reg)
	ok := func(_ *Frontend, w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "ok") }
	if w := serve(t, cfg, Options{Metrics: m}, httptest.NewRequest("GET", "/x?q="+strings.Repeat("a", 2000), nil), ok); w.Code != 414 {
		t.Errorf("long URL: %d", w.Code)
	}
	if w := serve(t, cfg, Options{Metrics: m}, httptest.NewRequest("GET", "/y", nil), ok); w.Code != 404 {
		t.Errorf("unknown path: %d", w.Code)
	}
	serve(t, cfg, Options{Metrics: m}, httptest.NewRequest("GET", "/x", nil), ok)
	for _, c := range []storage.Completeness{{}, {Replaying: true}, {Replaying: true, Failed: make([]storage.FailedSource, 1)}} {
		serve(t, cfg, Options{Metrics: m}, httptest.NewRequest("GET", "/x", nil), func(_ *Frontend, w http.ResponseWriter, _ *http.Request) { SetCompleteness(w.Header(), &c) })
		New(cfg, Options{Metrics: m}).Call(t.Context(), "grpc", "x", Caller{}, "", func(ctx context.Context) error { addQueryStats(ctx, &c, 1); return nil })
	}
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "clew_frontend_incomplete_answers_total" {
			var got []string
			for _, m := range f.Metric {
				got = append(got, fmt.Sprint(m.Label[0].GetValue(), m.Label[1].GetValue(), m.Counter.GetValue()))
			}
			if fmt.Sprint(got) != "[grpcfailed1 grpcreplaying1 testfailed1 testreplaying1]" {
				t.Errorf("incomplete answers: %v", got)
			}
		}
		if f.GetName() == "clew_frontend_request_seconds" && len(f.Metric) != 4 {
			t.Errorf("%d series of durations, want 4", len(f.Metric))
		}
	}
}

func TestCompression(t *testing.T) {
	r := httptest.NewRequest("GET", "/x", nil)
	r.Header.Set("Accept-Encoding", "gzip")
	w := serve(t, DefaultConfig(), Options{}, r, func(_ *Frontend, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, "%q", strings.Repeat("a", 5000))
	})
	if w.Header().Get("Content-Encoding") != "gzip" || w.Body.Len() > 500 {
		t.Errorf("encoding %q, %d bytes", w.Header().Get("Content-Encoding"), w.Body.Len())
	}
}

// An answer that lacks sources for want of time says what to narrow.
func TestOutOfTimeSaysWhatToNarrow(t *testing.T) {
	for reason, advised := range map[error]bool{
		storage.ErrNoTime:   true,
		storage.ErrAskAgain: true,
		fmt.Errorf("%w: %w", storage.ErrAbandoned, context.DeadlineExceeded): true,
		errors.New("checksum mismatch"):                                      false,
	} {
		c, h := storage.Completeness{SourcesPlanned: 9, Failed: []storage.FailedSource{storage.Failure("block", reason)}}, http.Header{}
		SetCompleteness(h, &c)
		if msg, header := IncompleteMessage(&c), h.Get(CompletenessHeader); strings.Contains(msg, "shorter time range") != advised || strings.Contains(header, `; timeout; advice="use a shorter time range`) != advised {
			t.Errorf("%s: message %q, header %q", reason, msg, header)
		}
	}
}

// A limit on memory or bytes gives advice too, once, and also if the message has no room for that source.
func TestLimitSaysWhatToNarrow(t *testing.T) {
	limit := storage.OlderTraces("would read more than 1GiB; use a shorter time range, or filter")
	for _, damaged := range []int{0, maxSourcesNamed} {
		c, h := storage.Completeness{SourcesPlanned: 9, Failed: append(make([]storage.FailedSource, damaged), limit)}, http.Header{}
		SetCompleteness(h, &c)
		if msg, header := IncompleteMessage(&c), h.Get(CompletenessHeader); strings.Count(msg, "shorter time range") != 1 || !strings.HasSuffix(header, `; advice="use a shorter time range"`) {
			t.Errorf("message %q, header %q", msg, header)
		}
	}
}

// The kind of a failure decides whether a message ends with advice, whatever the reasons say.
func TestAdviceDoesNotDependOnReasons(t *testing.T) {
	damaged := storage.Failure("block", errors.New(storage.AdviceShorterRange+", or raise frontend.query_timeout"))
	for _, kind := range []storage.FailureKind{storage.FailureNoTime, storage.FailureLimit} {
		c := storage.Completeness{Failed: append(slices.Repeat([]storage.FailedSource{damaged}, maxSourcesNamed), storage.FailedSource{Kind: kind})}
		if message := IncompleteMessage(&c); !strings.HasSuffix(message, "could not be read; "+Advice(&c)) {
			t.Errorf("kind %d: %s", kind, message)
		}
	}
}

// A namespace-restricted user gets the same advice, without the details.
func TestRestrictedUserLearnsWhatToNarrow(t *testing.T) {
	hide := func(kind storage.FailureKind) *storage.Completeness {
		return new(redact.Parse("shop").Completeness(storage.Completeness{SourcesPlanned: 777, Failed: []storage.FailedSource{{Name: "777", Reason: "777", Kind: kind}}}))
	}
	for _, kind := range []storage.FailureKind{storage.FailureNoTime, storage.FailureUnfinished, storage.FailureLimit, storage.FailureOlderTraces} {
		c, h := storage.MergeCompleteness(hide(storage.FailureOther), hide(kind)), http.Header{}
		SetCompleteness(h, &c)
		for _, text := range []string{IncompleteMessage(&c), h.Get(CompletenessHeader)} {
			if !strings.Contains(text, "shorter time range") || strings.ContainsAny(text, "0123456789") {
				t.Errorf("kind %d: %s", kind, text)
			}
		}
	}
}

// The counts of an answer add up, however its queries overlap, and whatever else it names as missing.
func TestCountsOfSourcesAddUp(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var all storage.Completeness
		names := map[string]bool{}
		for range 1 + rng.IntN(4) {
			one, first := storage.Completeness{SourcesPlanned: 1 + rng.IntN(13)}, rng.IntN(20)
			for i := range one.SourcesPlanned {
				if rng.IntN(3) == 0 {
					one.SourcesRead++
				} else {
					one.Failed = append(one.Failed, storage.FailedSource{Name: fmt.Sprint("block ", first+i)})
				}
			}
			if all = storage.MergeCompleteness(&all, &one); all.SourcesRead+all.SourcesPruned+len(all.Failed) > all.SourcesPlanned {
				t.Fatalf("merged: %+v", all)
			}
			for _, f := range one.Failed {
				names[f.Name] = true
			}
		}
		all.Failed = append(all.Failed, storage.FailedSource{Name: "duplicates"}, storage.FailedSource{Name: "a querier"})
		h := http.Header{}
		SetCompleteness(h, &all)
		var planned, read, pruned, failed int
		_, err := fmt.Sscanf(h.Get(CompletenessHeader), "incomplete; planned=%d; read=%d; pruned=%d; failed=%d", &planned, &read, &pruned, &failed)
		if msg := IncompleteMessage(&all); err != nil || failed != len(names)+2 || read+pruned+failed > planned || !strings.Contains(msg, fmt.Sprintf(" %d of %d sources", failed, planned)) {
			t.Fatalf("%s: %s: %v", h.Get(CompletenessHeader), msg, err)
		}
	}
}

// Queries over different times have different sources. No more of those can fail than were planned.
func TestMergedFailuresOfDifferentSources(t *testing.T) {
	c := storage.MergeCompleteness(&storage.Completeness{SourcesPlanned: 2, Failed: []storage.FailedSource{{Name: "a"}, {Name: "b"}}},
		&storage.Completeness{SourcesPlanned: 2, Failed: []storage.FailedSource{{Name: "b"}, {Name: "c"}}})
	if msg := IncompleteMessage(&c); !strings.Contains(msg, "3 of 3 sources") {
		t.Error(msg)
	}
}

func TestCompleteness(t *testing.T) {
	c := storage.Completeness{SourcesPlanned: 9, SourcesRead: 2, Replaying: true, Gets: 7, Bytes: 1234}
	for i := range 7 {
		c.Failed = append(c.Failed, storage.FailedSource{Name: fmt.Sprint("block", i), Reason: "timeout"})
	}
	h := http.Header{}
	SetCompleteness(h, &c)
	if got, want := h.Get(CompletenessHeader), "incomplete; planned=9; read=2; pruned=0; failed=7; replaying"; got != want {
		t.Errorf("header %q, want %q", got, want)
	}
	if got, want := h.Get(ReadsHeader), "gets=7; bytes=1234"; got != want {
		t.Errorf("reads %q, want %q", got, want)
	}
	msg := IncompleteMessage(&c)
	if !strings.Contains(msg, "7 of 9 sources") || !strings.Contains(msg, "block0 (timeout)") || !strings.Contains(msg, "and 2 more") {
		t.Errorf("message %q", msg)
	}
	if both := storage.MergeCompleteness(&c, &storage.Completeness{Failed: c.Failed[:1]}); len(both.Failed) != 7 || !both.Replaying || both.Gets != 7 {
		t.Errorf("both: %+v", both)
	}
	whole := storage.Completeness{}
	SetCompleteness(h, &whole)
	if IncompleteMessage(&whole) != "" || h.Get(ReadsHeader) != "gets=0; bytes=0" {
		t.Error("a complete answer lacks something")
	}
}

func TestConfigValidate(t *testing.T) {
	ok := DefaultConfig()
	if err := ok.Validate(); err != nil {
		t.Fatal(err)
	}
	for key, spoil := range map[string]func(*Config){
		"query_timeout":    func(c *Config) { c.QueryTimeout = 0 },
		"max_results":      func(c *Config) { c.MaxResults = 0 },
		"max_trace_ids":    func(c *Config) { c.MaxTraceIDs = 0 },
		"max_url_bytes":    func(c *Config) { c.MaxURLBytes = 1 },
		"max_upload_bytes": func(c *Config) { c.MaxUploadBytes = 1 },
	} {
		c := DefaultConfig()
		spoil(&c)
		if err := c.Validate(); err == nil || !strings.HasPrefix(err.Error(), key+":") {
			t.Errorf("%s: got error %v", key, err)
		}
	}
}
