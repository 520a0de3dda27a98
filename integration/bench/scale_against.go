package main

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// addOther prepares the server of -against. Two processes cannot share a data directory, so it gets
// hard links to the objects of the store. Neither server changes an object in place.
func (d *day) addOther() error {
	if d.l.against == "" {
		return nil
	}

	l := &lab{options: d.l.options, ctx: d.l.ctx, dir: filepath.Join(d.l.dir, "against"), binary: d.l.against, began: d.l.began, log: d.l.log}
	d.other = &day{l: l, dir: filepath.Join(l.dir, "day"), to: d.to, length: d.length, truth: d.truth}
	if err := os.RemoveAll(l.dir); err != nil {
		return err
	}
	return fs.WalkDir(os.DirFS(d.dir), storeDir, func(name string, e fs.DirEntry, err error) error {
		from, to := filepath.Join(d.dir, name), filepath.Join(d.other.dir, name)
		switch {
		case err != nil:
			return err
		case e.IsDir():
			return os.MkdirAll(to, 0o755)
		case strings.Contains(strings.ToLower(e.Name()), "lock"): // a shared lock file would keep the second server out
			return nil
		}
		if err := os.Link(from, to); err != nil {
			return fmt.Errorf("-against needs -data and -dir on the same file system: %w", err)
		}
		return nil
	})
}

// slowerRatio is the ratio of CPU times above which a query counts as slower than on the other binary.
const slowerRatio = 1.25

// ratio divides the median CPU times of the two binaries. It returns 0 if the other binary did not answer,
// or if both times are too short to compare.
func (c *scaleCell) ratio() float64 {
	if len(c.theirs.cpu) == 0 || c.theirs.err != nil {
		return 0
	}
	ours, theirs := c.ours.medianCPU(), c.theirs.medianCPU()
	if max(ours, theirs) <= measurable {
		return 0
	}
	return float64(ours) / float64(max(theirs, time.Millisecond))
}

// comparison returns the text that follows the CPU time in the cell.
func (c *scaleCell) comparison() string {
	if c.theirs.err != nil {
		return "; the other binary: " + firstLine(c.theirs.err.Error())
	}
	if ratio := c.ratio(); ratio > 0 {
		return fmt.Sprintf(" = %.2f × %s", ratio, seconds(c.theirs.medianCPU()))
	}
	return ""
}

// printSlower lists the cells whose ratio is above slowerRatio. It shows the CPU time of every round, so
// that the reader can tell noise from a real difference.
func printSlower(out io.Writer, some []question, columns []interval, rows []scaleRow) {
	var lines []string
	for i, row := range rows {
		what := some[i].what
		if i > 0 && strings.HasPrefix(what, "…") { // the row continues the previous one
			what = some[i-1].what + " " + what
		}
		for j, c := range row {
			if ratio := c.ratio(); ratio > slowerRatio {
				lines = append(lines, fmt.Sprintf("- %s, %s: %.2f × (%s against %s)\n", what, shortTime(columns[j].length), ratio, c.ours.allCPU(), c.theirs.allCPU()))
			}
		}
	}
	fmt.Fprintf(out, "\nCells above %.2f times the CPU time of the other binary: %d\n\n%s", slowerRatio, len(lines), strings.Join(lines, ""))
}

// allCPU formats the CPU time of every round.
func (s *samples) allCPU() string {
	var all []string
	for _, cpu := range s.cpu {
		all = append(all, seconds(time.Duration(cpu)))
	}
	return strings.Join(all, ", ")
}
