package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// namesRun is what one server used for one kind of span names.
type namesRun struct {
	server                        *harness.Server
	ingest, livePages, blockPages time.Duration // CPU
	ingestPeak, peak              int64
	byPage                        []time.Duration // CPU of each of pageNames, on live spans and on blocks
}

// namesPart compares traffic in which every span has a name of its own with the same traffic without IDs
// in its names.
func namesPart(l *lab, out io.Writer) error {
	var runs [2][]namesRun
	for range l.Runs {
		pair, err := l.namesRun()
		if err != nil {
			return err
		}
		for kind, r := range pair {
			runs[kind] = append(runs[kind], *r)
		}
	}
	fmt.Fprintf(out, "%d spans; medians of %d runs. The target is a ratio of at most 2.\n\n", l.Spans, l.Runs)
	fmt.Fprint(out, "| | Plain names | A name for each span | Ratio |\n|---|---|---|---|\n")
	type figure struct {
		what, format string
		of           func(namesRun) float64
	}
	rows := []figure{
		{"CPU of ingest, until all spans are in blocks", "%.2f s", func(r namesRun) float64 { return r.ingest.Seconds() }},
		{"Peak memory until the last acknowledgement", "%.0f MiB", func(r namesRun) float64 { return float64(r.ingestPeak >> 20) }},
		{"CPU of all pages, on live spans", "%.2f s", func(r namesRun) float64 { return r.livePages.Seconds() }},
		{"CPU of all pages, on blocks", "%.2f s", func(r namesRun) float64 { return r.blockPages.Seconds() }},
		{"CPU in total", "%.2f s", func(r namesRun) float64 { return (r.ingest + r.livePages + r.blockPages).Seconds() }},
		{"Peak memory in total", "%.0f MiB", func(r namesRun) float64 { return float64(r.peak >> 20) }},
	}
	for page, name := range pageNames {
		rows = append(rows, figure{"CPU of the page: " + name, "%.2f s", func(r namesRun) float64 { return r.byPage[page].Seconds() }})
	}
	for _, row := range rows {
		var medians [2]float64
		for kind := range runs {
			var values []float64
			for _, r := range runs[kind] {
				values = append(values, row.of(r))
			}
			medians[kind] = harness.Median(values)
		}
		fmt.Fprintf(out, "| %s | "+row.format+" | "+row.format+" | %.2f |\n", row.what, medians[0], medians[1], medians[1]/medians[0])
	}
	return nil
}

// namesRun sends spans to two new servers, one with plain names and one with IDs in them, and opens the
// pages before and after the spans are flushed. Both servers do each step at the same time, so that other
// load on the machine affects them alike.
func (l *lab) namesRun() (pair [2]*namesRun, err error) {
	for kind := range pair {
		s, err := l.NewServer("")
		if err != nil {
			return pair, err
		}
		defer l.Discard(s)
		pair[kind] = &namesRun{server: s, byPage: make([]time.Duration, len(pageNames))}
	}
	measure := func(cpu *time.Duration, r *namesRun, step func() error) error {
		used, err := harness.CPUOf(r.server, step)
		*cpu += used
		return err
	}
	pages := func(r *namesRun) func() error {
		to := l.Began.Truncate(time.Minute).Add(time.Minute) // the pages of the last hour ask for whole minutes
		return func() error { return l.openPages(r.server, to.Add(-time.Hour), to, r.byPage) }
	}
	for _, step := range []func(kind int, r *namesRun) error{
		func(_ int, r *namesRun) error { return r.server.WaitRead(l.Ctx) },
		func(kind int, r *namesRun) error {
			return measure(&r.ingest, r, func() (err error) {
				t := harness.Traffic{To: []*harness.Server{r.server}, Seed: l.Seed, Spans: l.Spans, IDsInNames: float64(kind), Window: 50 * time.Minute, End: l.Began}
				if _, err = l.Send(l.Ctx, t); err == nil {
					r.ingestPeak, err = host.Peak(r.server.PID())
				}
				return err
			})
		},
		func(_ int, r *namesRun) error { return measure(&r.livePages, r, pages(r)) },
		func(_ int, r *namesRun) error {
			return measure(&r.ingest, r, func() error { return r.server.Flush(l.Ctx) })
		},
		func(_ int, r *namesRun) error { return measure(&r.blockPages, r, pages(r)) },
		func(_ int, r *namesRun) (err error) {
			r.peak, err = host.Peak(r.server.PID())
			return err
		},
	} {
		var both errgroup.Group
		for kind, r := range pair {
			both.Go(func() error { return step(kind, r) })
		}
		if err := both.Wait(); err != nil {
			return pair, err
		}
	}
	return pair, nil
}

// pageNames lists the pages of the web app that openPages opens.
var pageNames = []string{"Services", "a service, and Map", "Errors", "Explore", "Search, a trace, and Compare"}

// openPages sends the requests that the pages of the web app send, and adds the CPU time of each page to
// byPage. Pages share the caches, so a request that several of them send costs most on the first.
func (l *lab) openPages(s *harness.Server, from, to time.Time, byPage []time.Duration) (err error) {
	page := 0
	ask := func(path string, params ...string) (body []byte) {
		v := url.Values{"start": {from.UTC().Format(time.RFC3339)}, "end": {to.UTC().Format(time.RFC3339)}}
		for i := 0; i < len(params); i += 2 {
			v.Set(params[i], params[i+1])
		}
		cpu, failed := harness.CPUOf(s, func() (err error) {
			body, err = s.Get(harness.PortJaeger, path+"?"+v.Encode(), nil)
			return err
		})
		byPage[page] += cpu
		err = errors.Join(err, failed)
		return body
	}
	// This service runs two versions, so its page has to read spans.
	const service, spans = "checkout", "{ kind = server }"
	ask("/api/clew/services")
	ask("/api/clew/findings", "causes", "true")
	ask("/api/clew/deployments")
	page++
	ask("/api/clew/services", "service", service)
	ask("/api/clew/findings", "causes", "true", "service", service)
	ask("/api/clew/versions", "service", service)
	ask("/api/clew/graph", "service", service)
	ask("/api/clew/search", "service", service, "sort", "slowest")
	ask("/api/clew/graph")
	page++
	ask("/api/clew/errors", "stacks", "true")
	page++
	ask("/tempo/api/v2/search/tags")
	ask("/tempo/api/metrics/query_range", "q", spans+" | histogram_over_time(duration) by (status)", "step", "60s", "exemplars", "0")
	ask("/tempo/api/metrics/query", "q", spans+" | count_over_time() by (span:operation) | topk(10)")
	ask("/api/clew/differences", "q", spans, "selection", "{ status = error }", "limit", "50")
	page++
	ask("/api/v3/services")
	ask("/api/clew/operations", "service", service)
	var found struct{ Traces []struct{ TraceID string } }
	if failed := json.Unmarshal(ask("/api/clew/search", "service", service), &found); failed != nil || len(found.Traces) < 2 {
		return errors.Join(err, failed, errors.New("the search found fewer than two traces"))
	}
	ask("/api/v3/traces/" + found.Traces[0].TraceID)
	ask("/api/clew/compare", "a", found.Traces[0].TraceID, "b", found.Traces[1].TraceID)
	return err
}
