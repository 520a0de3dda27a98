package scale

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
)

// extraSpans is the number of extra spans that are pushed into the middle of the day.
const extraSpans = 100_000

// Duplicates measures the cost of duplicates. Two servers count the day plus some extra spans, which one
// server received twice. The duplicates must not change the count, and should barely change its cost. The
// original dataset is not modified.
func (d *Day) Duplicates(out io.Writer) (err error) {
	d.Close()
	once, twice := &extendedDay{Day: *d}, &extendedDay{Day: *d}
	both := []*extendedDay{once, twice}
	for i, c := range both {
		c.dir = fmt.Sprintf("%s-duplicates-%d", d.dir, i)
		defer func() {
			c.Close()
			err = errors.Join(err, os.RemoveAll(c.dir))
		}()
		if err := harness.CloneData(d.dir, c.dir); err != nil {
			return err
		}
		if err := c.push(1 + i); err != nil {
			return err
		}
	}
	if twice.spans != once.spans {
		return fmt.Errorf("%.0f spans are counted where some were pushed twice, and %.0f where not", twice.spans, once.spans)
	}
	for i := range laterCounts { // alternate, so that both see the same machine load
		for _, c := range both {
			_, r, err := c.count(1 + i%beginnings)
			if err != nil {
				return err
			}
			c.later = append(c.later, float64(r.Took))
		}
	}
	fmt.Fprintf(out, "\n| `{} \\| count_over_time()`, the whole day and %d spans more | the first time (CPU time) | after that |\n|---|---|---|\n", extraSpans)
	for i, what := range []string{"pushed once", "pushed twice"} {
		c := both[i]
		fmt.Fprintf(out, "| %s | %s (%s) | %s |\n", what, harness.Seconds(c.first.Took), harness.Seconds(c.first.CPU), harness.Seconds(time.Duration(harness.Median(c.later))))
	}
	fmt.Fprintf(out, "| twice over once; target ≤ 1.2 × | %.1f × | %.2f × |\n", float64(twice.first.Took)/float64(once.first.Took), harness.Median(twice.later)/harness.Median(once.later))
	fmt.Fprintf(out, "\nBefore that, the first count of a process that had just started took %s (%s).\n", harness.Seconds(twice.cold.Took), harness.Seconds(twice.cold.CPU))
	return nil
}

// extendedDay is a day with extraSpans extra spans.
type extendedDay struct {
	Day
	spans       float64
	cold, first *harness.Reply // the count queries before and after the push
	later       []float64      // durations of the later count queries
}

// push starts a server and sends it the extra spans the given number of times, flushing after each. It
// counts all spans before and after.
func (c *extendedDay) push(times int) error {
	if err := c.restart(); err != nil {
		return err
	}
	before, cold, err := c.count(0)
	if err != nil {
		return err
	}
	c.cold = cold
	more := harness.Traffic{To: []*harness.Server{c.server}, Seed: c.l.Seed + 1, Spans: extraSpans, Window: 30 * time.Minute, End: c.to.Add(-c.Length / 2)}
	for range times {
		if _, err := c.l.Send(c.l.Ctx, more); err != nil {
			return err
		}
		if err := c.server.Flush(c.l.Ctx); err != nil {
			return err
		}
	}
	if c.spans, c.first, err = c.count(0); err == nil && c.spans < before+extraSpans {
		err = fmt.Errorf("%.0f spans are counted after %d have come to %.0f", c.spans, extraSpans, before)
	}
	return err
}

// laterCounts is the number of count queries after the first. They cycle through beginnings start times,
// like a moving window.
const laterCounts, beginnings = 200, 9

// count returns the number of spans in the day, skipping the given number of steps at its start. An
// incomplete answer is an error.
func (d *Day) count(without int) (float64, *harness.Reply, error) {
	in := d.Newest(d.Length)
	in.Length -= time.Duration(without) * in.Step
	return d.countIn(in)
}

func (d *Day) countIn(in Interval) (float64, *harness.Reply, error) {
	r, err := d.server.Ask(d.l.Ctx, harness.PortTempo, Ranged(countAll)(in))
	if err = cmp.Or(err, Incomplete(r)); err != nil {
		return 0, nil, err
	}
	all, err := seriesOf(r.Body)
	return sumOf(all), r, err
}
