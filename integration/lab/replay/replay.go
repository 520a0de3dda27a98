// Package replay feeds traffic to Clew on a virtual clock, and reports what people were told about its faults.
//
//	Read, Traffic ─► Recording ─► distributor ─► ingester ─► incidents.Keeper ─┬► notifier ─► inbox ─┬► Report
//	folder.go        recording.go                                              └► stored record ─────┘  judge.go
//	traffic.go                                                                    stored.go  inbox.go   report.go, text.go
//
// The components are those of a single process with the default configuration, and with notifications turned on. There
// is no compactor, which changes no answer. Computing takes no virtual time, so a delay is only that of the intervals
// and the thresholds.
//
// The page of each delay is opened in each of its forms and at the end (pages.go), and compared with its title (titles.go).
//
// Each fault must page, may page or must not. A recording says which, and for generated traffic it follows from the harm
// at the entries (demand.go). paging.go compares the pages with that, and scores.go sums up many reports.
//
// A Campaign replays drills with many seeds: faults and harmless events (drills.go) in a very small system (kiosk.go,
// scene.go). The calm traffic before them is stored once for each seed (past.go).
//
// A test of generated faults compares reports:
//
//	traffic := replay.NewTraffic(seed, 40*time.Minute)
//	faults := traffic.RandomFaults(3, 15*time.Minute, 3*time.Minute, 90*time.Second)
//	together := traffic.Run(t, faults...)
//	for i, f := range faults {
//		alone := traffic.Run(t, f)
//		compare(together.Faults[i].Incident(), alone.Faults[0].Incident())
//	}
//
// Traffic.Changes and Recording.With add ordinary life, such as probes and sidecars, which should change no report.
//
// integration/replay is the command.
package replay

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/ruler"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	// lookInterval is how often the record is read. It is shorter than a round, so that no form of an incident is missed.
	lookInterval = 20 * time.Second
	// deliveryTime is how long the messages of a round take to reach the receivers, at most.
	deliveryTime = 5 * time.Second
	// receiversReload is long, because the file never changes, and the default costs a twentieth of a small replay.
	receiversReload = maxLength
)

// Options change a replay. The zero value gives the defaults.
type Options struct {
	// Lead is how long Clew runs before the first push. It moves the rounds of the detection within their minute.
	Lead time.Duration
	// Limits, if not nil, changes the limits of the tenant.
	Limits func(*limits.Config)
	// Past, if not nil, is the traffic before the recording.
	Past *Past
	// SkipTitles saves the work of comparing titles with their pages.
	SkipTitles bool
}

// Run replays a recording, which it does not modify. It ends with the traffic, because what follows would be a
// silence of all services. It has its own virtual clock, so call it outside lab.At, and in no parallel test.
// It fails the test if a title contradicts the breakdown on its page.
func Run(t *testing.T, r *Recording, o Options) *Report {
	t.Helper()
	if len(r.Pushes) == 0 {
		t.Fatal("the recording has no pushes")
	}
	cfg := limits.DefaultConfig()
	cfg.Findings.Notify = true
	if o.Limits != nil {
		o.Limits(&cfg)
	}
	report := &Report{Start: r.start(), End: r.end(), MinSeverity: findings.Severity(cfg.Findings.MinSeverity), Dropped: map[string]int{}}
	files := o.Past.stored(t)
	lab.At(t, r.start().Add(-o.Lead), func(t *testing.T) {
		p := newProcess(t, cfg, files)
		p.skipTitles = o.SkipTitles
		p.start()
		p.feed(r.Pushes, report)
		p.finish()
		report.Warnings = strings.FieldsFunc(p.log.String(), func(c rune) bool { return c == '\n' })
		report.judge(r.Faults, p.inbox.received(), p.stored.incidents)
		report.pages = p.pages
	})
	report.checkTitles(t)
	return report
}

// process is the components between a push and a message, wired as cmd/clew does.
type process struct {
	t           *testing.T
	limits      *limits.Source
	logger      *slog.Logger
	ingester    *ingestertest.Instance
	distributor *distributor.Distributor
	querier     frontend.Counter
	keeper      *incidents.Keeper
	rules       *derived.Rules
	// stop ends the background work, and waits for it.
	stop func()

	inbox      inbox
	stored     stored
	pages      []*page
	skipTitles bool
	log        strings.Builder // may be read after stop
}

