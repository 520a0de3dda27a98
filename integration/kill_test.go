package integration

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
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

// steps lists the failpoints (see failpoint.Reach) at which processes are killed, each with the number of
// hits within which the kill happens.
var steps = []struct {
	name   string
	within int
	s3     bool // only where blocks go to a bucket
}{
	{anytime, 2000, false},
	{"append", 300, false},
	{"sync", 300, false},
	{"acknowledge", 300, false},
	{"cut", 30, false},
	{"build-object", 60, false},
	{"built", 30, false},
	{"upload-object", 60, true},
	{"upload-meta", 30, true},
	{"swap", 30, false},
	{"swapped", 30, false},
	{"added", 30, false},
	{"discard", 30, true},
	{"truncate", 3, false},
	{"remove-segment", 3, false},
	{"merge-commit", 2, false},
	{"merge-committed", 2, false},
	{"delete-metas", 1, false},
	{"delete-objects", 1, false},
	{"deleted", 1, false},
}

// anytime is not a failpoint: the process is killed after a number of milliseconds.
const anytime = "any time"

// tally holds the results of a campaign, by step.
type tally struct {
	mu      sync.Mutex
	rounds  map[string]int
	spans   int
	records int
	asked   int // traces asked for
	harness.Verdict
}

// TestKills repeatedly kills clew with SIGKILL at every failpoint, under load and on the same data. Every
// acknowledged span and log record must be found exactly once, both while the next process runs and at the end.
func TestKills(t *testing.T) {
	t.Parallel()
	histories, patience := 1, 5*time.Second
	if effort.AtLeast(t, effort.Soak) {
		const kills = 350
		histories, patience = (kills+2*len(steps)-1)/(2*len(steps)), time.Hour
	}
	bin, err := harness.ClewToCrash()
	if err != nil {
		t.Fatal(err)
	}
	seed, began := testseed.New(t), time.Now()
	results := map[string]*tally{"folder": {rounds: map[string]int{}}, "S3": {rounds: map[string]int{}}}
	t.Run("on", func(t *testing.T) {
		for where, sum := range results {
			t.Run(where, func(t *testing.T) {
				t.Parallel()
				for n := range histories {
					h := &history{t: t, bin: bin, dir: t.TempDir(), rng: rand.New(rand.NewPCG(seed, uint64(n))), s3: where == "S3", Traffic: harness.NewTraffic(), sum: sum}
					h.args = []string{"--set", "ingester.log.segment_bytes=65536", "--set", "frontend.query_timeout=3s", "--set", "compactor.interval=1s", "--set", "compactor.grace=3s"}
					if h.s3 {
						h.args = append(h.args, harness.OnS3(s3test.Start(t))...)
					}
					h.live(patience)
				}
			})
		}
	})
	t.Logf("seed %d, %v\n%s", seed, time.Since(began).Round(time.Second), report(results))
	for where, sum := range results {
		if sum.spans == 0 || sum.records == 0 || sum.asked == 0 || len(sum.rounds) == 0 || sum.Verdict != (harness.Verdict{}) {
			t.Errorf("on %s: %d rounds, %d spans and %d log records acknowledged, %d traces asked for, %v", where, len(sum.rounds), sum.spans, sum.records, sum.asked, sum.Verdict)
		}
	}
}

// report is a table of the kills by step.
func report(results map[string]*tally) string {
	var b strings.Builder
	fmt.Fprintln(&b, "| step | on a folder | on S3 |\n|---|---|---|")
	local, s3 := results["folder"], results["S3"]
	for _, s := range steps {
		fmt.Fprintf(&b, "| `%s` | %d | %d |\n", s.name, local.rounds[s.name], s3.rounds[s.name])
	}
	fmt.Fprintf(&b, "| spans acknowledged | %d | %d |\n| lost, doubled | %d, %d | %d, %d |\n", local.spans, s3.spans, local.Lost, local.Duplicated, s3.Lost, s3.Duplicated)
	fmt.Fprintf(&b, "| log records acknowledged | %d | %d |\n| lost, doubled | %d, %d | %d, %d |\n", local.records, s3.records, local.LostRecords, local.DuplicatedRecords, s3.LostRecords, s3.DuplicatedRecords)
	return b.String()
}

// history is one data directory and the processes that follow each other on it.
type history struct {
	t    *testing.T
	bin  string
	dir  string
	s3   bool
	args []string
	rng  *rand.Rand
	*harness.Traffic
	sum *tally
}

// live goes through the steps in random order, and finally compares all stored data with what is expected.
// If time is short, it takes the steps that are reached soonest first.
func (h *history) live(patience time.Duration) {
	began, order, times := time.Now(), h.rng.Perm(len(steps)), 1
	if patience < time.Minute {
		times = 10
		slices.SortStableFunc(order, func(a, b int) int { return steps[b].within - steps[a].within })
	}
	for _, i := range order {
		_, acked := h.Pushes() // on a busy machine the patience may be over before any is
		if s := steps[i]; (h.s3 || !s.s3) && (time.Since(began) < patience || acked == 0 || h.AckedRecords() == 0) {
			h.round(s.name, 1+h.rng.IntN(max(s.within/times, 1)))
		}
	}
	// Every result must be complete now, however busy the machine is.
	p := harness.Start(h.t, h.dir, append(h.args, "--set", "frontend.query_timeout=2m", "--set", "compactor.grace=12m")...)
	p.AwaitReady(h.t)
	v := h.Check(h.t, p, "in the end")
	p.Flush(h.t)
	v = v.And(h.Check(h.t, p, "in blocks"))
	begun, acked := h.Pushes()
	h.sum.add(v, begun)
	h.sum.spans += acked * harness.SpansPerPush
	h.sum.records += h.AckedRecords() * harness.SpansPerPush
	p.Stop(h.t, syscall.SIGTERM)
}

