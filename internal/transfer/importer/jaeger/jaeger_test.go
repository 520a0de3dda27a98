package jaeger

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/transfer/importer"
	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

var noon = time.Date(2030, 5, 20, 12, 0, 0, 0, time.UTC)

// fake is a Jaeger in which each trace has a span of two services, a millisecond apart.
type fake struct {
	starts   []time.Time // of trace n+1
	legacy   bool        // it has no API v3
	early    bool        // its API v3 answers with an empty body, or in an early form of OTLP
	unlisted bool        // it does not list db
	limit    int         // on its answers, whatever the search asks for
	// fail may answer a search instead.
	fail     func(w http.ResponseWriter, length time.Duration) bool
	requests []time.Time
}

var services = []string{"shop", "db"}

func (f *fake) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	f.requests = append(f.requests, time.Now())
	q := r.URL.Query()
	switch path := strings.TrimPrefix(r.URL.Path, "/jaeger"); {
	case r.Header.Get("X-Tenant") != "acme":
		http.Error(w, "missing tenant header", http.StatusUnauthorized)
	case path == "/api/v3/services" && f.unlisted:
		fmt.Fprint(w, `{"services":["shop"]}`)
	case path == "/api/v3/services" && !f.legacy:
		fmt.Fprint(w, `{"services":["shop","db"]}`)
	case path == "/api/services":
		fmt.Fprint(w, `{"data":["shop","db"],"total":2}`)
	case path == "/api/v3/traces" && !f.legacy && q.Get("query.raw_traces") == "true":
		at := func(name string) time.Time { return it.Must(time.Parse(time.RFC3339Nano, q.Get(name))) }
		f.search(w, false, q.Get("query.service_name"), at("query.start_time_min"), at("query.start_time_max"), q.Get("query.search_depth"))
	case path == "/api/traces" && q.Get("raw") == "true":
		at := func(name string) time.Time { return time.UnixMicro(it.Must(strconv.ParseInt(q.Get(name), 10, 64))) }
		f.search(w, true, q.Get("service"), at("start"), at("end"), q.Get("limit"))
	default:
		fmt.Fprint(w, "<!doctype html>")
	}
	return w.Result(), nil
}

func (f *fake) search(w http.ResponseWriter, legacy bool, service string, from, to time.Time, depth string) {
	if f.fail != nil && f.fail(w, to.Sub(from)) {
		return
	}
	var found []string
	for i, start := range f.starts {
		at := start.Add(time.Duration(slices.Index(services, service)) * time.Millisecond)
		if at.Before(from) || !at.Before(to) || len(found) == it.Must(strconv.Atoi(depth)) || f.limit > 0 && len(found) == f.limit {
			continue
		}
		var spans []string
		for n, name := range services {
			at := start.Add(time.Duration(n) * time.Millisecond)
			if legacy {
				spans = append(spans, fmt.Sprintf(`{"traceID":"%x","spanID":"%d","operationName":"work","startTime":%d,"duration":1000,"process":{"serviceName":%q}}`, i+1, n+1, at.UnixMicro(), name))
			} else {
				spans = append(spans, fmt.Sprintf(`{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":%q}}]},"scopeSpans":[{"spans":[`+
					`{"traceId":"%032x","spanId":"%016x","name":"work","startTimeUnixNano":"%d","endTimeUnixNano":"%d"}]}]}`, name, i+1, n+1, at.UnixNano(), at.UnixNano()+1e6))
			}
		}
		if found = append(found, strings.Join(spans, ",")); legacy {
			found[len(found)-1] = `{"traceID":"1","spans":[` + found[len(found)-1] + "]}"
		}
	}
	switch {
	case legacy:
		fmt.Fprintf(w, `{"data":[%s],"errors":null}`, strings.Join(found, ","))
	case f.early && len(found) == 0:
	case f.early:
		fmt.Fprintf(w, `{"result":{"resourceSpans":[%s]}}`, strings.ReplaceAll(strings.Join(found, ","), "scopeSpans", "instrumentationLibrarySpans"))
	case len(found) == 0:
		http.Error(w, `{"error":{"httpCode":404,"message":"No traces found"}}`, http.StatusNotFound)
	default:
		fmt.Fprintf(w, `{"result":{"resourceSpans":[%s]}}`, strings.Join(found, ","))
	}
}

