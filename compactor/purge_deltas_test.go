package compactor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/index/summaries"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// withSecretCaller runs a test for a small and for a large tenant. Their oldest block has trace 77, whose service
// the edge deltas of the next block name.
func withSecretCaller(t *testing.T, kind corrections.Kind, test func(*deltasLab)) {
	for _, large := range []bool{false, true} {
		t.Run(fmt.Sprintf("%s,large=%t", kind, large), func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newDeltasLab(t)
				l.cfg.CorrectionsInterval = day
				if large {
					l.makeLarge()
				}
				l.restart()
				time.Sleep(50 * time.Minute)
				l.push(bytes.Replace(spanOf(77, 1, "get", unset), []byte("service1"), []byte("secret-1"), 1), spanOf(78, 1, "get", unset))
				time.Sleep(20 * time.Minute)
				if kind == corrections.Links {
					l.push(withLink(spanOf(79, 2, "get", unset), 77))
				} else {
					l.push(spanOf(77, 2, "get", unset))
				}
				time.Sleep(time.Hour)
				l.calls(2, 6)
				l.hours(9 * time.Hour)
				l.restart() // a small tenant would leave its last block to the next interval
				l.hours(11 * time.Hour)
				if len(l.withSecret(kind)) != 1 {
					t.Fatalf("%v name the service", l.withSecret(kind))
				}
				test(l)
			})
		})
	}
}

// withSecret returns the contents of the objects that name the secret service, by key. The kind may be empty.
func (l *deltasLab) withSecret(kind corrections.Kind) map[string][]byte {
	found := map[string][]byte{}
	for _, key := range l.keys(corrections.Prefix(thinned)) {
		data, _, _ := l.store.Read(l.t.Context(), key, "")
		if strings.Contains(key, string(kind)) && bytes.Contains(data, []byte("secret-1")) {
			found[key] = data
		}
	}
	return found
}

// purgeSecret finishes a deletion without any visit. It calls inGrace shortly before the grace period ends.
func (l *deltasLab) purgeSecret(kind deletion.Kind, id trace.ID, inGrace func()) {
	ctx := l.t.Context()
	p := &purgeLab{lab: l.lab}
	l.now = time.Now()
	l.c.env.Purge.QueryTimeout = 5 * time.Minute
	p.deleteWith(kind, true, manifest.AddTombstone{ID: job.NewID(time.Now()), Traces: []trace.ID{id}})
	for n := 0; n < 60 && p.receipt().State != deletion.Finished; n++ {
		time.Sleep(time.Minute)
		p.must(errors.Join(l.c.mergeAll(ctx), l.c.indexAllTraces(ctx), l.c.purgeAll(ctx)))
		if n == 4 {
			inGrace()
		}
	}
	if r := p.receipt(); r.State != deletion.Finished || len(l.withSecret("")) > 0 {
		l.t.Fatalf("%s with %+v; %d objects name the service", r.State, r.Purge, len(l.withSecret("")))
	}
}

func TestDeletionAfterExpiryPurgesDeltas(t *testing.T) {
	withSecretCaller(t, corrections.Links, func(l *deltasLab) {
		l.expireOldest()
		l.purgeSecret(deletion.ByIDs, numbered(77), func() {})
		l.hours(14 * time.Hour)
		l.checkGraph(numbered(77), numbered(78))
	})
	// A query for the service no longer finds trace 77, so its other fragment is not rewritten.
	withSecretCaller(t, corrections.Split, func(l *deltasLab) {
		newest := corrections.Prefix(thinned) + l.blocks(thinned)[5].ID.String() + "." + string(corrections.Split)
		before := l.keys(newest)
		l.expireOldest()
		l.purgeSecret(deletion.ByQuery, numbered(5000), func() {})
		if len(before) != 1 || !slices.Equal(l.keys(newest), before) {
			l.t.Errorf("a distant block has %v of %v", l.keys(newest), before)
		}
	})
}

// TestPruneAfterDownsampling has a block in each of eight hours, of which the fourth is downsampled.
func TestPruneAfterDownsampling(t *testing.T) {
	l, store := newMemoryLab(t, 1)
	p := &purgeLab{lab: l}
	var names []corrections.Name
	for hour := range 8 {
		a, _ := l.build("a", 1)
		a.Block.Normal.MinStart = uint64(l.now.UnixNano())
		if hour == 3 {
			a.Block.Thinning = &block.Thinning{Share: block.WholeShare / 2}
		}
		p.must(l.commit("a", a))
		names = append(names, corrections.Name{Block: a.Block.ID, Kind: corrections.Split})
		p.must(corrections.Put(t.Context(), store, "a", names[hour], []byte("counts")))
		l.now = l.now.Add(59 * time.Minute)
	}
	p.must(l.compactor(DefaultConfig()).tenant("a").summaries.Prune(t.Context(), summaries.Change{Loss: summaries.Matched, Segmented: true}))
	for hour, n := range names {
		if stored := len(l.keys(n.Key("a"))) > 0; stored != (hour > 5) {
			t.Errorf("the deltas of hour %d are stored: %t", hour, stored)
		}
	}
}

// TestPurgeErasesDelayedDeltas has the write of a compactor that has died arrive within the grace period.
func TestPurgeErasesDelayedDeltas(t *testing.T) {
	withSecretCaller(t, corrections.Links, func(l *deltasLab) {
		delayed := l.withSecret(corrections.Links)
		l.purgeSecret(deletion.ByIDs, numbered(77), func() {
			for key, data := range delayed {
				if err := l.store.Put(l.t.Context(), key, data); err != nil {
					l.t.Fatal(err)
				}
			}
		})
		l.hours(15 * time.Hour)
		l.checkGraph(numbered(77))
	})
}

// TestVisitTakesBackStalledWrite has a write outlast a whole purge. It succeeds, whatever the store answers.
func TestVisitTakesBackStalledWrite(t *testing.T) {
	for _, answer := range []error{nil, context.DeadlineExceeded} {
		l := newOneDeltaLab(t)
		l.name.Digest++
		stalling := l.c
		l.start()
		stalling.env.Manifests = l.manifests
		stalling.env.Store = l.memory.Client(func(op, _ string, do func() error) error {
			if op != "Put" {
				return do()
			}
			l.delete(true)
			l.must(l.run(2 * time.Minute))
			l.wantFinished()
			return errors.Join(do(), answer)
		})
		more, err := stalling.tenant("a").summaries.VisitGroup(t.Context(), []ulid.ULID{l.name.Block})
		l.wantStored()
		if !more && err == nil {
			t.Error("the visit counts as complete")
		}
	}
}
