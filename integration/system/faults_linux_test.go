package system

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// fault is a temporary failure in a cluster. It has ended when strike returns.
type fault struct {
	name string
	// quorum is true if two of the three ingesters stay available, so that pushes and queries must keep
	// working.
	quorum bool
	strike func(c *witness, rng *rand.Rand, long time.Duration)
	// unnoticed is true if clients must not notice the fault, provided that the cluster was healthy
	// before.
	unnoticed bool
}

func one(rng *rand.Rand, of []*member) *member { return of[rng.IntN(len(of))] }

// killed kills members, and restarts them after a delay.
func killed(long time.Duration, all ...*member) {
	for _, m := range all {
		m.stop(syscall.SIGKILL)
	}
	comeBack(long, all...)
}

// comeBack restarts stopped members after a delay.
func comeBack(long time.Duration, all ...*member) {
	time.Sleep(long)
	var starts sync.WaitGroup
	for _, m := range all {
		starts.Go(m.start)
	}
	starts.Wait()
}

// dice returns the IntN function of a new generator that is safe for concurrent use.
func dice(rng *rand.Rand) func(n int) int {
	var mu sync.Mutex
	own := rand.New(rand.NewPCG(rng.Uint64(), 0))
	return func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return own.IntN(n)
	}
}

// bucketFaults are the faults that affect only the S3 server.
var bucketFaults = []fault{
	{name: "S3 is away", quorum: true, strike: func(c *witness, _ *rand.Rand, long time.Duration) {
		c.bucket.Down()
		time.Sleep(long)
		c.bucket.Up()
	}},
	{name: "S3 is slow", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		delay := time.Duration(rng.IntN(1500)) * time.Millisecond
		c.bucket.Hook(func(string, string) s3test.Fault { return s3test.Fault{Delay: delay} })
		time.Sleep(long)
		c.bucket.Hook(nil)
	}},
	{name: "S3 throttles", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		throw := dice(rng)
		c.bucket.Hook(func(string, string) s3test.Fault {
			if throw(10) < 7 {
				return s3test.Fault{Status: http.StatusServiceUnavailable, Code: "SlowDown"}
			}
			return s3test.Fault{}
		})
		time.Sleep(long)
		c.bucket.Hook(nil)
	}},
	{name: "S3 loses answers", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		throw := dice(rng)
		c.bucket.Hook(func(string, string) s3test.Fault { return s3test.Fault{Lost: throw(10) < 3} })
		time.Sleep(long)
		c.bucket.Hook(nil)
	}},
	{name: "S3 fails inside uploads in parts", quorum: true, strike: (*witness).partsFail},
}

