// Package pages compares the CPU that two binaries take for pages of the UI.
package pages

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/loadgen"
)

// quiet stops the background work that would warm the caches or change the data between rounds.
var quiet = slices.Concat(harness.NoMerges, []string{"limits.findings.retention=0s"})

// held also keeps spans live until they are flushed.
var held = slices.Concat(harness.HoldBlocks, quiet)

// A visit asks for a page some times, for a period that ends with the traffic.
type visit struct {
	name   string
	period time.Duration
	times  int
}

// A page is a route of Clew's API with its parameters, apart from the time range.
type page struct{ name, route, params string }

// A scene is traffic that each binary stores in its own format, and what is asked about it.
type scene struct {
	name     string
	traffic  harness.Traffic
	flushed  bool
	settings []string
	pages    []page
	// summarized are asked for once the blocks have their summaries for Usage.
	summarized []page
	// folder, unless it is empty, keeps the data for later runs.
	folder string
	// Each tour has visits that follow each other in a process that has just started.
	tours [][]visit
}

// stored is a binary with its data of a scene.
type stored struct {
	rig     harness.Rig
	dataDir string
}

// Run measures the list of services and the map, on live spans and on a block.
func Run(r *harness.Rig, out io.Writer) error {
	pages := []page{{"services", "services", ""}, {"graph", "graph", ""}}
	tours := [][]visit{{{"first", time.Hour, 1}, {"again", time.Hour, 30}, {"then 6 hours", 6 * time.Hour, 1}}}
	return liveAndInBlock(r, out, pages, tours)
}

// Errors measures that page on the data of Run.
func Errors(r *harness.Rig, out io.Writer) error {
	pages := []page{{"Errors", "errors", "stacks=true"}, {"Errors and their propagation", "errors", "stacks=true&echoes=true"}}
	return liveAndInBlock(r, out, pages, [][]visit{{{"first", time.Hour, 1}, {"again", time.Hour, 2}}})
}

func liveAndInBlock(r *harness.Rig, out io.Writer, pages []page, tours [][]visit) error {
	var scenes []scene
	for _, system := range []loadgen.Fleet{loadgen.Shop, loadgen.Mesh} {
		traffic := func(spans int64, window time.Duration) harness.Traffic {
			return harness.Traffic{System: system, Seed: r.Seed, Spans: spans, Window: window, End: r.Began}
		}
		scenes = append(scenes,
			scene{name: "live", traffic: traffic(r.Spans/3, 10*time.Minute), settings: held, pages: pages, tours: tours},
			scene{name: "in a block", traffic: traffic(r.Spans, 12*time.Hour), flushed: true, settings: held, pages: pages, tours: tours})
	}
	return writeTable(r, out, scenes...)
}

// Week measures the pages that read spans, on a week of blocks without an incident history. The blocks have no
// summaries, unless a row says so.
func Week(r *harness.Rig, out io.Writer) error {
	const week = 7 * 24 * time.Hour
	return writeTable(r, out, scene{
		name:    "in a week",
		traffic: harness.Traffic{System: loadgen.Shop, Seed: r.Seed, Spans: r.Spans, Window: week, End: r.Began},
		flushed: true,
		folder:  r.Data,
		// Blocks are cut only by size, so that they do not depend on the speed of the machine.
		settings: slices.Concat(quiet, []string{"compactor.retention=7000h", "compactor.corrections_interval=0s", "ingester.block.max_age=1h", "ingester.block.max_idle=1h"}),
		pages: []page{
			{"Breakdown of checkout", "breakdown", "service=checkout"},
			{"Usage", "usage", ""},
			{"Errors", "errors", "stacks=true"},
			{"Errors and their propagation", "errors", "stacks=true&echoes=true"},
			{"Incidents", "incidents", "examine=true"},
			{"Map", "graph", ""},
		},
		summarized: []page{{"Usage with summaries", "usage", ""}},
		tours:      [][]visit{{{"last hour", time.Hour, 1}}, {{"7 days", week, 1}, {"7 days again", week, 1}}},
	})
}