// round runs a process until it comes to a step for the n-th time.
func (h *history) round(step string, n int) {
	at := fmt.Sprintf("CLEW_KILL_AT=%s:%d", step, n)
	p, err := harness.Launch(h.t, h.bin, []string{at}, h.dir, h.args...)
	if step == anytime {
		time.AfterFunc(time.Duration(n)*time.Millisecond, func() { p.Cmd.Process.Kill() })
	}
	ctx, cancel := context.WithTimeout(h.t.Context(), 3*time.Minute)
	defer cancel()
	var wg sync.WaitGroup
	if err == nil {
		for range 2 {
			wg.Go(func() { h.Push(ctx, time.Millisecond, p.Send) })
		}
		wg.Go(func() { h.PushRecords(ctx, time.Millisecond, p.SendRecords) })
		wg.Go(func() { p.FlushOn(ctx, 20*time.Millisecond) })
		seed := h.rng.Uint64()
		wg.Go(func() { h.ask(ctx, p, rand.New(rand.NewPCG(seed, 0))) })
	}
	select {
	case <-p.Done():
		err = p.Wait()
	case <-ctx.Done():
		h.t.Fatalf("%s: the process runs on", at)
	}
	cancel()
	wg.Wait()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		h.t.Fatalf("%s: the process ended with %v", at, err)
	}
	h.sum.mu.Lock()
	defer h.sum.mu.Unlock()
	h.sum.rounds[step]++
}

// ask queries traces until the process has exited, and checks the results. A result may lack spans only if it
// says so, and only during WAL replay or after a harness.Stall.
func (h *history) ask(ctx context.Context, p *harness.Process, rng *rand.Rand) {
	const skipped = 6 * time.Second // a little longer than queries skip a slow ingester
	var stalled time.Time
	for ctx.Err() == nil {
		k, ok := h.Any(rng)
		if !ok {
			time.Sleep(time.Millisecond)
			continue
		}
		owed, records := h.Owed(k), h.OwedRecords(k)
		began := time.Now()
		spans, said, err := p.Ask(ctx, h.ID(k))
		if time.Since(began) >= harness.Stall {
			stalled = time.Now()
		}
		partial := strings.HasSuffix(said, "failed=0; replaying") || said != "" && time.Since(stalled) < skipped
		switch {
		case errors.Is(err, harness.ErrLate): // the limit is short here, and the machine may be busy
		case errors.Is(err, harness.ErrStatus) && !partial, err == nil && said != "" && !partial:
			h.t.Errorf("trace %d: %v; answer says %q", k, err, said)
		case err == nil:
			if partial {
				owed, records = [harness.Parts]bool{}, [harness.Parts]bool{}
			}
			v := harness.Judge(owed, spans).And(harness.JudgeRecords(records, spans))
			h.sum.add(v, 1)
			if v != (harness.Verdict{}) {
				h.t.Errorf("trace %d: %v", k, v)
			}
		case !errors.Is(err, harness.ErrStatus):
			return // killed
		}
	}
}

func (s *tally) add(v harness.Verdict, asked int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Verdict, s.asked = s.And(v), s.asked+asked
}

// TestNotArmed checks that a release build of clew has no failpoints.
func TestNotArmed(t *testing.T) {
	t.Parallel()
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	p, err := harness.Launch(t, bin, []string{"CLEW_KILL_AT=append:1"}, t.TempDir())
	if err == nil {
		err = p.Send(t.Context(), harness.NewTraffic().Request(0))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestTermUnderLoad stops clew with SIGTERM while clients push: it must be gone
// within 10 s, and nothing acknowledged may be missing afterwards.
func TestTermUnderLoad(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	dir, tr := t.TempDir(), harness.NewTraffic()
	p := harness.Start(t, dir)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() { tr.Push(t.Context(), 0, p.Send) })
	}
	testwait.Until(t, "a hundred pushes are acknowledged", func() bool { _, acked := tr.Pushes(); return acked >= 100 })
	if took := p.Stop(t, syscall.SIGTERM); harness.Late(took, 10*time.Second) {
		t.Errorf("stopping took %s", took)
	}
	wg.Wait()
	p = harness.Start(t, dir)
	p.AwaitReady(t)
	tr.Check(t, p, "started again")
}

// TestSteps compares the list of steps with the failpoints in the code.
func TestSteps(t *testing.T) {
	var got, want []string
	reach := regexp.MustCompile(`failpoint\.Reach\("([^"]+)"\)`)
	for _, room := range []string{"ingester", "storage", "compactor"} {
		err := filepath.WalkDir("../"+room, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(name) != ".go" {
				return err
			}
			b, err := os.ReadFile(name)
			for _, m := range reach.FindAllSubmatch(b, -1) {
				got = append(got, string(m[1]))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range steps {
		if s.name != anytime {
			want = append(want, s.name)
		}
	}
	// Other tests kill the process at the steps of deletions and of the archive.
	got = slices.DeleteFunc(got, func(name string) bool {
		return !slices.Contains(want, name) && (slices.Contains(purgeSteps, name) || slices.ContainsFunc(archiveSteps, func(s archiveStep) bool { return s.name == name }))
	})
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("steps in the code: %v\nkilled at: %v", got, want)
	}
}
