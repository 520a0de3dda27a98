package integration

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// idleTenants is the number of tenants that have spans in blocks but no traffic.
	idleTenants = 300
	// idleRequests is how many store requests an idle process may send per minute.
	idleRequests = 10
)

// idleCluster is some processes of one ring, each with all roles.
type idleCluster struct {
	t      *testing.T
	server *s3test.Server
	join   []string
	all    []*harness.Process
}

func (o *idleCluster) start(bin string) *harness.Process {
	o.t.Helper()
	name := fmt.Sprint("p", len(o.all))
	p, err := harness.Launch(o.t, bin, nil, o.t.TempDir(), append(harness.OnS3(o.server), "--set", "multitenancy=true", "--set", "self_tracing.enabled=false",
		"--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "ring.name="+name, "--set", "ring.zone="+name, "--set", "ring.join=["+strings.Join(o.join, ", ")+"]",
		"--set", "ingester.block.max_idle=1s", "--set", "compactor.interval=1s")...)
	if err != nil {
		o.t.Fatal(err)
	}
	address, _ := p.RingOf(o.t)
	o.join, o.all = append(o.join, address), append(o.all, p)
	return p
}

// requests is how many each process has sent to the store.
func (o *idleCluster) requests() (out []int) {
	for _, p := range o.all {
		out = append(out, int(p.Metric(o.t, "clew_storage_s3_requests_total")))
	}
	return out
}

// in returns how many store requests each process sends during a period.
func (o *idleCluster) in(d time.Duration) []int {
	before := o.requests()
	time.Sleep(d)
	after := o.requests()
	for i := range after {
		after[i] -= before[i]
	}
	return after
}

// spans sends spans for each tenant, and waits until store requests have died down.
func (o *idleCluster) spans() {
	o.t.Helper()
	tr := harness.NewTraffic()
	for i := range idleTenants {
		ctx := metadata.AppendToOutgoingContext(o.t.Context(), tenant.MetadataKey, harness.IdleTenant(i))
		if err := o.all[i%len(o.all)].Send(ctx, tr.Request(i)); err != nil {
			o.t.Fatal(err)
		}
	}
	for _, p := range o.all {
		p.Flush(o.t)
	}
	o.settle()
}

// settle waits until compactors have reread the changed manifests of tenants that they do not own. They do
// that after ten times their interval.
func (o *idleCluster) settle() {
	o.t.Helper()
	const watch = 12 * time.Second
	for begin := time.Now(); ; {
		n := o.in(watch)
		most := 0
		for _, n := range n {
			most = max(most, n)
		}
		if most <= idleRequests/2 {
			return
		}
		if time.Since(begin) > 3*time.Minute {
			o.t.Fatalf("requests to the store in %v, with nothing to do: %v", watch, n)
		}
	}
}

// setLimit sets a tenant's maximum query range in hours.
func setLimit(t *testing.T, p *harness.Process, of string, hours int) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPatch, "http://"+p.Tempo+"/api/overrides", strings.NewReader(fmt.Sprintf(`{"query":{"max_range":"%dh"}}`, hours)))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set(tenant.Header, of)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		t.Fatalf("set limits of %s: %s", of, res.Status)
	}
}

// holdsLimit reports whether a process enforces a tenant's limit, by querying a range of years.
func holdsLimit(t *testing.T, p *harness.Process, of string, hours int) bool {
	t.Helper()
	code, body := harness.Get(t, fmt.Sprintf("http://%s/api/search?start=1&end=%d", p.Tempo, time.Now().Unix()), tenant.Header, of)
	return code == http.StatusBadRequest && strings.Contains(string(body), fmt.Sprintf(" %dh", hours)) // releases word this error differently
}

// everywhere sets a limit at one process, and waits until all processes enforce it.
func (o *idleCluster) everywhere(at *harness.Process, of string, hours int) {
	o.t.Helper()
	for _, p := range o.all {
		holdsLimit(o.t, p, of, hours) // it knows the tenant
	}
	setLimit(o.t, at, of, hours)
	began := time.Now()
	for i, p := range o.all {
		testwait.Until(o.t, fmt.Sprintf("a new limit holds at process %d", i), func() bool { return holdsLimit(o.t, p, of, hours) })
	}
	o.t.Logf("a limit held everywhere after %v", time.Since(began).Round(time.Millisecond))
}

