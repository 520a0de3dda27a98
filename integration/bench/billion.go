package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/fortnight"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// billionSpans is the number of spans if -spans is not set.
	billionSpans = 1_000_000_000
	// billionMemory is the server's memory limit. Its resident memory must stay below it.
	billionMemory = 4 << 30
)

// billionSettings come before those of -set. The retention lets -data be reused for months. It is below 300
// days, because the compactor would otherwise merge the small blocks of a month.
var billionSettings = []string{fmt.Sprintf("memory_limit_bytes=%d", billionMemory), "compactor.retention=7000h"}

// billion is a server with 14 days of spans in blocks.
type billion struct {
	*day
	data *fortnight.Data
	// recent is a trace of the last hour, and old one of the first day.
	recent, old fortnight.Example
	// ranges are the columns of the tables.
	ranges []interval
	// keepsServer saves the time of restarting the server for each cell.
	keepsServer bool
	peak        int64   // the most resident memory of any server
	faults      []error // answers that are wrong, or that lack something without saying what to narrow
}

// onFortnight creates or opens the 14-day dataset, and then prints some tables. It fails if an answer is
// wrong, or if the server exceeds its memory limit.
func onFortnight(tables ...func(*billion, io.Writer) error) func(*lab, io.Writer) error {
	return func(l *lab, out io.Writer) error {
		defer func(given []string) { l.settings = given }(l.settings)
		l.settings = slices.Concat(billionSettings, l.settings)
		b, err := l.newBillion(out)
		if err != nil {
			return err
		}
		defer b.close()
		for _, table := range tables {
			if err := table(b, out); err != nil {
				return err
			}
		}
		fmt.Fprintf(out, "\nPeak resident memory: %s. Load average: %s.\n", gib(b.peak), loadAverage())
		if b.peak > billionMemory {
			b.faults = append(b.faults, fmt.Errorf("the server has used %s of memory", gib(b.peak)))
		}
		return errors.Join(b.faults...)
	}
}

// newBillion opens the dataset in -data. It generates what is missing of it, and lets the compactor build its
// indexes.
func (l *lab) newBillion(out io.Writer) (*billion, error) {
	b := &billion{day: &day{l: l, dir: cmp.Or(l.data, filepath.Join(l.dir, "billion"))}}
	truthDir := filepath.Join(b.dir, "fortnight")
	plan, err := fortnight.KeepPlan(truthDir, fortnight.NewPlan(l.seed, cmp.Or(l.dataSize, billionSpans), l.began))
	if err != nil {
		return nil, err
	}
	if l.dataSize != 0 && l.dataSize != plan.Spans {
		return nil, fmt.Errorf("%s is for %d spans: leave out -spans, or give -data another folder", b.dir, plan.Spans)
	}
	if err := b.generate(plan, truthDir); err != nil {
		return nil, err
	}
	if b.data, err = fortnight.Open(plan, truthDir, plan.Periods()); err != nil {
		return nil, err
	}
	b.to, b.length, b.truth = b.data.To, fortnight.Length, dayTruthOf(plan.Seed, b.data)
	b.ranges = []interval{b.newest(time.Hour), b.newestHours(fortnight.Length)}
	b.recent, b.old = b.data.Example(b.to.Add(-time.Hour), b.to), b.data.Example(b.data.From, b.data.From.Add(24*time.Hour))
	if b.recent.ID == "" {
		return nil, errors.New("the last hour has too few traces: raise -spans")
	}
	if err := b.settleIndexes(); err != nil {
		return nil, err
	}
	return b, b.describe(out)
}

// newestHours is like newest, with steps that begin on whole hours.
func (b *billion) newestHours(length time.Duration) interval {
	in := b.newest(length)
	if in.step > time.Hour {
		if in.step, in.length = 2*time.Hour, length; !b.to.Truncate(in.step).Equal(b.to) {
			in.step = time.Hour
		}
	}
	return in
}

