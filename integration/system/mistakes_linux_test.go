package system

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// mistakes are operator errors. The cluster either refuses each one or repairs it by itself.
var mistakes = []fault{
	{name: "a second process has an ingester's name", quorum: true, strike: (*witness).sameName},
	{name: "a process without a ring starts on the bucket", quorum: true, strike: (*witness).withoutRing},
	{name: "an ingester is restarted under another name", quorum: true, strike: (*witness).renamed},
	{name: "two ingesters are started on each other's disks", quorum: false, strike: (*witness).swappedDisks},
	{name: "an ingester is restarted on another store", quorum: true, strike: (*witness).otherStore},
	{name: "a process with local blocks is switched to the bucket", quorum: true, strike: (*witness).localToBucket},
	{name: "a flushed tenant is removed from the bucket", quorum: false, strike: (*witness).removedTenant},
	{name: "the list of ingesters is deleted", quorum: true, strike: (*witness).withoutRoster},
	{name: "the list of tenants is deleted", quorum: true, strike: func(c *witness, _ *rand.Rand, long time.Duration) {
		if err := c.store.Delete(c.t.Context(), manifest.TenantsKey); err != nil {
			c.t.Error(err)
		}
		time.Sleep(long)
	}},
	{name: "an ingester is restarted with an empty disk", quorum: true, strike: func(c *witness, rng *rand.Rand, _ time.Duration) {
		c.awaitNoneLost() // as when a disk is lost
		c.awaitReady(c.members...)
		m := one(rng, c.of("ingester"))
		m.stop(syscall.SIGTERM)
		m.wipe()
		m.start()
		c.awaitReady(m)
	}},
}

// sameName starts a process with the name of a running ingester, and stops it again. The process must
// report the conflict and change nothing.
func (w *witness) sameName(rng *rand.Rand, long time.Duration) {
	m := one(rng, w.of("ingester"))
	w.awaitReady(m) // else it would take the place of one that is gone
	before := w.entriesOf(m.name)
	second := w.add("ingester", m.zone)
	second.name = m.name
	second.start()
	const most = time.Minute
	for began := time.Now(); time.Since(began) < long || !strings.Contains(second.waitsFor(), "has the name "+m.name); time.Sleep(100 * time.Millisecond) {
		if why := second.waitsFor(); why == "" || time.Since(began) > long+most {
			w.t.Errorf("a second process with the name %s says after %v that it is %q\n%s", m.name, time.Since(began), why, second.lastWords())
			break
		}
	}
	second.gone()
	if after := w.entriesOf(m.name); !slices.Equal(before, after) {
		w.t.Errorf("a second process with the name %s has changed the roster: it was %v, and is %v", m.name, before, after)
	}
}

// entriesOf are the incarnations with a name in the roster, and their states.
func (c *fleet) entriesOf(name string) (out []string) {
	list, err := c.roster.Read(c.t.Context(), 0)
	if err != nil {
		c.t.Error(err)
	}
	for _, e := range list.Entries {
		if e.Name == name {
			out = append(out, fmt.Sprint(e.Identity, e.Zone, e.State))
		}
	}
	return out
}

// withoutRing starts a standalone process on the cluster's bucket. It must refuse to start, or exit as
// soon as it can read the bucket.
func (w *witness) withoutRing(*rand.Rand, time.Duration) {
	cmd := w.network.host().command(w.bin, append(harness.OnS3(&w.bucket.Server), "--data-dir", w.t.TempDir(), "--set", "ingester.log.min_free_bytes=0")...)
	w.wantRefusal("a process without a ring on the bucket of a cluster", cmd, "the bucket belongs to a cluster")
}

// withoutRoster deletes the roster from the bucket. The ingesters recreate it.
func (w *witness) withoutRoster(_ *rand.Rand, long time.Duration) {
	ctx := w.t.Context()
	if err := w.store.Delete(ctx, roster.Key); err != nil {
		w.t.Error(err)
		return
	}
	time.Sleep(long)
	testwait.NoError(w.t, roster.Key+" is there again", func() error {
		_, _, err := w.store.Read(ctx, roster.Key, "")
		return err
	})
}
