package owner

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
)

var discard = slog.New(slog.DiscardHandler)

// world is a bucket on a virtual clock.
type world struct {
	*testing.T
	bucket        *backendtest.Memory
	unconditional bool
}

// inWorlds runs a test on a bucket with and without conditional writes. Its clock is years off.
func inWorlds(t *testing.T, test func(*world)) {
	for name, unconditional := range map[string]bool{"conditional": false, "unconditional": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(&world{t, &backendtest.Memory{Now: func() time.Time { return time.Now().AddDate(9, 0, 0) }}, unconditional})
			})
		})
	}
}

type process struct {
	*Claim
	cutOff        atomic.Bool
	reads, writes atomic.Int64
	kill          context.CancelFunc
	ended         chan error
}

func (w *world) process(directory string) *process {
	p := &process{ended: make(chan error, 1)}
	store := w.bucket.Client(func(op, _ string, do func() error) error {
		switch {
		case p.cutOff.Load():
			return backend.ErrUnavailable
		case op == "Swap" && w.unconditional:
			return backend.ErrNoConditions
		case op == "Read":
			p.reads.Add(1)
		default:
			p.writes.Add(1)
		}
		time.Sleep(10 * time.Millisecond)
		return do()
	})
	p.Claim = New(store, Options{Directory: directory, Process: "at " + directory, Logger: discard})
	return p
}

func (w *world) run(p *process) {
	ctx, kill := context.WithCancel(w.Context())
	p.kill = kill
	go func() { p.ended <- p.Run(ctx, func() {}) }()
}

// start wants a process to get the bucket within some time.
func (w *world) start(p *process, least, most time.Duration) *process {
	w.Helper()
	began := time.Now()
	if err := p.Start(w.Context()); err != nil || time.Since(began) < least || time.Since(began) > most {
		w.Fatalf("%s: %v after %v, want the bucket after %v to %v", p.o.Process, err, time.Since(began), least, most)
	}
	w.run(p)
	return p
}

func (w *world) first() *process { return w.start(w.process("first"), 0, 2*time.Second) }

func (w *world) wantRefused(p *process, by string) {
	w.Helper()
	if err := p.Start(w.Context()); !errors.Is(err, ErrInUse) || !strings.Contains(err.Error(), by) {
		w.Fatalf("%s: %v, want a refusal that names %q", p.o.Process, err, by)
	}
}

// wantOwner lets time pass, and wants all others to have stopped.
func (w *world) wantOwner(p *process, others ...*process) {
	w.Helper()
	time.Sleep(2 * Patience)
	if err := p.Verify(w.Context()); err != nil || len(p.ended) > 0 {
		w.Fatalf("%s has lost the bucket: %v", p.o.Process, err)
	}
	for _, o := range others {
		if len(o.ended) == 0 || !errors.Is(<-o.ended, ErrInUse) || !errors.Is(o.Verify(w.Context()), ErrInUse) {
			w.Fatalf("%s has not stopped", o.o.Process)
		}
	}
}

func TestSecondProcessIsRefused(t *testing.T) {
	inWorlds(t, func(w *world) {
		first := w.first()
		for range 3 {
			second := w.process("second")
			w.wantRefused(second, "at first")
			second.Release()
		}
		w.wantOwner(first)
	})
}

func TestRestartAndMoveNeverWait(t *testing.T) {
	inWorlds(t, func(w *world) {
		p := w.first()
		for range 3 {
			p.kill()
			p = w.start(w.process("first"), 0, 100*time.Millisecond)
		}
		w.wantOwner(p)
		p.kill()
		p.Release()
		w.start(w.process("moved"), 0, 2*time.Second)
		w.wantRefused(w.process("first"), "at moved")
		if h, err := ReadHolders(w.Context(), w.bucket); err != nil || h.Replaced != "at first" || len(h.Silent) > 0 {
			w.Errorf("%+v, %v", h, err)
		}
	})
}

func TestSilentOwnerIsRememberedUntilItReturns(t *testing.T) {
	inWorlds(t, func(w *world) {
		for _, step := range []struct {
			directory string
			clean     bool
			silent    string
		}{{"a", false, ""}, {"a", false, ""}, {"b", false, "at a"}, {"c", true, "at aat b"}, {"d", true, "at aat b"}, {"a", true, "at b"}, {"b", true, ""}} {
			p := w.start(w.process(step.directory), 0, 2*Patience)
			p.kill()
			if step.clean {
				p.Release()
			}
			h, err := ReadHolders(w.Context(), w.bucket)
			silent := ""
			for _, s := range h.Silent {
				silent += s.Process
			}
			if err != nil || silent != step.silent || h.Active == step.clean || h.Last.Directory != step.directory {
				w.Fatalf("%+v: %+v, %v", step, h, err)
			}
		}
	})
}

func TestNewcomerWaitsForStoppingOwner(t *testing.T) {
	inWorlds(t, func(w *world) {
		first := w.first()
		time.AfterFunc(3*time.Second, func() { first.kill(); first.Release() })
		w.start(w.process("second"), 3*time.Second, 6*time.Second)
	})
}

