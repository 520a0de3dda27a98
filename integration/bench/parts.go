package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"

	"github.com/clewtrace/clew/integration/bench/background"
	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/pages"
	"github.com/clewtrace/clew/integration/bench/peer"
	"github.com/clewtrace/clew/integration/bench/scale"
)

// part is a long benchmark with its own table. It runs only if -run matches its whole name.
type part struct {
	name, what string
	// measure writes Markdown to out incrementally, so that each row appears as soon as it is known.
	measure func(l *lab, out io.Writer) error
}

// parts run one after the other. Each is implemented in its own file.
var parts = []part{
	{"rollups", "PromQL and the service graph: of an hour with 4 million spans, and of 14 days in 1,000 blocks", onRig(scale.RollupsPart)},
	{"ingest", "CPU, bytes and memory of ingest until the spans are in merged blocks, beside those of the binary of -against", ingestPart},
	{"pages", "CPU of the list of services and of the map, beside that of the binary of -against", onRig(pages.Run)},
	{"errors", "the same for the Errors page", onRig(pages.Errors)},
	{"week", "CPU of Breakdown, Usage, Errors, Incidents and the map for a week of -spans, beside that of the binary of -against; -data keeps the spans", onRig(pages.Week)},
	{"peer", "CPU of Jaeger's queries, beside that of the binaries of -peer and -against", onRig(peer.Part)},
	{"slow-bucket", "time, round trips and bytes of cold lookups, searches, metrics and pages, for a day in a bucket 30 ms away", slowBucketPart},
	{"scale", "the five below, half an hour", onRig(scale.WholeDay)},
	{"scale-metrics", "metrics and other queries of all spans: of 1, 3, 10, 30 and 100 million", onRig(scale.OnDay((*scale.Day).Metrics))},
	{"scale-curves", "the same, each in a process that has just started", onRig(scale.OnDay((*scale.Day).Curves))},
	{"scale-searches", "searches that find few, among as many", onRig(scale.OnDay((*scale.Day).Searches))},
	{"scale-duplicates", "counting 100 million spans, some of them duplicates", onRig(scale.OnDay((*scale.Day).Duplicates))},
	{"scale-memory", "resident memory after heavy queries on 100 million spans", onRig(scale.OnDay((*scale.Day).Memory))},
	{"scale-bucket", "the same queries on remote object storage", scaleBucketPart},
	{"growth", "how ingest and queries divide among 3, 9 and 24 ingesters and 1, 4 and 8 queriers, on an idle machine", growthPart},
	{"billion", "the five below: a billion spans of 2,000 services over 14 days, in 4 GiB of memory; over an hour and 25 GB", onRig(scale.OnFortnight((*scale.Billion).Aims, (*scale.Billion).History, (*scale.Billion).NoHistory, (*scale.Billion).Pages, (*scale.Billion).Queries))},
	{"billion-aims", "the start page, a trace by ID and a pasted value", onRig(scale.OnFortnight((*scale.Billion).Aims))},
	{"billion-history", "the pages that show stored incidents, beside the map", onRig(scale.OnFortnight((*scale.Billion).History))},
	{"billion-no-history", "the start page while it must detect its incidents", onRig(scale.OnFortnight((*scale.Billion).NoHistory))},
	{"billion-pages", "the other pages of the web app", onRig(scale.OnFortnight((*scale.Billion).Pages))},
	{"billion-queries", "the queries of scale", onRig(scale.OnFortnight((*scale.Billion).Queries))},
	{"duties", "CPU that remote write and rules add to ingest, 17 minutes", dutiesCPU},
	{"findings", "CPU of findings in the background for 20 minutes, beside that of the binary of -against", onRig(background.Run)},
	{"tenants", "memory, CPU and requests of 5,000 small tenants, idle and active, and the latency below; 55 minutes", tenantsPart},
	{"tenants-idle", "only the rows in which the small tenants are idle, or 50 are active", tenantsRowsPart((*tenantsServer).whileIdleAndSomeActive)},
	{"tenants-active", "only the rows in which all small tenants are active, and then stop", tenantsRowsPart((*tenantsServer).whileActiveAndAfter)},
	{"tenants-latency", "latency of small tenants beside the heaviest queries of a large one", tenantsLatencyPart},
	{"names", "CPU and memory of ingest and of all pages, if every span has a name of its own", namesPart},
	{"ui", "pages of the web app in Chromium, on 400,000 spans", uiPart},
}

// onRig adapts a part that shares no data with others.
func onRig(measure func(*harness.Rig, io.Writer) error) func(*lab, io.Writer) error {
	return func(l *lab, out io.Writer) error { return measure(l.Rig, out) }
}

// named returns the parts that -run names. An empty regexp names none.
func named(run *regexp.Regexp) (out []part) {
	whole := regexp.MustCompile("^(?:" + run.String() + ")$")
	for _, p := range parts {
		if whole.MatchString(p.name) {
			out = append(out, p)
		}
	}
	return out
}

// measureParts runs the parts, and writes their output to stdout and to the -out file.
func (l *lab) measureParts(some []part, stdout io.Writer) (err error) {
	var text bytes.Buffer
	out := io.MultiWriter(stdout, &text)
	for _, p := range some {
		if l.Ctx.Err() != nil {
			break
		}
		fmt.Fprintf(l.Log, "%s: %s\n", p.name, p.what)
		if failed := p.measure(l, out); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", p.name, failed))
		}
	}
	if l.Out != "" {
		if failed := os.WriteFile(l.Out, text.Bytes(), 0o644); failed != nil {
			err = errors.Join(err, fmt.Errorf("-out: %w", failed))
		}
	}
	return errors.Join(err, l.Ctx.Err())
}