// TestIdleCostsNothing checks that processes with many idle tenants send almost no store requests, and
// still learn of new limits.
func TestIdleCostsNothing(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel() // it waits most of the time
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	o := &idleCluster{t: t, server: s3test.Start(t)}
	o.start(bin)
	o.start(bin)
	harness.AwaitRing(t, "p0 ACTIVE, p1 ACTIVE", o.all...)
	o.spans()
	watch := effort.Rounds(t, 15*time.Second, 15*time.Second, 5*time.Minute)
	before := o.byOperation()
	n := o.in(watch)
	// Jobs that run every minute or two can all fall into a short window. Only their whole period shows the rate.
	if rest := 2*time.Minute - watch; rest > 0 && slices.Max(n) > idleRequests {
		for i, more := range o.in(rest) {
			n[i] += more
		}
		watch += rest
	}
	most := max(idleRequests, int(idleRequests*watch/time.Minute))
	t.Logf("%d tenants, requests in %v: %v", idleTenants, watch, n)
	for i, n := range n {
		if n > most {
			t.Errorf("process %d sent %d requests to the store in %v, want at most %d: %v, and %v before", i, n, watch, most, o.byOperation()[i], before[i])
		}
	}
	o.everywhere(o.all[0], harness.IdleTenant(7), 17)
	o.everywhere(o.all[1], harness.IdleTenant(7), 18)
}

// byOperation returns the number of store requests of each process, by operation.
func (o *idleCluster) byOperation() (all []map[string]int) {
	for _, p := range o.all {
		all = append(all, requestsSent(o.t, p))
	}
	return all
}

func requestsSent(t *testing.T, p *harness.Process) map[string]int {
	t.Helper()
	_, body := harness.Get(t, "http://"+p.Tempo+"/metrics")
	by := map[string]int{}
	for line := range strings.Lines(string(body)) {
		if rest, ok := strings.CutPrefix(line, `clew_storage_s3_requests_total{operation="`); ok {
			operation, _, _ := strings.Cut(rest, `"`)
			n := 0
			fmt.Sscan(rest[strings.LastIndexByte(rest, ' ')+1:], &n)
			by[operation] += n
		}
	}
	return by
}

// clewReleased is release f494173, built from the git history.
var clewReleased = sync.OnceValues(func() (string, error) {
	dir, err := harness.BinDir()
	if err != nil {
		return "", err
	}
	src, bin := filepath.Join(dir, "f494173"), filepath.Join(dir, "clew-f494173")
	if err := os.Mkdir(src, 0o755); err != nil {
		return "", err
	}
	for _, c := range []struct {
		dir  string
		args []string
	}{
		{"..", []string{"git", "archive", "--format=tar", "--output=" + src + ".tar", "f494173"}},
		{src, []string{"tar", "-xf", src + ".tar"}},
		{src, []string{"go", "build", "-o", bin, "./cmd/clew"}},
	} {
		cmd := exec.Command(c.args[0], c.args[1:]...)
		cmd.Dir, cmd.Env = c.dir, append(os.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", strings.Join(c.args, " "), err, out)
		}
	}
	return bin, nil
})

// TestUpdateLimits runs this release and f494173 in one ring. Each process must learn of limits that are
// set at another. The test needs the git history.
func TestUpdateLimits(t *testing.T) {
	effort.Require(t, effort.Soak)
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	old, err := clewReleased()
	if err != nil {
		t.Fatal(err)
	}
	o := &idleCluster{t: t, server: s3test.Start(t)}
	for _, b := range []string{bin, old, bin} {
		o.start(b)
	}
	harness.AwaitRing(t, "p0 ACTIVE, p1 ACTIVE, p2 ACTIVE", o.all...)
	for i := range 3 {
		o.everywhere(o.all[i], harness.IdleTenant(i), 20+i)
	}
}