// faults are the faults of processes, their disks and the network.
var faults = []fault{
	{name: "an ingester is killed", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		killed(long, one(rng, c.of("ingester")))
	}},
	{name: "two ingesters are killed at once", quorum: false, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		all := c.of("ingester")
		rng.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
		killed(long, all[:2]...)
	}},
	{name: "an ingester hangs", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		m := one(rng, c.of("ingester"))
		m.signal(syscall.SIGSTOP)
		time.Sleep(long)
		m.signal(syscall.SIGCONT)
	}},
	{name: "queriers do not hear an ingester", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		from := one(rng, c.of("ingester")).host
		for _, q := range c.of("querier") {
			q.host.deafTo(from)
			defer q.host.heals()
		}
		time.Sleep(long)
	}},
	{name: "an ingester loses its disk", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		c.awaitNoneLost() // of the owners of a span, one may lose its disk before it is in a block
		m := one(rng, c.of("ingester"))
		m.stop(syscall.SIGKILL)
		m.wipe()
		time.Sleep(long)
		m.start()
		c.awaitReady(m) // it is known that the disk was lost
	}},
	{name: "any process is killed", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		killed(long, one(rng, c.members))
	}},
	{name: "any process hangs", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		m := one(rng, c.members)
		m.signal(syscall.SIGSTOP)
		time.Sleep(long)
		m.signal(syscall.SIGCONT)
	}},
	{name: "all ingesters lose their power at once", quorum: false, strike: func(c *witness, _ *rand.Rand, long time.Duration) {
		all := c.of("ingester")
		for _, m := range all {
			m.signal(syscall.SIGSTOP) // what they do not do any more, they do not do without a disk either
		}
		for _, m := range all {
			m.disk.cut()
			m.stop(syscall.SIGKILL)
			m.disk.restore()
		}
		comeBack(long, all...)
	}},
	{name: "two ingesters are killed in turn", quorum: false, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		all := c.of("ingester")
		i := rng.IntN(len(all))
		killed(long, all[i])
		killed(long, all[(i+1)%len(all)])
	}},
	{name: "all processes are killed at once", quorum: false, strike: func(c *witness, _ *rand.Rand, long time.Duration) {
		killed(long, c.members...)
	}},
	{name: "a zone is cut off", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		h := one(rng, c.of("ingester")).host
		h.cut()
		time.Sleep(long)
		h.heals()
	}},
	{name: "an ingester does not hear the others", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		m := one(rng, c.of("ingester"))
		var others []*host
		for _, o := range c.members {
			if o != m {
				others = append(others, o.host)
			}
		}
		m.host.deafTo(others...)
		time.Sleep(long)
		m.host.heals()
	}},
	{name: "the network loses packets", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		h := one(rng, c.members).host
		h.drops(fmt.Sprintf("numgen random mod 100 < %d", 5+rng.IntN(25)), "")
		time.Sleep(long)
		h.heals()
	}},
	{name: "processes are far from each other", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		far, throw := 20+rng.IntN(100), dice(rng)
		delay := func() time.Duration { return time.Duration(far/2+throw(far)) * time.Millisecond }
		for _, m := range slices.Concat(c.of("ingester"), c.of("querier")) {
			defer m.host.slow(9096, delay)()
		}
		time.Sleep(long)
	}},
	{name: "an ingester is killed at a high rate", quorum: true, strike: (*witness).rush},
	{name: "a disk is full", quorum: true, strike: func(c *witness, _ *rand.Rand, long time.Duration) {
		ballast := filepath.Join(c.small.dir, "ballast")
		if err := os.WriteFile(ballast, make([]byte, 2*smallDisk), 0o600); !errors.Is(err, syscall.ENOSPC) {
			c.t.Errorf("a disk is not full: %v", err)
		}
		time.Sleep(long)
		if err := os.Remove(ballast); err != nil {
			c.t.Error(err)
		}
	}},
	{name: "an ingester comes and goes for good", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		m := c.add("ingester", fmt.Sprintf("zone-%d", 1+rng.IntN(3)))
		m.start()
		time.Sleep(long)
		m.leave()
	}},
	{name: "a querier and a compactor come and go", quorum: true, strike: func(c *witness, _ *rand.Rand, long time.Duration) {
		for _, target := range []string{"querier", "compactor"} {
			m := c.add(target, "")
			m.start()
			defer m.gone()
		}
		time.Sleep(long)
	}},
	{name: "all are restarted in turn", quorum: true, unnoticed: true, strike: func(c *witness, rng *rand.Rand, _ time.Duration) {
		c.awaitNoneLost() // else two zones are missing while an ingester is restarted
		c.awaitReady(c.members...)
		for _, m := range c.members {
			if len(c.releases) > 0 && m != c.behind {
				m.bin = c.releases[rng.IntN(len(c.releases))]
			}
			c.restart(m)
		}
	}},
}

// clocksJump is for a fleet with adjustable clocks. Most clocks are correct after the fault, and the
// others stay wrong until the next one.
var clocksJump = fault{name: "clocks jump by up to an hour", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
	for _, m := range c.members {
		m.setClock([]time.Duration{0, 0, 0, c.clocks, -c.clocks, time.Duration(rng.Int64N(int64(c.clocks)))}[rng.IntN(6)])
	}
	time.Sleep(long)
}}

// faults returns the faults that apply to this fleet, other than bucket faults.
func (c *fleet) faults() []fault {
	all := slices.Concat(faults, halfBroken, mistakes)
	if c.clocks > 0 {
		all = append(all, clocksJump)
	}
	return all
}

// TestFaults injects faults into a cluster of real processes under continuous pushes and queries. No
// acknowledged span may be lost, and a result that lacks one must be marked incomplete. CLEW_FAULT, a
// regular expression, selects faults.
func TestFaults(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	c := planFleet(t)
	c.pager = newPager(t, c.network)
	c.begin()
	long, some := 3*time.Second, slices.Concat(bucketFaults[:1], faults[:5], halfBroken[:2])
	if effort.AtLeast(t, effort.Soak) {
		long, some = time.Minute, slices.Concat(bucketFaults, c.faults())
		if c.clocks > 0 { // the campaign with right clocks has the long faults
			long = 5 * time.Second
		}
	}
	if s := os.Getenv("CLEW_FAULT"); s != "" {
		only := regexp.MustCompile(s)
		some = slices.DeleteFunc(slices.Concat(bucketFaults, c.faults()), func(f fault) bool { return !only.MatchString(f.name) })
	}
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	w := c.watch(seed)
	w.recovers()
	for _, f := range some {
		c.awaitNoneLost() // else two zones may be missing with the next one
		w.goesThrough(f, rng, long)
		w.recovers()
	}
	w.ends()
}

