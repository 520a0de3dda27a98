package scale

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// atOnce is the number of concurrent heavy queries.
const atOnce = 6

// Memory runs heavy queries over the whole day, first sequentially and then concurrently. It does so with
// the memory limit that the server detects, and with lower limits. The server is restarted each time,
// because it would otherwise answer from its caches.
func (d *Day) Memory(out io.Writer) error {
	fmt.Fprintf(out, "\n| resident memory, the whole day | just started | one query at a time: then, at most | answers | %d at once: then, at most | answers |\n|---|---|---|---|---|---|\n", atOnce)
	given := "no limit given"
	if limit := os.Getenv("GOMEMLIMIT"); limit != "" {
		given = "GOMEMLIMIT=" + limit
	}
	for _, c := range []struct {
		what     string
		settings []string
	}{{given, nil}, {"`memory_limit_bytes: 2GiB`", []string{"memory_limit_bytes=2GiB"}}, {"`memory_limit_bytes: 1GiB`", []string{"memory_limit_bytes=1GiB"}}} {
		if err := d.memoryOf(out, c.what, c.settings); err != nil {
			return err
		}
	}
	return nil
}

func (d *Day) memoryOf(out io.Writer, what string, settings []string) error {
	if err := d.restart(settings...); err != nil {
		return err
	}
	in := d.Newest(d.Length)
	var heavy []Question
	for _, q := range Questions() {
		if q.Heavy {
			heavy = append(heavy, q)
		}
	}
	var seen usage
	if err := seen.add(d.server); err != nil {
		return err
	}
	ask := func(q Question) error {
		r, err := d.server.Ask(d.l.Ctx, q.Port, q.Path(in))
		if err = cmp.Or(err, Incomplete(r)); err != nil {
			d.l.Progress("%s: %v", q.What, err)
		}
		return err
	}
	var alone []error
	for _, q := range heavy {
		alone = append(alone, ask(q))
	}
	if err := seen.add(d.server); err != nil {
		return fmt.Errorf("%s, one query at a time: %w: %s", what, err, d.server.LogTail())
	}
	if err := d.restart(settings...); err != nil {
		return err
	}
	together := make([]error, atOnce)
	var all sync.WaitGroup
	for i := range atOnce {
		all.Go(func() { together[i] = ask(heavy[i%len(heavy)]) })
	}
	all.Wait()
	if err := seen.add(d.server); err != nil {
		return fmt.Errorf("%s, %d queries at once: %w: %s", what, atOnce, err, d.server.LogTail())
	}
	_, err := fmt.Fprintf(out, "| %s | %s | %s, %s | %s | %s, %s | %s |\n", what, harness.GiB(seen.now[0]), harness.GiB(seen.now[1]), harness.GiB(seen.peak[1]), wholeOf(alone),
		harness.GiB(seen.now[2]), harness.GiB(seen.peak[2]), wholeOf(together))
	return err
}

func Incomplete(r *harness.Reply) error {
	if r != nil && !r.Whole {
		return ErrIncomplete
	}
	return nil
}

// wholeOf formats the number of successful answers, and the first error.
func wholeOf(all []error) string {
	failed := slices.DeleteFunc(slices.Clone(all), func(err error) bool { return err == nil })
	text := fmt.Sprintf("%d of %d complete", len(all)-len(failed), len(all))
	if len(failed) > 0 {
		text += "; " + harness.FirstLine(failed[0].Error())
	}
	return text
}

// usage records samples of a process's resident memory, each with the peak since the previous sample.
type usage struct{ now, peak []int64 }

func (u *usage) add(s *harness.Server) error {
	for _, f := range []struct {
		name string
		to   *[]int64
	}{{"VmRSS:", &u.now}, {"VmHWM:", &u.peak}} {
		kb, err := host.ProcField(fmt.Sprintf("/proc/%d/status", s.PID()), f.name)
		if err != nil {
			return err
		}
		*f.to = append(*f.to, kb*1024)
	}
	// Reset the peak. If that fails, the next peak covers the time since the process started.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.PID()), []byte("5"), 0)
	return nil
}
