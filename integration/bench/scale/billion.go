package scale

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

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/integration/bench/fortnight"
	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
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
	// truthFolder, in the data folder, has what was generated.
	truthFolder = "fortnight"
)

// billionSettings come before those of -set. The retention lets -data be reused for months. It is below 300
// days, because the compactor would otherwise merge the small blocks of a month. No server that is measured runs until
// its first round of detection, which would change the incident history.
var billionSettings = []string{fmt.Sprintf("memory_limit_bytes=%d", billionMemory), "compactor.retention=7000h",
	"limits.findings.retention=7000h", "findings.history_interval=30m"}

// Billion is a server with 14 days of spans in blocks.
type Billion struct {
	*Day
	data *fortnight.Data
	// recent is a trace of the last hour, and old one of the first day.
	recent, old fortnight.Example
	// ranges are the columns of the tables.
	ranges []Interval
}

// OnFortnight creates or opens the 14-day dataset, and then prints some tables. It fails if an answer is
// wrong, if a page gets no whole answer, or if the server exceeds its memory limit.
func OnFortnight(tables ...func(*Billion, io.Writer) error) func(*harness.Rig, io.Writer) error {
	return func(l *harness.Rig, out io.Writer) error {
		defer func(given []string) { l.Settings = given }(l.Settings)
		l.Settings = slices.Concat(billionSettings, l.Settings)
		b, err := newBillion(l, out)
		if err != nil {
			return err
		}
		defer b.Close()
		for _, table := range tables {
			if err := table(b, out); err != nil {
				return err
			}
		}
		fmt.Fprintf(out, "\nPeak resident memory: %s. Load average: %s.\n", harness.GiB(b.peak), loadAverage())
		if b.peak > billionMemory {
			b.faults = append(b.faults, fmt.Errorf("the server has used %s of memory", harness.GiB(b.peak)))
		}
		return errors.Join(b.faults...)
	}
}

// newBillion opens the dataset in -data. It generates what is missing of it, and lets the compactor build its
// indexes.
func newBillion(l *harness.Rig, out io.Writer) (*Billion, error) {
	b := &Billion{Day: &Day{l: l, dir: cmp.Or(l.Data, filepath.Join(l.Dir, "billion"))}}
	truthDir := filepath.Join(b.dir, truthFolder)
	plan, err := fortnight.KeepPlan(truthDir, fortnight.NewPlan(l.Seed, cmp.Or(l.DataSize, billionSpans), l.Began))
	if err != nil {
		return nil, err
	}
	if l.DataSize != 0 && l.DataSize != plan.Spans {
		return nil, fmt.Errorf("%s is for %d spans: leave out -spans, or give -data another folder", b.dir, plan.Spans)
	}
	periods, err := b.generate(plan)
	if err != nil {
		return nil, err
	}
	if b.data, err = fortnight.Open(plan, truthDir, periods); err != nil {
		return nil, err
	}
	b.to, b.Length, b.Truth = b.data.To, fortnight.Length, dayTruthOf(plan.Seed, b.data)
	b.ranges = []Interval{b.Newest(time.Hour), b.newestHours(fortnight.Length)}
	b.recent, b.old = b.data.Example(b.to.Add(-time.Hour), b.to), b.data.Example(b.data.From, b.data.From.Add(24*time.Hour))
	if b.recent.ID == "" {
		return nil, errors.New("the last hour has too few traces: raise -spans")
	}
	if err := b.settleIndexes(periods); err != nil {
		return nil, err
	}
	if err := b.addOther(); err != nil {
		return nil, err
	}
	if err := b.writeHistory(false); err != nil {
		return nil, err
	}
	return b, b.describe(out)
}

// table returns a table of the last hour and of 14 days, with the timeout that users get.
func (b *Billion) table(title string) *queryTable {
	timeout := "frontend.query_timeout=" + frontend.DefaultConfig().QueryTimeout.String()
	return &queryTable{day: b.Day, title: title, columns: b.ranges, cold: true, settings: []string{timeout}}
}