// goesThrough injects a fault.
func (w *witness) goesThrough(f fault, rng *rand.Rand, long time.Duration) {
	w.t.Helper()
	began, calm := time.Now(), w.calm()
	f.strike(w, rng, long)
	a := w.since()
	w.t.Logf("%s, for %v: %v", f.name, time.Since(began).Round(100*time.Millisecond), a)
	if f.quorum && harness.Late(a.withoutPush, 20*time.Second) {
		testseed.TooSlow(w.t, "%s: %v without an acknowledgement", f.name, a.withoutPush)
	}
	if f.unnoticed && w.well {
		w.mustNotNotice(f.name, a, calm)
	}
	w.well = false
	if !f.quorum { // the next fault has nothing to do with the time without one
		w.mu.Lock()
		w.pushed = time.Now()
		w.mu.Unlock()
	}
}

// mustNotNotice fails the test if a request was refused during an event. It declares the test too slow if the
// processes lacked CPU meanwhile.
func (w *witness) mustNotNotice(event string, a account, calm func(account) bool) {
	w.t.Helper()
	if !a.refuses() {
		return
	}
	whys := strings.Join(a.whys, "\n")
	if calm(a) {
		w.t.Errorf("%s, and clients notice: %v\n%s", event, a, whys)
	} else {
		testseed.TooSlow(w.t, "%s, processes have too little CPU, and clients notice: %v\n%s", event, a, whys)
	}
}

// recovers waits until pushes and queries work normally again.
func (w *witness) recovers() {
	w.t.Helper()
	const most = 2 * time.Minute
	began := time.Now()
	w.awaitReady(w.members...)
	for {
		time.Sleep(time.Second)
		a := w.since()
		if a.acked > 0 && a.whole > 0 && a.refused+a.partial+a.unheard == 0 {
			w.well = true
			w.t.Logf("well again after %v", time.Since(began).Round(100*time.Millisecond))
			return
		}
		if time.Since(began) > most {
			w.t.Fatalf("still not well after %v: %v", most, a)
		}
	}
}

// ends stops pushing, and compares everything that was acknowledged with what is stored.
func (w *witness) ends() {
	w.t.Helper()
	calm := w.calm()
	w.stopped()
	w.running.Wait()
	w.since()
	w.asks = &http.Client{Timeout: 2 * time.Minute} // each answer must be there now, however busy the machine is
	w.countRush()
	begun, acked := w.Pushes()
	open := make([]int, begun)
	for k := range open {
		open[k] = k
	}
	var wrongs []string
	for try := 1; ; try++ {
		var lacking []string
		open, wrongs, lacking = w.askFor(open)
		// A process that got no CPU for seconds is considered dead, and results say so. That counts as one
		// more fault, after which results must be complete.
		a := w.since()
		for _, why := range a.whys {
			w.t.Log(why)
		}
		if len(wrongs) > 0 || len(lacking) == 0 || calm(a) || try == 5 {
			wrongs = append(wrongs, lacking...)
			break
		}
		w.t.Logf("%d traces again, as processes that run were too slow: %s", len(open), lacking[0])
		calm = w.calm()
		w.awaitReady(w.members...)
		for _, f := range w.of("frontend") {
			testwait.Until(w.t, f.name+" has whole answers again", func() bool {
				_, whole, err := w.byID(w.t.Context(), f.url(""), open[0])
				return whole && err == nil
			})
		}
	}
	w.t.Logf("in the end: %d spans acknowledged, %d traces asked for, %d wrong; in all: %v", acked*harness.SpansPerPush, begun, len(wrongs), w.all)
	if len(wrongs) > 0 || acked == 0 {
		slices.Sort(wrongs)
		w.t.Errorf("in the end:\n%s", strings.Join(wrongs[:min(20, len(wrongs))], "\n"))
	}
}

// askFor divides some traces among all frontends and queries them. It returns the results that are wrong
// without saying so, the incomplete results, and the traces of the latter.
func (w *witness) askFor(traces []int) (open []int, wrongs, lacking []string) {
	frontends := w.of("frontend")
	var mu sync.Mutex
	var asks sync.WaitGroup
	for i, f := range frontends {
		asks.Go(func() {
			for _, k := range traces {
				if k%len(frontends) != i {
					continue
				}
				ask := []func(context.Context, string, int) (string, bool, error){w.byID}
				if k%harness.PerOperation < len(frontends) {
					ask = append(ask, w.search, w.metrics)
				}
				for _, ask := range ask {
					problem, whole, err := ask(w.t.Context(), f.url(""), k)
					said := fmt.Sprintf("%s, trace %d: %s; the answer is whole: %t; %v", f.name, k, problem, whole, err)
					mu.Lock()
					if !whole || err != nil {
						open, lacking = append(open, k), append(lacking, said)
					} else if problem != "" {
						wrongs = append(wrongs, said)
					}
					mu.Unlock()
				}
			}
		})
	}
	asks.Wait()
	slices.Sort(open)
	return slices.Compact(open), wrongs, lacking
}
