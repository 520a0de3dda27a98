package distributor

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// fullDisk is an ingester that refuses spans while it is full.
type fullDisk struct{ full atomic.Bool }

func (f *fullDisk) take(otherwise error) (portion.Receipt, error) {
	if f.full.Load() {
		return portion.Receipt{}, &portion.Refusal{Reason: "disk_full", Detail: "no room"}
	}
	return portion.Receipt{Builds: true}, otherwise
}

func (f *fullDisk) Push(context.Context, *portion.Portion) (portion.Receipt, error) {
	return f.take(nil)
}

func (f *fullDisk) Promote(context.Context, portion.ID) (portion.Receipt, error) {
	return f.take(peer.ErrUnknown)
}

func (f *fullDisk) Abort(context.Context, []portion.Set) error { return nil }

// TestWritable checks that a distributor reports an outage after a grace period. It must report recovery
// without a push, because load balancers send it none.
func TestWritable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var to fullDisk
		var log strings.Builder
		d := newDistributor(t, &to, false)
		d.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
		go d.Run(t.Context())
		push := func(n int, full bool) {
			to.full.Store(full)
			for range n {
				if _, err := d.Push(t.Context(), "single-tenant", wireOf(t, false)); (err != nil) != full {
					t.Fatalf("a push while the disk is full (%t): %v", full, err)
				}
			}
		}
		is := func(want string, gauge float64) {
			t.Helper()
			synctest.Wait()
			var err error
			if o := d.Outage(); o != nil {
				err = o.Cause
			}
			if (err != nil) != (want != "") || err != nil && !strings.Contains(err.Error(), want) || valueOf(d.m.writable) != gauge {
				t.Fatalf("%v, and the metric is %v, want %q, %v", err, valueOf(d.m.writable), want, gauge)
			}
		}
		push(10, false)
		time.Sleep(time.Minute)
		is("", 1)
		push(10, true)
		time.Sleep(unwritableGrace / 2)
		is("", 1)
		push(1, false) // the disk had space after all
		time.Sleep(unwritableGrace)
		is("", 1)
		push(10, true)
		time.Sleep(2 * unwritableGrace)
		is("i: refused (disk_full): no room", 0)
		to.full.Store(false)
		time.Sleep(2 * writableCheckInterval)
		is("", 1)
		if said := log.String(); strings.Count(said, "no spans can be written") != 1 || strings.Count(said, "spans can be written again") != 1 {
			t.Errorf("the log says:\n%s", said)
		}
	})
}

// hiddenFault is an ingester that fails every push with an error, and passes every probe.
type hiddenFault struct{ err atomic.Pointer[error] }

func (h *hiddenFault) Push(context.Context, *portion.Portion) (portion.Receipt, error) {
	if err := h.err.Load(); err != nil {
		return portion.Receipt{}, *err
	}
	return portion.Receipt{Builds: true}, nil
}

