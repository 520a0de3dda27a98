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

// copiedSpans are pushed twice in the middle of the day.
const copiedSpans = 100_000

// copies counts all spans before and after some of them are there twice: that may not change
// their number, and hardly what it costs to count them. The day itself stays as it was.
func (d *day) copies(out io.Writer) (err error) {
	d.close()
	apart := *d
	apart.dir = d.dir + "-copies"
	defer func() { err = errors.Join(err, os.RemoveAll(apart.dir)) }()
	if err := cloneData(d.dir, apart.dir); err != nil {
		return err
	}
	defer apart.close()
	if err := apart.restart(); err != nil {
		return err
	}
	return apart.countCopies(out)
}

// cloneData copies a data folder. Objects of blocks never change, so they are linked.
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

func (d *day) countCopies(out io.Writer) error {
	fmt.Fprintf(out, "\n| `%s`, the whole day | the first time (CPU time) | after that | spans |\n|---|---|---|---|\n", "{} \\| count_over_time()")
	more := traffic{to: []*server{d.server}, seed: d.l.seed + 1, spans: copiedSpans, window: 30 * time.Minute, end: d.to.Add(-d.length / 2)}
	var before float64
	for i, what := range []string{"as it is", fmt.Sprintf("%d spans more", copiedSpans), "the same spans again"} {
		if i > 0 {
			if _, err := d.l.send(d.l.ctx, more); err != nil {
				return err
			}
			if err := d.server.flush(d.l.ctx); err != nil {
				return err
			}
		}
		n, first, later, err := d.count()
		verdict := fmt.Sprintf("%.0f: right", n)
		switch {
		case err != nil:
			verdict = firstLine(err.Error())
		case i == 1 && n < before+copiedSpans || i == 2 && n != before:
			verdict = fmt.Sprintf("%.0f: wrong after %.0f", n, before)
		}
		fmt.Fprintf(out, "| %s | %s (%s) | %s | %s |\n", what, seconds(first.took), seconds(first.cpu), seconds(later), verdict)
		before = n
	}
	return nil
}

// laterCounts is how often it is counted after the first time.
const laterCounts = 9

// count asks some times how many spans there are, each time with another beginning, so that no
// answer is only remembered. It returns the number in the whole day, the first reply, and the median
// time of the others. It gives up at the first answer that is not whole.
func (d *day) count() (n float64, first reply, later time.Duration, err error) {
	var times []float64
	for i := range 1 + laterCounts {
		in := d.newest(d.length)
		in.length -= time.Duration(i) * in.step
		r, err := d.server.ask(d.l.ctx, portTempo, ranged(countAll)(in))
		if i == 0 && r != nil {
			first = *r
		}
		if err = cmp.Or(err, incomplete(r)); err != nil {
			return 0, first, 0, err
		}
		all, err := seriesOf(r.body)
		if err != nil {
			return 0, first, 0, err
		}
		if i == 0 {
			n = sumOf(all)
		} else {
			times = append(times, float64(r.took))
		}
	}
	return n, first, time.Duration(median(times)), nil
}