// writeTable writes a row for each scene, page and visit.
func writeTable(r *harness.Rig, out io.Writer, scenes ...scene) error {
	if r.Against == "" {
		return errors.New("name the binary to compare with: -against BINARY")
	}
	fmt.Fprintf(out, "\nMachine: %s. Medians of %d alternating rounds.\n\n", host.Describe(r.Dir), r.Rounds)
	fmt.Fprint(out, "| spans | page | visit | CPU-ms | of the other | ratio | range of the ratio |\n|---|---|---|---|---|---|---|\n")
	for i := range scenes {
		if err := scenes[i].compare(r, out); err != nil {
			return err
		}
	}
	return nil
}

func (s *scene) compare(r *harness.Rig, out io.Writer) error {
	var both [2]stored
	for i, binary := range []string{r.Binary, r.Against} {
		dir, err := os.MkdirTemp(r.Dir, "scene-") // a copy of the rig would otherwise choose the same folders as the rig
		if err != nil {
			return err
		}
		both[i].rig = *r
		both[i].rig.Binary, both[i].rig.Dir = binary, dir
	}
	if err := s.fill(r, &both); err != nil {
		return err
	}
	isLeftOut := func(p page) bool { return r.Rows != nil && !r.Rows.MatchString(p.name) }
	err := s.comparePages(r, out, &both, slices.DeleteFunc(slices.Clone(s.pages), isLeftOut))
	summarized := slices.DeleteFunc(slices.Clone(s.summarized), isLeftOut)
	if err != nil || len(summarized) == 0 {
		return err
	}
	for i := range both {
		if err := both[i].summarize(); err != nil {
			return err
		}
	}
	return s.comparePages(r, out, &both, summarized)
}

func (s *scene) comparePages(r *harness.Rig, out io.Writer, both *[2]stored, pages []page) error {
	for _, page := range pages {
		rounds := make([][2][]float64, r.Rounds)
		for round := range rounds {
			for _, i := range []int{round % 2, 1 - round%2} {
				for _, tour := range s.tours {
					used, err := both[i].measure(s, page, tour)
					if err != nil {
						return err
					}
					rounds[round][i] = append(rounds[round][i], used...)
				}
			}
		}
		s.report(out, page.name, rounds)
	}
	return nil
}

// report takes the results of measure by round and binary.
func (s *scene) report(out io.Writer, page string, rounds [][2][]float64) {
	for n, v := range slices.Concat(s.tours...) {
		var own, other, ratios []float64
		for _, round := range rounds {
			own = append(own, round[0][n])
			other = append(other, round[1][n])
			ratios = append(ratios, round[0][n]/round[1][n])
		}
		fmt.Fprintf(out, "| %d of the %s, %s | %s | %s | %.1f | %.1f | %.3f | %.2f to %.2f |\n", s.traffic.Spans, s.traffic.System, s.name, page, v.name,
			harness.Median(own), harness.Median(other), harness.Median(ratios), slices.Min(ratios), slices.Max(ratios))
	}
}

// measure starts the binary, and returns the CPU of a request in each visit, in milliseconds.
func (d *stored) measure(s *scene, p page, visits []visit) (used []float64, err error) {
	server, err := d.rig.NewServer(d.dataDir, s.settings...)
	if err != nil {
		return nil, err
	}
	defer server.Kill()
	if err := errors.Join(server.WaitRead(d.rig.Ctx), server.WaitQuiet(d.rig.Ctx)); err != nil {
		return nil, err
	}
	for _, v := range visits {
		path := fmt.Sprintf("/api/clew/%s?start=%d&end=%d&%s", p.route, s.traffic.End.Add(-v.period).UnixMicro(), s.traffic.End.UnixMicro(), p.params)
		cpu, err := harness.CPUOf(server, func() (err error) {
			for i := 0; i < v.times && err == nil; i++ {
				_, err = server.Get(harness.PortJaeger, path, nil)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		used = append(used, 1000*cpu.Seconds()/float64(v.times))
	}
	return used, nil
}
