package ingester_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// TestRecoveryIncludesRecords loses a tenant's blocks of log records. No setting can name the companion.
func TestRecoveryIncludesRecords(t *testing.T) {
	companion := tenant.ID("a").Logs()
	for recovered, want := range map[string]bool{"a": true, "b": false} {
		mem, store := vfs.NewMemory(), &backendtest.Memory{}
		in := openOn(t, mem, store)
		must(t, newClient(in, companion).push(t, in, payload(1, 0, 5), 5))
		must(t, in.Flush(t.Context()))
		mem = mem.Crash(nil)
		in.Kill()
		restore(t, store, string(companion)+"/", nil)

		cfg := smallConfig()
		cfg.RecoverFromWAL = []string{recovered}
		in, err := ingestertest.OpenOn(t, mem, "data", cfg, store)
		must(t, err)
		if got := has(t, in, companion, 1); got != want {
			t.Errorf("tenant %s is recovered, and the records of a are back: %t", recovered, got)
		}
		in.Stop()
	}
}

// TestFlushSaysWhatIsLeft keeps the log records of one tenant out of the store. The flush must store the rest, name
// them, and succeed at once after the repair.
func TestFlushSaysWhatIsLeft(t *testing.T) {
	companion := tenant.ID("a").Logs()
	for cause, most := range map[string]time.Duration{"--rebuild": 15 * time.Second, "no progress": 3 * time.Minute} {
		inBubble(t, func(t *testing.T) {
			store := &backendtest.Memory{}
			in := openOn(t, vfs.NewMemory(), store)
			must(t, newClient(in, companion).push(t, in, payload(1, 0, 5), 5))
			must(t, in.Flush(t.Context()))
			in.Stop()
			backup := objects(t, store, string(companion)+"/manifest/")
			repaired := make(chan struct{})
			if cause == "--rebuild" {
				restore(t, store, string(companion)+"/manifest/", nil)
			}
			in = openOn(t, vfs.NewMemory(), store.Client(func(_, key string, do func() error) error {
				if cause == "no progress" && strings.HasPrefix(key, string(companion)+"/blocks/") && !strings.HasSuffix(key, "/") {
					<-repaired
				}
				return do()
			}))
			defer in.Stop()
			must(t, newClient(in, "a").push(t, in, payload(2, 0, 5), 5))
			must(t, newClient(in, companion).push(t, in, payload(2, 0, 5), 5))

			began := time.Now()
			err := in.Flush(t.Context())
			text := fmt.Sprint(err)
			if !strings.Contains(text, "tenant a (log records): ") || !strings.Contains(text, cause) || strings.Contains(text, "tenant a:") || time.Since(began) > most {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
			if len(listOf(t, store).Blocks) != 1 {
				t.Errorf("%s: the spans are in no block", cause)
			}

			time.Sleep(10 * time.Minute) // the pauses between attempts have become long
			restore(t, store, string(companion)+"/manifest/", backup)
			close(repaired)
			must(t, in.Flush(t.Context()))
			if !has(t, in, companion, 1) || !has(t, in, companion, 2) {
				t.Errorf("%s: records are lost", cause)
			}
		})
	}
}

// TestRecordsOutliveTheirBuilder takes an ingester away for good, as a scale-down does, and as a lost disk does.
func TestRecordsOutliveTheirBuilder(t *testing.T) {
	companion := tenant.ID("a").Logs()
	for _, leaves := range []bool{true, false} {
		withCluster(t, func(c *cluster) {
			p := c.follow(companion)
			_, err := c.nodes[0].Push(c.Context(), p)
			must(c.T, err)
			if leaves {
				must(c.T, c.nodes[0].Leave(c.Context()))
			}
			c.kill(0)
			if !leaves {
				time.Sleep(2 * time.Minute) // the others take its portions over
				must(c.T, errors.Join(c.nodes[1].Flush(c.Context()), c.nodes[2].Flush(c.Context())))
			}
			time.Sleep(time.Minute)
			if blocks := c.nodes[1].List(companion).Blocks; len(blocks) != 1 || blocks[0].Rows() != 100 {
				c.Errorf("it leaves: %t; the records are in %d blocks", leaves, len(blocks))
			}
		})
	}
}

// TestFloodOfRecords has many companions push while no block can be written. They must be refused at their share of
// a budget, must not cut the head of the spans, and as many spans must fit as without them.
func TestFloodOfRecords(t *testing.T) {
	for key, limit := range map[string]func(*ingester.Config){
		"ingester.max_live_bytes": func(c *ingester.Config) { c.MaxLiveBytes, c.Block.MaxBytes = 4<<20, 4<<20 },
		"ingester.log.max_bytes":  func(c *ingester.Config) { c.Log.SegmentBytes, c.Log.MaxBytes = 64<<10, 1<<20 },
	} {
		t.Run(key, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				cfg := ingester.DefaultConfig()
				cfg.Log.MinFreeBytes = 0
				limit(&cfg)
				alone, flooded := pushesAfterFlood(t, cfg, key, 0), pushesAfterFlood(t, cfg, key, 4)
				if key == "ingester.log.max_bytes" {
					alone-- // the headers of all segments count, also of those with records
				}
				if flooded < alone {
					t.Errorf("%d pushes of spans fit during the flood, and %d without it", flooded, alone)
				}
			})
		})
	}
}

