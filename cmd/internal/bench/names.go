package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"time"
)

// namesRun is what one server used for one kind of span names.
type namesRun struct {
	ingest, livePages, blockPages time.Duration // CPU
	ingestPeak, peak              int64
}

// namesPart compares traffic in which every span has a name of its own with the same traffic without IDs
// in its names.
func namesPart(l *lab, out io.Writer) error {
	var runs [2][]namesRun
	for range l.runs {
		for kind, share := range []float64{0, 1} {
			r, err := l.namesRun(share)
			if err != nil {
				return fmt.Errorf("with IDs in %.0f %% of the names: %w", 100*share, err)
			}
			runs[kind] = append(runs[kind], r)
		}
	}
	fmt.Fprintf(out, "%d spans; medians of %d runs. The target for the last two rows is a ratio of at most 2.\n\n", l.spans, l.runs)
	fmt.Fprint(out, "| | Plain names | A name for each span | Ratio |\n|---|---|---|---|\n")
	for _, row := range []struct {
		what, format string
		of           func(namesRun) float64
	}{
		{"CPU of ingest, until all spans are in blocks", "%.2f s", func(r namesRun) float64 { return r.ingest.Seconds() }},
		{"Peak memory until the last acknowledgement", "%.0f MiB", func(r namesRun) float64 { return float64(r.ingestPeak >> 20) }},
		{"CPU of all pages, on live spans", "%.2f s", func(r namesRun) float64 { return r.livePages.Seconds() }},
		{"CPU of all pages, on blocks", "%.2f s", func(r namesRun) float64 { return r.blockPages.Seconds() }},
		{"CPU in total", "%.2f s", func(r namesRun) float64 { return (r.ingest + r.livePages + r.blockPages).Seconds() }},
		{"Peak memory in total", "%.0f MiB", func(r namesRun) float64 { return float64(r.peak >> 20) }},
	} {
		var medians [2]float64
		for kind := range runs {
			var values []float64
			for _, r := range runs[kind] {
				values = append(values, row.of(r))
			}
			medians[kind] = median(values)
		}
		fmt.Fprintf(out, "| %s | "+row.format+" | "+row.format+" | %.2f |\n", row.what, medians[0], medians[1], medians[1]/medians[0])
	}
	return nil
}

// namesRun sends spans to a new server, and opens the pages before and after they are flushed.
func (l *lab) namesRun(idsInNames float64) (r namesRun, err error) {
	s, err := l.newServer("")
	if err != nil {
		return r, err
	}
	defer l.discard(s)
	t := traffic{to: []*server{s}, seed: l.seed, spans: l.spans, idsInNames: idsInNames, window: 50 * time.Minute, end: l.began}
	pages := func() error { return l.openPages(s, t.end.Add(-time.Hour), t.end) }
	for _, step := range []struct {
		cpu *time.Duration
		run func() error
	}{
		{new(time.Duration), func() error { return s.waitRead(l.ctx) }},
		{&r.ingest, func() (err error) {
			if _, err = l.send(l.ctx, t); err == nil {
				r.ingestPeak, err = procPeak(s.pid())
			}
			return err
		}},
		{&r.livePages, pages},
		{&r.ingest, func() error { return s.flush(l.ctx) }},
		{&r.blockPages, pages},
	} {
		cpu, err := cpuOf(s, step.run)
		if err != nil {
			return r, err
		}
		*step.cpu += cpu
		peak, _ := procPeak(s.pid())
		l.progress("%.2f CPU-s, peak %d MiB", cpu.Seconds(), peak>>20)
	}
	r.peak, err = procPeak(s.pid())
	return r, err
}

// cpuOf returns the CPU time that a server uses during a call.
func cpuOf(s *server, call func() error) (time.Duration, error) {
	before, err := procCPU(s.pid())
	if err == nil {
		err = call()
	}
	after, failed := procCPU(s.pid())
	return after - before, errors.Join(err, failed)
}

// openPages sends the requests that the pages of the web app send.
func (l *lab) openPages(s *server, from, to time.Time) (err error) {
	ask := func(path string, params ...string) (body []byte) {
		v := url.Values{"start": {from.UTC().Format(time.RFC3339)}, "end": {to.UTC().Format(time.RFC3339)}}
		for i := 0; i < len(params); i += 2 {
			v.Set(params[i], params[i+1])
		}
		cpu, failed := cpuOf(s, func() (err error) {
			body, err = s.get(portJaeger, path+"?"+v.Encode(), nil)
			return err
		})
		if err = errors.Join(err, failed); cpu >= 50*time.Millisecond {
			l.progress("  %.2f CPU-s: %s %q", cpu.Seconds(), path, params)
		}
		return body
	}
	const service, spans = "storefront", "{ kind = server }"
	ask("/api/v3/services")
	ask("/api/clew/services")
	ask("/api/clew/findings", "causes", "true")
	ask("/api/clew/deployments")
	ask("/api/clew/services", "service", service)
	ask("/api/clew/versions", "service", service)
	ask("/api/clew/graph")
	ask("/api/clew/errors", "stacks", "true")
	ask("/api/v3/operations", "service", service)
	ask("/tempo/api/v2/search/tags")
	ask("/tempo/api/metrics/query_range", "q", spans+" | histogram_over_time(duration) by (status)", "step", "60s", "exemplars", "0")
	ask("/tempo/api/metrics/query", "q", spans+" | count_over_time() by (span:operation) | topk(10)")
	ask("/api/clew/differences", "q", spans, "selection", "{ status = error }", "limit", "50")
	var found struct{ Traces []struct{ TraceID string } }
	if failed := json.Unmarshal(ask("/api/clew/search", "service", service), &found); failed != nil || len(found.Traces) < 2 {
		return errors.Join(err, failed, errors.New("the search found fewer than two traces"))
	}
	ask("/api/v3/traces/" + found.Traces[0].TraceID)
	ask("/api/clew/compare", "a", found.Traces[0].TraceID, "b", found.Traces[1].TraceID)
	return err
}
