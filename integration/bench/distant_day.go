package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/integration/bench/scale"
	"github.com/clewtrace/clew/internal/wait"
)

// dayBlocks is the number of blocks of the day in the slow bucket.
const dayBlocks = 24

// coldQuestion is some requests that a client sends together.
type coldQuestion struct {
	name    string
	queries []query
}

func (b *dataset) coldQuestions() []coldQuestion {
	const service = "?service=checkout"
	return []coldQuestion{
		{"A trace by ID", []query{b.knownTempo()}},
		{"An unknown trace ID", []query{b.unknownTempo()}},
		{"The 20 newest traces by service and operation", []query{b.newestOfOperation()}},
		{"The same by service and HTTP status", []query{b.newestWith500()}},
		{"All traces of a service with HTTP status 500", []query{b.allWith500()}},
		{"The list of services", []query{b.tagValues("resource.service.name", 1)}},
		{"A rate by service, with exemplars", []query{b.metricsInSteps(`{ } | rate() by (resource.service.name)`, 5*time.Minute)}},
		{"Start page", b.page("services", "services?", "namespaces?recent=true", "deployments?")},
		{"Map", b.page("edges", "graph?", "namespaces?recent=true")},
		{"Errors", b.page("groups", "errors?stacks=true&echoes=true", "namespaces?recent=true")},
		{"A service, with its release checks", b.page("services", "services"+service, "deployments"+service, "versions"+service, "graph"+service)},
	}
}

// page returns the requests of a page of the web app for the whole dataset. The first answer must list something under key.
func (b *dataset) page(key string, routes ...string) (queries []query) {
	for i, route := range append(routes, "environments?limit=20", "llm?exists=true") {
		path := fmt.Sprintf("/api/clew/%s&start=%d&end=%d", route, b.from.UnixMicro(), b.to.UnixMicro())
		check := func(_ int, body []byte, err error) (int, error) {
			if err != nil || i > 0 {
				return 0, err
			}
			listed, err := scale.Listed(key)(body)
			if err == nil && listed == 0 {
				err = fmt.Errorf("%s: no %s", route, key)
			}
			return listed, err
		}
		queries = append(queries, query{port: harness.PortJaeger, path: func(int) string { return path }, check: check})
	}
	return queries
}

// slowBucketPart asks about a day in a bucket with added latency. Each question is the first of a process with empty caches.
func slowBucketPart(l *lab, out io.Writer) error {
	spans := 2 * l.Spans
	perBlock := int(spans / dayBlocks)
	cut, err := l.cut(blockPlan{name: "day", spans: spans, perSecond: float64(spans) / (23 * time.Hour).Seconds(), least: perBlock, most: perBlock})
	if err != nil {
		return err
	}
	r, err := l.newRemote(cut)
	if err != nil {
		return err
	}
	r.place.settings = append(r.place.settings, "compactor.block_bytes=1MiB", "limits.findings.retention=0s") // the blocks stay apart
	if err := l.awaitIndexes(r.place); err != nil {
		return err
	}
	d, err := l.moveAway(r)
	if err != nil {
		return err
	}
	defer d.close()
	fmt.Fprintf(out, "\nMachine: %s. %d spans in %d blocks, %v away. Medians of %d rounds.\n\n", host.Describe(l.Dir), cut.Spans, d.blocks, distance, l.Rounds)
	fmt.Fprint(out, "| Cold | ms | Round trips in sequence | Requests | MB | CPU-ms |\n|---|---|---|---|---|---|\n")
	for _, q := range d.coldQuestions() {
		var ms, trips, requests, megabytes, cpu []float64
		for round := range l.Rounds {
			if err := d.restart(l); err != nil {
				return err
			}
			a, err := d.ask(l, round, q.queries...)
			if err != nil {
				return fmt.Errorf("%s: %w", q.name, err)
			}
			ms, trips, cpu = append(ms, a.ms), append(trips, float64(a.rounds)), append(cpu, a.cpu)
			requests, megabytes = append(requests, a.requests), append(megabytes, a.bytes/1e6)
		}
		fmt.Fprintf(out, "| %s | %.0f | %.0f | %.0f | %.1f | %.0f |\n", q.name,
			harness.Median(ms), harness.Median(trips), harness.Median(requests), harness.Median(megabytes), harness.Median(cpu))
	}
	return nil
}

// awaitIndexes lets a compactor store the indexes across blocks and the summaries. It rests between these tasks, unless it has
// just started.
func (l *lab) awaitIndexes(p *storeLocation) error {
	var before []string
	for {
		s, err := l.NewServer(p.dataDir, slices.Concat(p.settings, harness.MergeSoon)...)
		if err != nil {
			return err
		}
		wait.Sleep(l.Ctx, 5*time.Second)
		if err := s.WaitQuiet(l.Ctx); err != nil {
			s.Kill()
			return err
		}
		if _, err := s.Stop(); err != nil {
			return err
		}
		keys, err := p.keys(l.Ctx)
		if err != nil || slices.Equal(keys, before) {
			return err
		}
		before = keys
	}
}