func (f *fake) all() (otlp []byte) {
	for i, start := range f.starts {
		for n, name := range services {
			otlp = append(otlp, it.Request(name, it.Span(uint64(i+1), uint64(n+1), start.Add(time.Duration(n)*time.Millisecond)))...)
		}
	}
	return otlp
}

// traffic has a burst, a steady period, and traces at the ends of windows.
func traffic() (starts []time.Time) {
	for n := range 60 {
		starts = append(starts, noon.Add(10*time.Minute+time.Duration(n)*time.Millisecond), noon.Add(time.Duration(n)*107*time.Second))
	}
	return append(starts, noon.Add(time.Hour), noon.Add(time.Hour-time.Microsecond), noon.Add(30*time.Minute))
}

func (f *fake) options() Options {
	return Options{URL: it.Must(url.Parse("http://jaeger.test/jaeger")), Client: &http.Client{Transport: f}, Header: http.Header{"X-Tenant": {"acme"}}, Rate: 4, Depth: 20}
}

// read reads three hours, and returns the errors of the units.
func (f *fake) read(t *testing.T) (out *it.Output, errs []error) {
	s, out := it.Must(Open(t.Context(), f.options())), &it.Output{}
	for _, u := range slices.Backward(it.Must(s.Units(importer.Range{From: importer.Nanos(noon), To: importer.Nanos(noon.Add(3 * time.Hour))}))) {
		if err := u.Read(t.Context(), u.Times, out); err != nil {
			errs = append(errs, err)
		}
	}
	return out, errs
}

func TestReadsEveryTraceOnceAtTheRate(t *testing.T) {
	busy := 0
	for name, f := range map[string]*fake{
		"v3":                 {},
		"early v3":           {early: true},
		"legacy":             {legacy: true},
		"a limit of its own": {limit: 12},
		"slow on long searches": {fail: func(w http.ResponseWriter, length time.Duration) bool {
			if length > 20*time.Minute {
				w.WriteHeader(http.StatusGatewayTimeout)
			}
			return length > 20*time.Minute
		}},
		"busy": {fail: func(w http.ResponseWriter, _ time.Duration) bool {
			if busy++; busy%3 == 0 {
				w.WriteHeader(http.StatusTooManyRequests)
			}
			return busy%3 == 0
		}},
	} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				f.starts = traffic()
				out, errs := f.read(t)
				if len(errs) > 0 || len(out.Problems) > 0 || len(f.requests) > 400 {
					t.Errorf("%v, %q, in %d requests", errs, out.Problems, len(f.requests))
				}
				it.SameSpans(t, out.OTLP, f.all())
				for i := 1; i < len(f.requests); i++ {
					if gap := f.requests[i].Sub(f.requests[i-1]); gap < 249*time.Millisecond {
						t.Fatalf("request %d follows after %v", i, gap)
					}
				}
			})
		})
	}
}

func TestNamesWhatItCannotRead(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		f := &fake{starts: slices.Repeat([]time.Time{noon.Add(time.Second + 500*time.Microsecond)}, 25)}
		if out, _ := f.read(t); len(out.Problems) == 0 || !strings.Contains(out.Problems[0], "millisecond from 2030-05-20T12:00:0") {
			t.Errorf("more traces in a millisecond than a search returns: %q", out.Problems)
		}

		f.fail = func(w http.ResponseWriter, _ time.Duration) bool {
			http.Error(w, "index is closed", http.StatusInternalServerError)
			return true
		}
		_, errs := f.read(t)
		if len(errs) != 6 || !strings.Contains(errs[0].Error(), "index is closed") || errors.Is(errs[0], importer.ErrSourceDown) || !errors.Is(errs[maxFailures-1], importer.ErrSourceDown) {
			t.Errorf("a failing database: %v", errs)
		}

		f.fail = func(w http.ResponseWriter, _ time.Duration) bool {
			http.Error(w, "no such page", http.StatusNotFound)
			return true
		}
		if _, errs := f.read(t); len(errs) != 6 {
			t.Errorf("a proxy's 404 counts as an empty answer: %v", errs)
		}

		o := f.options()
		o.URL.Path = "/other"
		if _, err := Open(t.Context(), o); err == nil || !strings.Contains(err.Error(), "give the URL of Jaeger's UI") {
			t.Errorf("a wrong path: %v", err)
		}
		o.Header = nil
		if _, err := Open(t.Context(), o); err == nil || !strings.Contains(err.Error(), "--header") {
			t.Errorf("without the tenant: %v", err)
		}
	})
}