func (b *billion) generate(plan fortnight.Plan, truthDir string) (err error) {
	store, err := local.Open(vfs.OS{}, filepath.ToSlash(filepath.Join(b.dir, storeDir)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	return fortnight.Write(b.l.ctx, plan, store, truthDir, func(period int, m *block.Meta) bool {
		b.l.progress("block %d of %d: %d spans", period+1, plan.Periods(), m.Rows)
		return true
	})
}

// settleIndexes runs the compactor until it has built the trace index, the duplicate index and the edge deltas.
// The compactor rests for nine tenths of the time, so the server is restarted whenever it is idle. The check
// takes long itself, so a file records its success.
func (b *billion) settleIndexes() error {
	done := filepath.Join(b.dir, "fortnight", "settled")
	if _, err := os.Stat(done); err == nil {
		return nil
	}
	for before, stalled := -1, 0; stalled < 3; {
		began := time.Now()
		if err := b.compactUntilIdle(); err != nil {
			return err
		}
		indexed, made, err := b.indexes()
		if err != nil {
			return err
		}
		if stalled++; made != before {
			before, stalled = made, 0
		}
		if indexed && b.compared() && b.corrected(began) {
			return os.WriteFile(done, nil, 0o644)
		}
	}
	return errors.New("the compactor does not complete its indexes: see its logs with -keep")
}

func (b *billion) compactUntilIdle() error {
	s, err := b.l.newServer(b.dir, mergeSoon...)
	if err != nil {
		return err
	}
	defer s.kill()
	last := time.Duration(-1)
	err = s.waitFor(b.l.ctx, "build its indexes", time.Hour, 3*time.Second, func() bool {
		now, err := procCPU(s.pid())
		idle := err == nil && last >= 0 && now-last <= 5*clockTick
		last = now
		return idle
	})
	peak, failed := procPeak(s.pid())
	b.peak = max(b.peak, peak)
	b.l.progress("the compactor has used %s of CPU and %s", seconds(last), gib(peak))
	return cmp.Or(err, failed)
}

// indexes reports whether there is a trace index, and counts the edge deltas and the compared blocks.
func (b *billion) indexes() (indexed bool, made int, err error) {
	err = b.read(func(store backend.Store, list *manifest.State) error {
		log := slog.New(slog.DiscardHandler)
		indexed = traceindex.New(store, log).Of(b.l.ctx, tenant.Single) != nil
		compared := duplicates.NewTables(store, log).Of(b.l.ctx, tenant.Single, list.Blocks)
		deltas, err := corrections.List(b.l.ctx, store, tenant.Single)
		made = len(deltas)
		for _, e := range list.Blocks {
			if compared.Has(e.ID) {
				made++
			}
		}
		return err
	})
	return indexed, made, err
}

func (b *billion) describe(out io.Writer) error {
	_, all := b.data.Last(b.length)
	return b.read(func(_ backend.Store, list *manifest.State) error {
		var bytes uint64
		for _, e := range list.Blocks {
			bytes += e.Bytes()
		}
		_, err := fmt.Fprintf(out, "\nMachine: %s. Load average: %s.\n\n"+
			"%d lean spans of %d services in %d blocks, %.1f GB. They stand for %d spans before sampling. %d spans are in two blocks, and %d fragments of traces are in another block than their root.\n\n"+
			"Each cell: time to the last answer, CPU time and peak resident memory of a server that has just started. Rows that begin with … continue on the same server.\n",
			describeMachine(b.l.dir), loadAverage(), all.Spans.Stored, fortnight.Services, len(list.Blocks), float64(bytes)/1e9, all.Spans.Weighted, b.data.Duplicates, b.data.Continued)
		return err
	})
}

// loadAverage returns the number of threads that wanted a CPU during the last 1, 5 and 15 minutes.
func loadAverage() string {
	text, _ := os.ReadFile("/proc/loadavg")
	if fields := strings.Fields(string(text)); len(fields) >= 3 {
		return strings.Join(fields[:3], ", ")
	}
	return "unknown"
}

// dayTruthOf converts the totals for the checks of scale. Each hour is counted in its first minute, so those
// checks hold for whole hours.
func dayTruthOf(seed uint64, data *fortnight.Data) *dayTruth {
	d := newDayTruth(seed, data.To, data.To.Sub(data.From))
	names := make([]string, fortnight.Services)
	for s := range names {
		names[s] = fortnight.ServiceName(s)
	}
	for h, services := range data.Hours {
		m := &d.Minutes[60*h]
		m.Services = map[string]int64{}
		for s := range services {
			if t := &services[s]; t.Spans.Stored > 0 {
				m.Services[names[s]] = t.Spans.Stored
				m.Spans, m.Errors, m.Servers, m.Calls = m.Spans+t.Spans.Stored, m.Errors+t.Errors.Stored, m.Servers+t.Servers.Stored, m.Calls+t.Calls.Stored
			}
		}
	}
	for u, h := range data.Users {
		if h > 0 {
			d.Users[fortnight.UserID(u)] = 60 * int(h-1)
		}
	}
	return d
}
