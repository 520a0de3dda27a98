package system

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// wantRefusal runs a process that must end with an error that has some text. It may run for a
// while first, if it cannot read the bucket.
func (w *witness) wantRefusal(what string, cmd *exec.Cmd, text string) {
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		w.t.Error(err)
		return
	}
	late := time.AfterFunc(3*time.Minute, func() { _ = cmd.Process.Kill() })
	err := cmd.Wait()
	if late.Stop(); err == nil || !strings.Contains(out.String(), text) {
		w.t.Errorf("%s: %v, want an error with %q\n%s", what, err, text, &out)
	}
}

// renamed restarts an ingester under another ring.name, which is refused, and then without one.
// The host name is not the ingester's either, so it must adopt the name on its disk.
func (w *witness) renamed(rng *rand.Rand, long time.Duration) {
	m := one(rng, w.of("ingester"))
	m.stop(syscall.SIGTERM)
	w.wantRefusal("an ingester under another name", m.command("--set", "ring.name=renamed"), "ring.name="+m.name)
	m.startWith("--set", "ring.name=")
	w.awaitReady(m)
	time.Sleep(long)
}

// swappedDisks starts two ingesters on each other's data directories. Both are refused.
func (w *witness) swappedDisks(rng *rand.Rand, _ time.Duration) {
	all := w.of("ingester")
	k := rng.IntN(len(all))
	a, b := all[k], all[(k+1)%len(all)]
	a.stop(syscall.SIGKILL)
	b.stop(syscall.SIGKILL)
	w.wantRefusal("an ingester on another's disk", a.command("--data-dir", b.dir), fmt.Sprintf("belongs to ingester %q", b.name))
	w.wantRefusal("an ingester on another's disk", b.command("--data-dir", a.dir), fmt.Sprintf("belongs to ingester %q", a.name))
	comeBack(0, a, b)
}

// storeRefusal is part of the error of a process whose data is in another store.
const storeRefusal = "clew store copy"

// otherStore restarts an ingester with another storage.prefix, which is refused.
func (w *witness) otherStore(rng *rand.Rand, long time.Duration) {
	m := one(rng, w.of("ingester"))
	m.stop(syscall.SIGTERM)
	w.wantRefusal("an ingester on another store", m.command("--set", "storage.prefix=elsewhere"), storeRefusal)
	comeBack(long, m)
}

// localToBucket has a process with blocks on its disk join the cluster. It is refused, and then
// starts on its disk again.
func (w *witness) localToBucket(*rand.Rand, time.Duration) {
	m := w.add("all", "")
	alone := []string{"--set", "storage.backend=local", "--set", "ring.enabled=false", "--set", "ring.join=[]"}
	m.startWith(alone...)
	w.pushTo(m, tenant.Single, 0)
	w.flush(m)
	m.stop(syscall.SIGTERM)
	w.wantRefusal("a process with local blocks on a bucket", m.command(), storeRefusal)
	m.startWith(alone...)
	if w.spansAt(m, tenant.Single, 0) == 0 {
		w.t.Error("the local blocks are gone after a refused start")
	}
	m.gone()
}

// removedTenant flushes the spans of a new tenant, kills every process, and removes the tenant from
// the bucket. The spans must stay away, and those pushed after the flush must be there.
func (w *witness) removedTenant(rng *rand.Rand, long time.Duration) {
	w.awaitNoneLost()
	w.awaitReady(w.members...)
	edge, id := w.add("distributor,frontend", ""), tenant.ID(fmt.Sprint("removed-", rng.Uint32()))
	multitenant := []string{"--set", "multitenancy=true"}
	edge.startWith(multitenant...)
	const flushed, unflushed = 10, 20 // two pushes without a trace in common
	w.pushTo(edge, id, flushed)
	for _, m := range w.of("ingester") {
		w.flush(m)
	}
	// This push goes to a tenant of its own: its builder may flush it by age before the kill.
	w.pushTo(edge, id+"-stays", unflushed)
	each := w.spansAt(edge, id, flushed)
	edge.gone()
	for _, m := range w.members {
		m.stop(syscall.SIGKILL)
	}
	w.removeObjects(string(id) + "/")
	comeBack(0, w.members...)

	edge = w.add("distributor,frontend", "")
	edge.startWith(multitenant...)
	defer edge.gone()
	for range 2 { // replicas wait ingester.build_after before they build in another's place
		if a, b := w.spansAt(edge, id, flushed), w.spansAt(edge, id+"-stays", unflushed); a != 0 || b != each || each == 0 {
			w.t.Errorf("after tenant %s was removed: %d of its spans and %d of another tenant, want 0 and %d", id, a, b, each)
		}
		time.Sleep(max(long, 8*time.Second))
	}
}

// removeObjects deletes the objects of the bucket whose keys have a prefix.
func (c *fleet) removeObjects(prefix string) {
	var keys []string
	err := c.store.List(c.t.Context(), prefix, func(o backend.Object) error { keys = append(keys, o.Key); return nil })
	if err == nil {
		err = c.store.Delete(c.t.Context(), keys...)
	}
	if err != nil || len(keys) == 0 {
		c.t.Errorf("remove %d objects below %s: %v", len(keys), prefix, err)
	}
}

// call repeats a request until it gets a complete answer with status 200, and returns the body.
func (c *fleet) call(method, url string, id tenant.ID, body []byte) []byte {
	c.t.Helper()
	var out bytes.Buffer
	testwait.NoError(c.t, method+" "+url, func() error {
		req, err := http.NewRequestWithContext(c.t.Context(), method, url, bytes.NewReader(body))
		if err != nil {
			return err
		}
		req.Header = http.Header{"Content-Type": {"application/x-protobuf"}, "Accept": {"application/protobuf"}}
		req.Header.Set(tenant.Header, string(id))
		res, err := client.Do(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		out.Reset()
		if _, err := out.ReadFrom(res.Body); err != nil {
			return err
		}
		if lacks := res.Header.Get("Clew-Completeness"); res.StatusCode != http.StatusOK || lacks != "" {
			return fmt.Errorf("%s %s %.300q", res.Status, lacks, &out)
		}
		return nil
	})
	return out.Bytes()
}

func (c *fleet) flush(m *member) { c.call(http.MethodPost, m.url("/flush"), tenant.Single, nil) }

// pushTo sends request n of the traffic to a member, for a tenant.
func (w *witness) pushTo(m *member, id tenant.ID, n int) {
	body, err := proto.Marshal(w.Request(n))
	if err != nil {
		w.t.Fatal(err)
	}
	w.call(http.MethodPost, "http://"+m.host.addr+":4318/v1/traces", id, body)
}

// spansAt counts the spans that a member finds of trace k of a tenant.
func (w *witness) spansAt(m *member, id tenant.ID, k int) int {
	spans, err := harness.ParseV2(w.call(http.MethodGet, m.url("/api/v2/traces/"+w.ID(k).String()), id, nil))
	if err != nil {
		w.t.Error(err)
	}
	return len(spans)
}
