package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// extraSpans is the number of extra spans that are pushed into the middle of the day.
const extraSpans = 100_000

// duplicates measures the cost of duplicates. Two servers count the day plus some extra spans, which one
// server received twice. The duplicates must not change the count, and should barely change its cost. The
// original dataset is not modified.
func (d *day) duplicates(out io.Writer) (err error) {
	d.close()
	once, twice := &extendedDay{day: *d}, &extendedDay{day: *d}
	both := []*extendedDay{once, twice}
	for i, c := range both {
		c.dir = fmt.Sprintf("%s-duplicates-%d", d.dir, i)
		defer func() {
			c.close()
			err = errors.Join(err, os.RemoveAll(c.dir))
		}()
		if err := cloneData(d.dir, c.dir); err != nil {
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
			c.later = append(c.later, float64(r.took))
		}
	}
	fmt.Fprintf(out, "\n| `{} \\| count_over_time()`, the whole day and %d spans more | the first time (CPU time) | after that |\n|---|---|---|\n", extraSpans)
	for i, what := range []string{"pushed once", "pushed twice"} {
		c := both[i]
		fmt.Fprintf(out, "| %s | %s (%s) | %s |\n", what, seconds(c.first.took), seconds(c.first.cpu), seconds(time.Duration(median(c.later))))
	}
	fmt.Fprintf(out, "| twice over once; target ≤ 1.2 × | %.1f × | %.2f × |\n", float64(twice.first.took)/float64(once.first.took), median(twice.later)/median(once.later))
	fmt.Fprintf(out, "\nBefore that, the first count of a process that had just started took %s (%s).\n", seconds(twice.cold.took), seconds(twice.cold.cpu))
	return nil
}

// cloneData copies a data directory. Block objects are immutable, so it hard-links them.
func cloneData(from, to string) error {
	return filepath.WalkDir(from, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		inside, err := filepath.Rel(from, name)
		if err != nil {
			return err
		}
		copied := filepath.Join(to, inside)
		if e.IsDir() {
			return os.MkdirAll(copied, 0o755)
		}
		if strings.Contains(filepath.ToSlash(inside), "/"+blockFolder+"/") && os.Link(name, copied) == nil {
			return nil
		}
		b, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		return os.WriteFile(copied, b, 0o644)
	})
}

// extendedDay is a day with extraSpans extra spans.
type extendedDay struct {
	day
	spans       float64
	cold, first *reply    // the count queries before and after the push
	later       []float64 // durations of the later count queries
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
	more := traffic{to: []*server{c.server}, seed: c.l.seed + 1, spans: extraSpans, window: 30 * time.Minute, end: c.to.Add(-c.length / 2)}
	for range times {
		if _, err := c.l.send(c.l.ctx, more); err != nil {
			return err
		}
		if err := c.server.flush(c.l.ctx); err != nil {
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
func (d *day) count(without int) (float64, *reply, error) {
	in := d.newest(d.length)
	in.length -= time.Duration(without) * in.step
	r, err := d.server.ask(d.l.ctx, portTempo, ranged(countAll)(in))
	if err = cmp.Or(err, incomplete(r)); err != nil {
		return 0, nil, err
	}
	all, err := seriesOf(r.body)
	return sumOf(all), r, err
}
