package simulation

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// outcome is what became of a history.
type outcome struct {
	Why    string // it failed; empty: it did not
	Short  string // what was done to the cluster in a shorter history that fails too
	Counts tally
	Events []byte
}

// live lives a history, in this process.
func (h *history) live(t *testing.T) *outcome {
	warmUp(t)
	w := h.run(t)
	o := &outcome{Counts: w.count, Events: w.events.Bytes()}
	if why := w.why.Load(); why != nil {
		w = h.shrink(t, w)
		o.Why, o.Short = *why, w.notes()+*w.why.Load()
	}
	return o
}

// What a process is told that lives one history.
const (
	envSeed    = testseed.Env
	envOutcome = "CLEW_SIMULATION_OUTCOME" // the file for it
	envThreads = "CLEW_SIMULATION_THREADS" // how many there may be at the start
)

// threadsAre is the exit code of such a process if there are more, and no threads.
const threadsAre = 100

// liveApart lives a history as told by the environment. It reports false if there is none.
func liveApart(t *testing.T) bool {
	file := os.Getenv(envOutcome)
	if file == "" {
		return false
	}
	most, _ := strconv.Atoi(os.Getenv(envThreads))
	if n, _ := runtime.ThreadCreateProfile(nil); n > most {
		os.Exit(threadsAre + n)
	}
	seed, err := strconv.ParseUint(os.Getenv(envSeed), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode((&history{seed: seed, without: map[int]bool{}}).live(t)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, b.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return true
}

// again lives a history in a process of its own, where the same happens each time. The
// error is errUnsteady if this machine does not let it.
func again(t *testing.T, seed uint64) (*outcome, error) {
	most, err := threads()
	if err != nil {
		return nil, err
	}
	file := filepath.Join(t.TempDir(), "outcome")
	for range 20 {
		out, code, err := runApart(seed, file, most)
		if code > threadsAre {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s=%d: %w\n%s", envSeed, seed, err, out)
		}
		b, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		o := new(outcome)
		return o, gob.NewDecoder(bytes.NewReader(b)).Decode(o)
	}
	return nil, fmt.Errorf("%w: it begins differently each time", errUnsteady)
}

var errUnsteady = errors.New("seeds do not repeat to the last event")

// threads is how many a process has at its start if nothing goes wrong: the least of some.
var threads = sync.OnceValues(func() (least int, err error) {
	for range 3 {
		out, code, err := runApart(0, os.DevNull, 0)
		if errors.Is(err, errUnsteady) {
			return 0, err
		}
		if code <= threadsAre {
			return 0, fmt.Errorf("%w: %w %s", errUnsteady, err, out)
		}
		if n := code - threadsAre; least == 0 || n < least {
			least = n
		}
	}
	return least, nil
})

// runApart runs this program for one history. The environment is the same each time but for
// what it needs.
func runApart(seed uint64, file string, threads int) (out []byte, code int, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, 0, err
	}
	var b bytes.Buffer
	cmd := exec.Command(self, "-test.run=^TestCluster$", "-test.timeout=9m")
	cmd.Env = []string{fmt.Sprintf("%s=%d", envSeed, seed), envOutcome + "=" + file, fmt.Sprintf("%s=%d", envThreads, threads)}
	cmd.Stdout, cmd.Stderr = &b, &b
	err = steadily(cmd)
	if cmd.ProcessState != nil {
		code = cmd.ProcessState.ExitCode()
	}
	return b.Bytes(), code, err
}