// TestWritableFollowsPushes fails pushes for causes that probes do not see.
func TestWritableFollowsPushes(t *testing.T) {
	refusal := func(reason string) error { return &portion.Refusal{Reason: reason, Detail: "because"} }
	for name, tc := range map[string]struct {
		err            error
		pushes         int // three seconds apart
		outage, tooFew bool
	}{
		"unknown replica, one push":       {refusal(reasons.Owners), 1, true, false},
		"an ingester that was stopping":   {refusal(reasons.Stopping), 1, false, false},
		"a tenant's limit at a follower":  {&replicate.QuorumError{Refusal: &portion.Refusal{Reason: reasons.Quorum}, Cause: &portion.Refusal{Reason: reasons.TenantLogBytes}}, 5, false, false},
		"unknown replica":                 {refusal(reasons.Owners), 5, true, true},
		"memory that probes do not see":   {refusal(reasons.LiveBytes), 5, true, true},
		"a reason of a later version":     {refusal("new"), 5, true, true},
		"no quorum in time":               {refusal(reasons.Quorum), 5, true, false},
		"slow disk":                       {context.DeadlineExceeded, 5, true, false},
		"any other error":                 {errors.New("surprise"), 1, true, false},
		"memory that was full for a time": {refusal(reasons.LiveBytes), 1, false, false},
		"a tenant's memory limit":         {refusal(reasons.TenantLiveBytes), 5, false, false},
		"a tenant's WAL limit":            {refusal(reasons.TenantLogBytes), 5, false, false},
	} {
		for _, end := range []string{"a push succeeds", "no push comes"} {
			t.Run(name+", "+end, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var to hiddenFault
					d := newDistributor(t, &to, false)
					go d.Run(t.Context())
					time.Sleep(2500 * time.Millisecond)
					to.err.Store(&tc.err)
					for range tc.pushes {
						if _, err := d.Push(t.Context(), "single-tenant", wireOf(t, false)); err == nil {
							t.Fatal("the push succeeded")
						}
						time.Sleep(3 * time.Second)
					}
					time.Sleep(unwritableGrace)
					o := d.Outage()
					if (o != nil) != tc.outage || (valueOf(d.m.writable) == 0) != tc.outage || o != nil && (o.TooFewIngesters != tc.tooFew || !errors.Is(o.Cause, tc.err)) {
						t.Fatalf("outage %+v, metric %v", o, valueOf(d.m.writable))
					}
					to.err.Store(nil)
					if end == "no push comes" {
						time.Sleep(failureMemory)
					} else if _, err := d.Push(t.Context(), "single-tenant", wireOf(t, false)); err != nil {
						t.Fatal(err)
					}
					time.Sleep(writableCheckInterval)
					if o := d.Outage(); o != nil || valueOf(d.m.writable) != 1 {
						t.Errorf("after the fault: outage %+v, metric %v", o, valueOf(d.m.writable))
					}
				})
			})
		}
	}
}

// TestBadRequestsAreNoOutage sends only what cannot be parsed.
func TestBadRequestsAreNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistributor(t, &hiddenFault{}, false)
		go d.Run(t.Context())
		for range 10 {
			if _, err := d.Push(t.Context(), "single-tenant", []byte{10, 200}); err == nil {
				t.Fatal("the push succeeded")
			}
			time.Sleep(time.Second)
		}
		if o := d.Outage(); o != nil {
			t.Error(o.Cause)
		}
	})
}

type anyPeer = peer.Peer

// renamedRing is three ingesters, of which the first is announced under a name that it does not
// have. It answers nothing, and the others refuse every portion that names it.
type renamedRing struct {
	anyPeer // nil: distributors call nothing else
	view    atomic.Pointer[ring.View]
}

func (r *renamedRing) announce(names ...string) {
	var all []*ring.Instance
	for k, name := range names {
		all = append(all, &ring.Instance{Name: name, State: ring.Active, Tokens: []uint32{uint32(k) << 30}})
	}
	r.view.Store(ring.NewView(all, func(*ring.Instance) bool { return true }))
}

func (*renamedRing) Members() []peer.Member { return nil }

func (r *renamedRing) Peer(id portion.Identity) (peer.Peer, error) {
	if id.Name == "renamed" {
		return nil, errors.New("this is another ingester")
	}
	return r, nil
}

func (*renamedRing) Push(context.Context, *portion.Portion) (portion.Receipt, error) {
	return portion.Receipt{}, &portion.Refusal{Reason: reasons.Owners, Detail: "renamed is not in the roster"}
}

func (*renamedRing) Promote(context.Context, portion.ID) (portion.Receipt, error) {
	return portion.Receipt{}, peer.ErrUnknown
}

func (*renamedRing) Abort(context.Context, []portion.Set) error { return nil }

// TestOneIngesterFailsAllPushes covers a quorum that passes the probe while no push succeeds.
func TestOneIngesterFailsAllPushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r renamedRing
		r.announce("renamed", "b", "c")
		d, err := New(DefaultConfig(), replicate.Of(r.view.Load, &r, 3), Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		go d.Run(t.Context())
		time.Sleep(2500 * time.Millisecond)
		for range 3 {
			if _, err := d.Push(t.Context(), "single-tenant", wireOf(t, false)); err == nil {
				t.Fatal("the push succeeded")
			}
		}
		time.Sleep(2 * unwritableGrace)
		if o := d.Outage(); o == nil || !o.TooFewIngesters || !strings.Contains(o.Cause.Error(), "not in the roster") {
			t.Fatalf("outage: %+v", o)
		}
		r.announce("a", "b", "c")
		time.Sleep(2 * writableCheckInterval)
		if o := d.Outage(); o != nil {
			t.Errorf("when the ingester has its name back: %v", o.Cause)
		}
	})
}