// TestSilentOwnerIsReplaced covers a dead machine, and one that was only paused.
func TestSilentOwnerIsReplaced(t *testing.T) {
	inWorlds(t, func(w *world) {
		first := w.first()
		first.cutOff.Store(true)
		second := w.start(w.process("second"), Patience, Patience+3*time.Second)
		first.cutOff.Store(false)
		if err := first.Verify(w.Context()); !errors.Is(err, ErrInUse) {
			w.Fatalf("the replaced process may commit: %v", err)
		}
		first.Release()
		w.wantRefused(w.process("third"), "at second")
		w.wantOwner(second, first)
	})
}

func TestOneOfSimultaneousStartsWins(t *testing.T) {
	for _, afterCrash := range []bool{false, true} {
		inWorlds(t, func(w *world) {
			if afterCrash {
				w.first().kill()
			}
			var admitted atomic.Int32
			var wg sync.WaitGroup
			for _, name := range []string{"a", "b", "c"} {
				wg.Go(func() {
					p := w.process(name)
					if err := p.Acquire(w.Context()); err == nil {
						admitted.Add(1)
						w.run(p)
					} else if !errors.Is(err, ErrInUse) {
						w.Error(err)
					}
				})
			}
			wg.Wait()
			if n := admitted.Load(); n != 1 {
				w.Errorf("%d processes have started", n)
			}
		})
	}
}

func TestCloneOfRunningMachineStops(t *testing.T) {
	inWorlds(t, func(w *world) {
		first := w.first()
		w.wantOwner(first, w.start(w.process("first"), 0, time.Second))
		w.wantRefused(w.process("first"), "at first") // when its supervisor restarts it
	})
}

func TestCloneReplacesPausedMachine(t *testing.T) {
	inWorlds(t, func(w *world) {
		first := w.first()
		first.cutOff.Store(true)
		clone := w.start(w.process("first"), 0, time.Second)
		time.Sleep(time.Minute)
		first.cutOff.Store(false)
		w.wantOwner(clone, first)
	})
}

func TestBucketDownAtStart(t *testing.T) {
	inWorlds(t, func(w *world) {
		first, second := w.process("first"), w.process("second")
		for _, p := range []*process{first, second} {
			p.cutOff.Store(true)
			w.run(p)
			time.Sleep(time.Hour)
			if err := p.Verify(w.Context()); err == nil || errors.Is(err, ErrInUse) {
				w.Fatalf("while the bucket is down: %v", err)
			}
			p.cutOff.Store(false)
			time.Sleep(5 * time.Second)
		}
		w.wantOwner(first, second)
	})
}

// slowStore answers reads after some time, unless the caller gives up.
type slowStore struct {
	backend.Store
	latency time.Duration
}

func (s slowStore) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	if !wait.Sleep(ctx, s.latency) {
		return nil, "", ctx.Err()
	}
	return s.Store.Read(ctx, key, known)
}

func TestSlowBucketStopsNeitherStartNorCommits(t *testing.T) {
	inWorlds(t, func(w *world) {
		p, began := w.process("first"), time.Now()
		p.store = slowStore{p.store, 8 * time.Second}
		if err := p.Start(w.Context()); err == nil || errors.Is(err, ErrInUse) || time.Since(began) > stepTimeout {
			w.Fatalf("the start has waited for %v: %v", time.Since(began), err)
		}
		w.run(p)
		w.wantOwner(p)
		w.wantRefused(w.process("second"), "at first")
	})
}

func TestClusterAndSingleProcess(t *testing.T) {
	inWorlds(t, func(w *world) {
		member := func(directory string) *process {
			p := w.process(directory)
			p.o.InRing = true
			return p
		}
		first := w.first()
		w.wantRefused(member(""), "It has no ring")
		first.kill()
		w.start(member("first"), 0, time.Second) // it grows into a ring
		if p := w.start(member("other"), 0, time.Second); p.writes.Load() > 0 {
			w.Error("a member writes to a bucket that nobody owns")
		}

		alone := w.start(w.process("alone"), 0, 2*time.Second)
		if _, err := roster.New(w.bucket, discard).Serve(w.Context(), portion.Identity{Name: "of-an-earlier-release"}, ""); err != nil {
			w.Fatal(err)
		}
		time.Sleep(rosterInterval + 2*pollInterval)
		w.wantRefused(alone, "of-an-earlier-release")
		w.wantRefused(w.process("another"), "belongs to a cluster")
	})
}

func TestDamagedOrDeletedRecord(t *testing.T) {
	inWorlds(t, func(w *world) {
		damage := func() {
			if err := w.bucket.Put(w.Context(), Key, []byte("{")); err != nil {
				w.Fatal(err)
			}
		}
		first := w.first()
		damage()
		w.wantRefused(w.process("second"), "at first")
		if err := w.bucket.Delete(w.Context(), Key); err != nil {
			w.Fatal(err)
		}
		w.wantOwner(first)
		w.wantRefused(w.process("second"), "at first")
		first.kill()
		damage()
		w.start(w.process("second"), Patience, Patience+3*time.Second)
	})
}

func TestIdleOwnerOnlyReads(t *testing.T) {
	inWorlds(t, func(w *world) {
		p := w.first()
		p.reads.Store(0)
		p.writes.Store(0)
		time.Sleep(time.Hour)
		if reads, writes := p.reads.Load(), p.writes.Load(); reads > 7*60 || writes > 0 {
			w.Errorf("%d reads and %d writes in an hour", reads, writes)
		}
	})
}