// newProcess returns a process that stores spans in files.
func newProcess(t *testing.T, cfg limits.Config, files vfs.FS) *process {
	p := &process{t: t}
	p.logger = slog.New(slog.NewTextHandler(&p.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	var err error
	p.limits, err = limits.New(cfg, limits.Options{Logger: p.logger})
	p.must(err)
	p.rules = p.limits.Derived(tenant.Single)

	p.ingester, err = ingestertest.OpenWith(t, files, dataFolder, ingester.DefaultConfig(), ingestertest.Options{Name: "replay", Limits: p.limits})
	p.must(err)
	t.Cleanup(p.ingester.Stop)
	alone := replicate.Alone(p.ingester.Identity(), p.ingester.Ingester)
	p.distributor, err = distributor.New(distributor.DefaultConfig(), alone, distributor.Options{Limits: p.limits, Logger: p.logger})
	p.must(err)
	t.Cleanup(p.distributor.Close)
	return p
}

// start starts the detection and the notifier.
func (p *process) start() {
	t := p.t
	log := p.logger
	source := p.limits
	in := p.ingester
	store := in.Blocks.Store()

	queries := querier.DefaultConfig()
	q := querier.New(queries, recent.Alone(in.Identity(), in), in.Blocks, querier.Options{Limits: source, Logger: log})
	p.querier = frontend.InEnvironment(call.To(q))

	rules := ruler.DefaultConfig()
	notifier, err := notify.New(notify.Options{
		File: writeReceiversFile(t), Reload: receiversReload, Transport: &p.inbox, Store: store, UIOf: rules.UIOf, Logger: log,
	})
	p.must(err)
	p.keeper = incidents.New(incidents.DefaultConfig(), incidents.Options{
		Querier: p.querier, Store: store, Limits: source.Of, Notifier: notifier, Logger: log,
		QueryOffset: rules.QueryOffset, MaxMetricsRange: queries.BackgroundRange(),
		Traffic:    func(id tenant.ID) traffic.Rules { return traffic.RulesOf(source, id) },
		Link:       func(id tenant.ID, incident string) string { return rules.UIOf(id) + "/incident/" + incident },
		Tombstones: func(context.Context, tenant.ID) ([]incidents.Tombstone, error) { return nil, nil },
	})

	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { p.distributor.Run(ctx) })
	wg.Go(func() { notifier.Run(ctx) })
	wg.Go(func() { p.keeper.Run(ctx, duty.New(duty.Options{Store: store, Logger: log})) })
	p.stop = func() {
		cancel()
		wg.Wait()
	}
	t.Cleanup(p.stop)
}

// feed sends each push at its time.
func (p *process) feed(pushes []Push, report *Report) {
	nextLook := time.Now()
	for _, push := range pushes {
		for ; nextLook.Before(push.Received); nextLook = nextLook.Add(lookInterval) {
			advanceTo(nextLook)
			p.look()
		}
		advanceTo(push.Received)
		p.push(push, report)
	}
}

// push counts the spans or records in the report.
func (p *process) push(push Push, report *Report) {
	id := tenant.Single
	accepted := &report.Spans
	if push.Logs {
		id = id.Logs()
		accepted = &report.Records
	}
	outcome, err := p.distributor.Push(p.t.Context(), id, push.OTLP)
	if err != nil {
		p.t.Fatalf("push the request that arrived at %d: %v", push.Received.UnixMilli(), err)
	}
	*accepted += outcome.Spans
	for reason, n := range outcome.Dropped {
		report.Dropped[reason] += n
	}
}

// finish stops the process once the messages of its last round have had time to arrive.
func (p *process) finish() {
	p.look()
	for changed := true; changed; changed = p.look() {
		advanceTo(time.Now().Add(deliveryTime))
	}
	for _, in := range p.stored.incidents {
		p.open(in)
	}
	p.stop()
}

// look reads the stored incidents, without a detection on demand. It reports whether any has a new form.
func (p *process) look() bool {
	history, err := p.keeper.List(p.t.Context(), p.querier, tenant.Single, &incidents.Query{End: time.Now().Add(time.Hour), Limit: 1 << 20})
	p.must(err)
	changed := p.stored.update(history.Incidents)
	for _, in := range changed {
		p.open(in)
	}
	return len(changed) > 0
}

// advanceTo lets time pass. Work that is due at that very instant goes first, so that every replay has the same order.
func advanceTo(at time.Time) {
	time.Sleep(time.Until(at))
	synctest.Wait()
}

func (p *process) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}
