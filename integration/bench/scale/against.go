package scale

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
)

// addOther prepares the server of -against, which reads the blocks of this binary.
func (d *Day) addOther() error {
	if d.l.Against == "" {
		return nil
	}

	l := &harness.Rig{Options: d.l.Options, Ctx: d.l.Ctx, Dir: filepath.Join(d.l.Dir, "against"), Binary: d.l.Against, Began: d.l.Began, Log: d.l.Log}
	d.other = &Day{l: l, dir: filepath.Join(l.Dir, "day"), to: d.to, Length: d.Length, Truth: d.Truth}
	if err := os.RemoveAll(l.Dir); err != nil {
		return err
	}
	return d.linkStore()
}

// linkStore gives the other server hard links to the objects of the store, because two processes cannot share a data
// directory. Neither changes an object in place.
func (d *Day) linkStore() error {
	return fs.WalkDir(os.DirFS(d.dir), harness.StoreDir, func(name string, e fs.DirEntry, err error) error {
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
const slowerRatio = 1.15

// theirFailure returns an error if the other binary's answer is faulty, or if only that answer is incomplete.
// Its CPU time is then not that of the same work.
func (c *cell) theirFailure() error {
	if c.theirs.fault == nil && c.theirs.partial && !c.ours.partial {
		return ErrIncomplete
	}
	return c.theirs.fault
}

// ratio divides the median CPU times of the two binaries. It returns 0 if the other binary did not answer,
// or if both times are too short to compare.
func (c *cell) ratio() float64 {
	if len(c.theirs.cpus) == 0 || c.theirFailure() != nil {
		return 0
	}
	ours, theirs := c.ours.medianCPU(), c.theirs.medianCPU()
	if max(ours, theirs) <= measurable {
		return 0
	}
	return float64(ours) / float64(max(theirs, time.Millisecond))
}

// comparison returns the text that follows the CPU time in the cell.
func (c *cell) comparison() string {
	if err := c.theirFailure(); err != nil {
		return "; the other binary: " + harness.FirstLine(err.Error())
	}
	if ratio := c.ratio(); ratio > 0 {
		return fmt.Sprintf(" = %.2f × %s", ratio, harness.Seconds(c.theirs.medianCPU()))
	}
	return ""
}

// printComparison lists the cells whose ratio is above slowerRatio, and those whose answers differ. It shows the
// CPU time of every round, so that the reader can tell noise from a real difference.
func printComparison(out io.Writer, rows []queryRow, columns []Interval) {
	var slower, different []string
	for i, row := range rows {
		what := row.what
		if i > 0 && row.continues() {
			what = rows[i-1].what + " " + what
		}
		for j, c := range row.cells {
			name := what + ", " + shortTime(columns[j].Length)
			if ratio := c.ratio(); ratio > slowerRatio {
				slower = append(slower, fmt.Sprintf("- %s: %.2f × (%s against %s)\n", name, ratio, c.ours.allCPU(), c.theirs.allCPU()))
			}
			if c.difference != "" {
				different = append(different, fmt.Sprintf("- %s: %s\n", name, c.difference))
			}
		}
	}
	fmt.Fprintf(out, "\nCells above %.2f times the CPU time of the other binary: %d\n\n%s", slowerRatio, len(slower), strings.Join(slower, ""))
	fmt.Fprintf(out, "\nCells whose answers differ from those of the other binary: %d\n\n%s", len(different), strings.Join(different, ""))
}

// answer is the body of a reply, with the route that gave it.
type answer struct {
	route string
	body  []byte
}

func (a answer) decoded() (value any) {
	if err := json.Unmarshal(a.body, &value); err != nil {
		return string(a.body)
	}
	return value
}

// differenceOf describes the first difference between the answers to the same requests, or returns "".
func differenceOf(ours, theirs []answer) string {
	if len(ours) != len(theirs) {
		return fmt.Sprintf("%d answers against %d", len(ours), len(theirs))
	}
	for i, a := range ours {
		if found := differenceIn(a.decoded(), theirs[i].decoded()); found != "" {
			return a.route + " " + found
		}
	}
	return ""
}

// differenceIn compares decoded JSON. It allows the rounding error of a sum, and skips the field metrics, in
// which Tempo's API reports the work that an answer took.
func differenceIn(ours, theirs any) string {
	switch a := ours.(type) {
	case map[string]any:
		b, _ := theirs.(map[string]any)
		keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
		slices.Sort(keys)
		for _, key := range slices.Compact(keys) {
			if found := differenceIn(a[key], b[key]); found != "" && key != "metrics" {
				return "." + key + found
			}
		}
		return ""
	case []any:
		b, _ := theirs.([]any)
		if len(a) != len(b) {
			return fmt.Sprintf(": %d elements against %d", len(a), len(b))
		}
		for i := range a {
			if found := differenceIn(a[i], b[i]); found != "" {
				return fmt.Sprintf("[%d]%s", i, found)
			}
		}
		return ""
	case float64:
		b, isNumber := theirs.(float64)
		if isNumber && math.Abs(a-b) <= 1e-13*math.Abs(a) {
			return ""
		}
	}
	if ours == theirs {
		return ""
	}
	return fmt.Sprintf(": %.80s against %.80s", fmt.Sprint(ours), fmt.Sprint(theirs))
}

// allCPU formats the CPU time of every round.
func (s *samples) allCPU() string {
	var all []string
	for _, cpu := range s.cpus {
		all = append(all, harness.Seconds(time.Duration(cpu)))
	}
	return strings.Join(all, ", ")
}
