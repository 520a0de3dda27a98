package system

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestChaos is TestFaults with faults of random kind, length and order. Some begin before the cluster has
// recovered from the previous one, and some while the bucket is failing too. In the soak tier, half of the
// processes run the previous release for the first half of the time.
// CLEW_FAULT, a regular expression, selects among the faults other than those of the bucket.
func TestChaos(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	long, err := 10*time.Second, error(nil)
	if s := os.Getenv("CLEW_CHAOS_TIME"); s != "" {
		if long, err = time.ParseDuration(s); err != nil {
			t.Fatalf("CLEW_CHAOS_TIME: %v", err)
		}
	}
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	c := planFleet(t)
	c.pager = newPager(t, c.network)
	updated := "" // when; empty: all are of one release
	if effort.AtLeast(t, effort.Soak) {
		updated = "no"
		c.mix()
	}
	c.begin()
	w := c.watch(seed)
	w.logs()
	w.recovers()
	ofBucket, ofOthers := deck{all: bucketFaults}, deck{all: c.faults()}
	only := regexp.MustCompile(os.Getenv("CLEW_FAULT"))
	if ofOthers.all = slices.DeleteFunc(ofOthers.all, func(f fault) bool { return !only.MatchString(f.name) }); len(ofOthers.all) == 0 {
		t.Fatalf("CLEW_FAULT: no fault matches %s", only)
	}
	struck := map[string]int{}
	began := time.Now()
	for time.Since(began) < long {
		if updated == "no" && time.Since(began) > long/2 {
			c.update(after)
			updated = "after " + time.Since(began).Round(time.Second).String()
			t.Logf("all are updated: %v", w.since())
		}
		lasts := min(long, time.Duration(1+rng.IntN(60))*time.Second/time.Duration(1+rng.IntN(10)))
		var also sync.WaitGroup
		if rng.IntN(3) == 0 {
			f, rng := ofBucket.deal(rng), rand.New(rand.NewPCG(rng.Uint64(), 0))
			struck[f.name]++
			w.well = false
			t.Logf("%s too, for %v", f.name, lasts)
			also.Go(func() { f.strike(w, rng, lasts) })
		}
		f := ofOthers.deal(rng)
		struck[f.name]++
		w.goesThrough(f, rng, lasts)
		also.Wait()
		if rng.IntN(3) > 0 {
			w.recovers()
		}
	}
	if updated == "no" { // a long fault took all of the second half
		c.update(after)
		updated = "in the end"
	}
	w.recovers()
	w.awaitRecords()
	w.ends()
	if t.Failed() {
		return
	}
	_, acked := w.Pushes()
	var table strings.Builder
	row := func(what string, value any) { fmt.Fprintf(&table, "| %s | %v |\n", what, value) }
	row("seed", seed)
	row("time", time.Since(began).Round(time.Second))
	for _, f := range slices.Concat(ofBucket.all, ofOthers.all) {
		row(f.name, struck[f.name])
	}
	if updated != "" {
		row("half are of the release before, until all are updated", updated)
	}
	row("spans acknowledged", acked*harness.SpansPerPush)
	row("log records acknowledged", w.AckedRecords()*harness.SpansPerPush)
	row("answers: whole, said to be incomplete, none", fmt.Sprintf("%d, %d, %d", w.all.whole, w.all.partial, w.all.unheard))
	t.Logf("0 spans or log records lost or doubled, 0 answers wrong in silence\n%s", &table)
}

// deck deals faults in random order, and repeats none until all have been dealt.
type deck struct{ all, left []fault }

func (d *deck) deal(rng *rand.Rand) (f fault) {
	if len(d.left) == 0 {
		d.left = slices.Clone(d.all)
		rng.Shuffle(len(d.left), func(i, k int) { d.left[i], d.left[k] = d.left[k], d.left[i] })
	}
	f, d.left = d.left[0], d.left[1:]
	return f
}