// pageAims are the times in which a page should answer for the last hour, and for 14 days.
var pageAims = []time.Duration{time.Second, 3 * time.Second}

// measurePages prints a table of pages.
func (b *Billion) measurePages(out io.Writer, visits ...[]visit) error {
	return b.table("page").run(out, asPages(slices.Concat(visits...)))
}

// asPages marks visits as pages. One that has no aims of its own gets pageAims.
func asPages(all []visit) []visit {
	for i := range all {
		all[i].isPage = true
		if all[i].aim == nil {
			all[i].aim = pageAims
		}
	}
	return all
}

// newestHours is like Newest, with steps that begin on whole hours.
func (b *Billion) newestHours(length time.Duration) Interval {
	in := b.Newest(length)
	if in.Step > time.Hour {
		if in.Step, in.Length = 2*time.Hour, length; !b.to.Truncate(in.Step).Equal(b.to) {
			in.Step = time.Hour
		}
	}
	return in
}

// generate writes the blocks that are missing, up to -blocks, and returns how many the store then has.
func (d *Day) generate(plan fortnight.Plan) (periods int, err error) {
	truthDir := filepath.Join(d.dir, truthFolder)
	if err := os.MkdirAll(truthDir, 0o755); err != nil {
		return 0, err
	}
	store, err := local.Open(vfs.OS{}, filepath.ToSlash(filepath.Join(d.dir, harness.StoreDir)))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	wanted := min(cmp.Or(d.l.Blocks, plan.Periods()), plan.Periods())
	return fortnight.Write(d.l.Ctx, plan, wanted, store, truthDir, func(period int, m *block.Meta) {
		d.l.Progress("block %d of %d: %d spans", period+1, wanted, m.Rows)
	})
}

// settleIndexes runs the compactor until it has built the trace index, the duplicate index, the edge deltas and the
// summaries. The compactor rests for nine tenths of the time, so the server is restarted whenever it is idle. The
// check takes long itself, so a file records its success.
func (b *Billion) settleIndexes(periods int) error {
	done := filepath.Join(b.dir, truthFolder, fmt.Sprintf("summarized-%d", periods))
	if _, err := os.Stat(done); err == nil {
		return nil
	}
	for before, stalled := -1, 0; stalled < 3; {
		began := time.Now()
		if _, err := b.compactUntilIdle(); err != nil {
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

// unindexedBlocks is the number of blocks up to which the compactor builds no trace index.
const unindexedBlocks = 8

// indexes reports whether there is a trace index if one is due, and counts the edge deltas and the compared blocks.
func (b *Billion) indexes() (indexed bool, made int, err error) {
	err = b.Read(func(store backend.Store, list *manifest.State) error {
		log := slog.New(slog.DiscardHandler)
		indexed = len(list.Blocks) <= unindexedBlocks || traceindex.New(store, log).Of(b.l.Ctx, tenant.Single) != nil
		compared := duplicates.NewTables(store, log).Of(b.l.Ctx, tenant.Single, list.Blocks)
		deltas, err := corrections.List(b.l.Ctx, store, tenant.Single)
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

func (b *Billion) describe(out io.Writer) error {
	_, all := b.data.Last(b.Length)
	return b.Read(func(_ backend.Store, list *manifest.State) error {
		var bytes uint64
		for _, e := range list.Blocks {
			bytes += e.Bytes()
		}
		_, err := fmt.Fprintf(out, "\nMachine: %s. Load average: %s.\n\n"+
			"%d lean spans of %d services in %d blocks, %.1f GB. They stand for %d spans before sampling. %d spans are in two blocks, and %d fragments of traces are in another block than their root.\n\n"+
			"%s Each server has just started, and rows that begin with … continue on the same server.\n",
			host.Describe(b.l.Dir), loadAverage(), all.Spans.Stored, fortnight.Services, len(list.Blocks), float64(bytes)/1e9, all.Spans.Weighted, b.data.Duplicates, b.data.Continued, legend)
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