// pushesAfterFlood lets some companions fill their share of a budget, and returns how many pushes of spans fit then.
func pushesAfterFlood(t *testing.T, cfg ingester.Config, key string, companions int) (fit uint64) {
	var broken atomic.Bool
	in := ingestertest.Open(t, &vfs.Faulty{FS: vfs.NewMemory(), Hook: func(_, name string) (int, error) {
		if broken.Load() && strings.Contains(name, "store") {
			return 0, errPower
		}
		return 0, nil
	}}, "data", cfg)
	defer in.Stop()
	spans := newClient(in, "a")
	must(t, spans.push(t, in, payload(0, 0, 100), 100))

	broken.Store(true)
	var flood []*client
	accepted := uint64(0)
	for n := range companions {
		c := newClient(in, tenant.ID(fmt.Sprint("t", n)).Logs())
		flood = append(flood, c)
		var err error
		for ; err == nil; accepted++ {
			err = c.push(t, in, payload(accepted, 0, 100), 100)
		}
		if r, ok := errors.AsType[*portion.Refusal](err); !ok || !strings.Contains(r.Detail, "their share of "+key) {
			t.Fatalf("after %d pushes: %v", accepted, err)
		}
	}
	if full := in.Full(); full != nil {
		t.Errorf("the flood makes the ingester look full: %v", full)
	}
	for spans.push(t, in, payload(fit+1, 0, 100), 100) == nil {
		fit++
	}

	broken.Store(false)
	for _, c := range flood {
		testwait.Until(t, "room for records", func() bool { return c.push(t, in, payload(0, 0, 100), 100) == nil })
	}
	must(t, in.Flush(t.Context()))
	if blocks := len(in.List("a").Blocks); blocks != 1 {
		t.Errorf("the spans are in %d blocks", blocks)
	}
	return fit
}

// followerBytes is ingester.max_live_bytes in withFollower.
const followerBytes = 16 << 20

// withFollower gives fn a cluster whose ingester 1 has little memory, and whose ingester 0 is unreachable.
func withFollower(t *testing.T, fn func(c *cluster)) {
	withCluster(t, func(c *cluster) {
		c.cfg.MaxLiveBytes, c.cfg.Block.MaxBytes = followerBytes, followerBytes
		c.kill(1)
		c.start(1)
		time.Sleep(10 * time.Second)
		c.setReachable(0, false)
		fn(c)
	})
}

// follow gives the other ingesters a portion that ingester 0 should build.
func (c *cluster) follow(id tenant.ID) *portion.Portion {
	s := portion.Stream{Tenant: id, Boot: c.boot, Builder: c.nodes[0].id}
	c.seq[s]++
	raw := payload(c.seq[s], 0, 100)
	p := &portion.Portion{Stream: s, Seq: c.seq[s], Owners: []portion.Identity{c.nodes[1].id, c.nodes[2].id}, Spans: 100,
		Payload: s2.Encode(nil, raw), RawSize: len(raw), ReceivedUnixNano: now}
	for _, n := range c.nodes[1:] {
		_, err := n.Push(c.Context(), p)
		must(c.T, err)
	}
	return p
}

func TestFloodOfRecordsInPromotions(t *testing.T) {
	withFollower(t, func(c *cluster) {
		promote := func(id tenant.ID, most int) {
			for bytes := 0; ; {
				p := c.follow(id)
				_, err := c.nodes[1].Promote(c.Context(), p.ID())
				r, refused := errors.AsType[*portion.Refusal](err)
				if bytes >= most && refused && r.Reason == reasons.Promotions {
					return
				}
				if bytes >= most || err != nil {
					c.Fatalf("%s, after %d bytes of %d: %v", id, bytes, most, err)
				}
				bytes += p.RawSize
			}
		}
		promote(tenant.ID("a").Logs(), followerBytes/40)
		promote("a", followerBytes/10)
	})
}

func TestFloodOfRecordsInStandby(t *testing.T) {
	withFollower(t, func(c *cluster) {
		fill := func(id tenant.ID, share int64) {
			before := c.nodes[1].LiveBytes()
			_, err := c.nodes[1].Promote(c.Context(), c.follow(id).ID()) // an idle tenant gets no standby columns
			must(c.T, err)
			for bytes := 0; bytes < 4*int(share); {
				bytes += c.follow(id).RawSize
			}
			time.Sleep(2 * time.Second)
			if got := c.nodes[1].LiveBytes() - before; got < share || got > share*3/2 { // the last portion exceeds the share
				c.Errorf("the standby columns of %s take %d bytes, want about %d", id, got, share)
			}
		}
		fill(tenant.ID("a").Logs(), followerBytes/20)
		fill("a", followerBytes/2)
	})
}
