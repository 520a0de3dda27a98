// Package pages compares the CPU that two binaries take for the list of services and for the map.
package pages

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/loadgen"
)

// settings stop the background work that would warm the caches or change the data between rounds.
var settings = slices.Concat(harness.HoldBlocks, harness.NoMerges, []string{"limits.findings.retention=0s"})

// A visit asks for a page some times, for a period that ends with the traffic.
type visit struct {
	name   string
	period time.Duration
	times  int
}

// visits follow each other in a process that has just started.
var visits = []visit{{"first", time.Hour, 1}, {"again", time.Hour, 30}, {"then 6 hours", 6 * time.Hour, 1}}

// A scene is traffic that each binary stores in its own format.
type scene struct {
	name    string
	traffic harness.Traffic
	flushed bool
}

// stored is a binary with its data of a scene.
type stored struct {
	rig     harness.Rig
	dataDir string
}

// Run writes a table with a row for each scene, page and visit.
func Run(r *harness.Rig, out io.Writer) error {
	if r.Against == "" {
		return errors.New("name the binary to compare with: -against BINARY")
	}
	fmt.Fprintf(out, "\nMachine: %s. Medians of %d alternating rounds.\n\n", host.Describe(r.Dir), r.Rounds)
	fmt.Fprint(out, "| spans | page | visit | CPU-ms | of the other | ratio | range of the ratio |\n|---|---|---|---|---|---|---|\n")
	for _, system := range loadgen.Fleets {
		traffic := func(spans int64, window time.Duration) harness.Traffic {
			return harness.Traffic{System: system, Seed: r.Seed, Spans: spans, Window: window, End: r.Began}
		}
		for _, s := range []scene{{"live", traffic(r.Spans/3, 10*time.Minute), false}, {"in a block", traffic(r.Spans, 12*time.Hour), true}} {
			if err := s.compare(r, out); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *scene) compare(r *harness.Rig, out io.Writer) error {
	var both [2]stored
	for i, binary := range []string{r.Binary, r.Against} {
		r.Count++ // the copies must not choose the same folder
		both[i].rig = *r
		both[i].rig.Binary = binary
		if err := both[i].fill(s); err != nil {
			return err
		}
	}
	for _, page := range []string{"services", "graph"} {
		rounds := make([][2][]float64, r.Rounds)
		for round := range rounds {
			for _, i := range []int{round % 2, 1 - round%2} {
				var err error
				if rounds[round][i], err = both[i].measure(page); err != nil {
					return err
				}
			}
		}
		s.report(out, page, rounds)
	}
	return nil
}

// report takes the results of measure by round and binary.
func (s *scene) report(out io.Writer, page string, rounds [][2][]float64) {
	for n, v := range visits {
		var own, other, ratios []float64
		for _, round := range rounds {
			own = append(own, round[0][n])
			other = append(other, round[1][n])
			ratios = append(ratios, round[0][n]/round[1][n])
		}
		fmt.Fprintf(out, "| %d of the %s, %s | %s | %s | %.1f | %.1f | %.2f | %.2f to %.2f |\n", s.traffic.Spans, s.traffic.System, s.name, page, v.name,
			harness.Median(own), harness.Median(other), harness.Median(ratios), slices.Min(ratios), slices.Max(ratios))
	}
}

func (d *stored) fill(s *scene) error {
	server, err := d.rig.NewServer("", settings...)
	if err != nil {
		return err
	}
	defer server.Kill() // live spans stay in the WAL
	d.dataDir = server.DataDir
	traffic := s.traffic
	traffic.To = []*harness.Server{server}
	if _, err := d.rig.Send(d.rig.Ctx, traffic); err != nil || !s.flushed {
		return err
	}
	if err := server.Flush(d.rig.Ctx); err != nil {
		return err
	}
	_, err = server.Stop()
	return err
}

// measure starts the binary, and returns the CPU of a request in each visit, in milliseconds.
func (d *stored) measure(page string) (used []float64, err error) {
	server, err := d.rig.NewServer(d.dataDir, settings...)
	if err != nil {
		return nil, err
	}
	defer server.Kill()
	if err := errors.Join(server.WaitRead(d.rig.Ctx), server.WaitQuiet(d.rig.Ctx)); err != nil {
		return nil, err
	}
	for _, v := range visits {
		path := fmt.Sprintf("/api/clew/%s?start=%d&end=%d", page, d.rig.Began.Add(-v.period).UnixMicro(), d.rig.Began.UnixMicro())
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
