package system

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// fleet is a whole cluster as in production: each process has its own host. The bucket is behind a proxy
// that injects faults.
type fleet struct {
	t       *testing.T
	bin     string // of members without their own
	network *network
	bucket  *s3test.Proxy
	store   backend.Store // the bucket, without the proxy
	roster  *roster.Roster
	members []*member
	clocks  time.Duration // how far those of its processes may be off
	rng     *rand.Rand    // for how far each is
	flags   []string      // with which its programs are built
	small   *member       // an ingester with a disk of smallDisk bytes
	pager   *pager        // nil if the frontends have no rules

	// In a rolling restart, processes switch to any of these releases, if there are any. One process stays
	// on the oldest.
	releases []string
	behind   *member
}

const (
	smallDisk = 56 << 20
	largeDisk = 4 << 30 // of which the test has what is used
)

// member is one process of a cluster, across its restarts.
type member struct {
	fleet              *fleet
	bin                string // of the next process
	name, target, zone string
	host               *host
	dir                string
	disk               *disk // that has dir, if it is one of its own
	clock              clock
	log                *os.File

	mu  sync.Mutex
	now *harness.Process // the last one that was started
}

// newFleet starts three ingesters in three zones, and two of every other component. With -artifacts, the
// logs of the processes are kept. CLEW_CLOCKS, a duration, gives each host an initial clock offset of up
// to that much.
func newFleet(t *testing.T) *fleet {
	t.Helper()
	c := planFleet(t)
	c.begin()
	return c
}

// planFleet returns a fleet of which nothing runs yet.
func planFleet(t *testing.T) *fleet {
	t.Helper()
	c := &fleet{t: t, network: newNetwork(t), rng: rand.New(rand.NewPCG(testseed.New(t), 0))}
	var err error
	if s := os.Getenv("CLEW_CLOCKS"); s == "" {
		c.bin, err = harness.Clew()
	} else if c.clocks, err = time.ParseDuration(s); err == nil {
		if c.flags, err = offTime(); err == nil {
			c.bin, err = clewOffTime()
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	server := s3test.Start(t)
	c.bucket = server.ProxyOn(t, c.network.gateway())
	store, err := s3.Open(server.Config(), "", prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	c.store = store
	c.roster = roster.New(store, slog.New(slog.DiscardHandler))
	for i := range 3 {
		m := c.add("ingester", fmt.Sprintf("zone-%d", i+1))
		size := int64(largeDisk)
		if i == 2 {
			size, c.small = smallDisk, m
		}
		m.disk = newDisk(t, size)
		m.dir = m.disk.dir
	}
	for _, target := range []string{"distributor", "querier", "frontend", "compactor"} {
		c.add(target, "")
		c.add(target, "")
	}
	return c
}

// begin starts all members, and returns when they are ready.
func (c *fleet) begin() {
	c.t.Helper()
	var starts sync.WaitGroup
	for _, m := range c.members {
		starts.Go(m.start)
	}
	starts.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
	c.awaitReady(c.members...)
}

// add adds a member, which does not run yet.
func (c *fleet) add(target, zone string) *member {
	c.t.Helper()
	m := &member{fleet: c, bin: c.bin, name: fmt.Sprintf("%s-%d", target, len(c.of(target))+1), target: target, zone: zone, host: c.network.host(), dir: c.t.TempDir()}
	if c.clocks > 0 {
		m.clock = newClock(c.t)
		m.setClock(time.Duration(c.rng.Int64N(int64(2*c.clocks))) - c.clocks)
	}
	var err error
	if m.log, err = os.Create(filepath.Join(c.t.ArtifactDir(), m.name+".log")); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { m.log.Close() })
	c.members = append(c.members, m)
	return m
}

// of returns the members with a target.
func (c *fleet) of(target string) (out []*member) {
	for _, m := range c.members {
		if m.target == target {
			out = append(out, m)
		}
	}
	return out
}

// awaitReady waits until members report ready, with no problem in the text.
func (c *fleet) awaitReady(all ...*member) {
	c.t.Helper()
	for _, m := range all {
		testwait.NoError(c.t, m.name+" is ready", func() error {
			if why := m.waitsFor(); why != "" {
				return fmt.Errorf("%s\n%s", why, m.lastWords())
			}
			return nil
		})
	}
}

// restart restarts members at the same time, as docs/cluster.md describes, and returns when they are
// ready. It ignores other problems that they report.
func (c *fleet) restart(all ...*member) {
	c.t.Helper()
	var restarts sync.WaitGroup
	for _, m := range all {
		restarts.Go(func() {
			m.stop(syscall.SIGTERM)
			m.start()
		})
	}
	restarts.Wait()
	for _, m := range all {
		testwait.NoError(c.t, m.name+" is ready after its restart", func() error {
			res, err := client.Get(m.url("/ready"))
			if err == nil {
				res.Body.Close()
				if res.StatusCode == http.StatusOK {
					return nil
				}
			}
			return fmt.Errorf("%s\n%s", m.waitsFor(), m.lastWords())
		})
	}
}

// awaitNoneLost waits until all spans of a lost disk are in blocks, or in enough WALs again.
func (c *fleet) awaitNoneLost() {
	c.t.Helper()
	testwait.NoError(c.t, "no lost disk is needed any more", func() error {
		list, err := c.roster.Read(c.t.Context(), 0)
		if err != nil {
			c.t.Fatal(err)
		}
		if slices.ContainsFunc(list.Entries, func(e roster.Entry) bool { return e.State == roster.Lost }) {
			return fmt.Errorf("%+v", list.Entries)
		}
		return nil
	})
}

// client is the HTTP client for members, which may not respond.
var client = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 10}}

// waitsFor returns why the member is not ready, or "" if it is ready.
func (m *member) waitsFor() string {
	res, err := client.Get(m.url("/ready"))
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if s := strings.TrimSpace(string(text)); err != nil || s != "ready" {
		return s
	}
	return ""
}

// url returns the URL of a path of Tempo's API or of the operational endpoints.
func (m *member) url(path string) string { return "http://" + m.host.addr + ":3200" + path }

// arguments returns the command line of the process.
func (m *member) arguments() []string {
	c := m.fleet
	var join []string
	for _, i := range c.of("ingester")[:3] {
		join = append(join, i.host.addr+":7946")
	}
	return append(harness.OnS3(&c.bucket.Server), "--target", m.target, "--data-dir", m.dir, "--set", "shutdown_delay="+shutdownDelay.String(),
		"--set", "listen_host="+m.host.addr, "--set", "self_tracing.enabled=false",
		"--set", "ring.enabled=true", "--set", "ring.name="+m.name, "--set", "ring.zone="+m.zone, "--set", "ring.join=["+strings.Join(join, ", ")+"]",
		// These settings keep many spans in blocks and many live, and make followers take over from an
		// unavailable builder soon.
		"--set", "ingester.block.max_age=10s", "--set", "ingester.block.max_idle=5s", "--set", "ingester.log.segment_bytes=65536", "--set", "ingester.log.min_free_bytes=0",
		"--set", "storage.s3.part_bytes=5MiB", "--set", "ingester.build_after=5s", "--set", "compactor.interval=5s")
}

// command is the member's process, with more arguments that override the usual ones.
func (m *member) command(more ...string) *exec.Cmd {
	if p := m.fleet.pager; p != nil && m.target == "frontend" {
		more = slices.Concat(p.arguments, more)
	}
	cmd := m.host.command(m.bin, append(m.arguments(), more...)...)
	if m.clock != "" {
		cmd.Env = append(os.Environ(), "CLEW_CLOCK="+string(m.clock))
	}
	return cmd
}

// start starts a process in the place of the last one, which has ended.
func (m *member) start() { m.startWith() }

// startWith is start with more arguments, for this process only.
func (m *member) startWith(more ...string) {
	p, err := harness.LaunchLogging(m.fleet.t, m.command(more...), m.log)
	if err != nil {
		m.fleet.t.Errorf("start %s: %v\n%s", m.name, err, p.Tail())
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now = p
}

// setClock changes the clock offset of the host.
func (m *member) setClock(off time.Duration) {
	if err := m.clock.set(off); err != nil {
		m.fleet.t.Errorf("set the clock of %s: %v", m.name, err)
	}
}

// lastWords are the last lines of the log.
func (m *member) lastWords() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now.Tail()
}

// signal sends a signal to the running process.
func (m *member) signal(s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.now.Cmd.Process.Signal(s); err != nil {
		m.fleet.t.Errorf("%v for %s: %v", s, m.name, err)
	}
}

// stop ends the process.
func (m *member) stop(s syscall.Signal) {
	if m.now.Exited() {
		m.fleet.t.Errorf("%s has ended by itself: %v\n%s", m.name, m.now.Wait(), m.lastWords())
	} else if err := m.now.End(s, time.Minute); err != nil {
		m.fleet.t.Errorf("%s: %v", m.name, err)
	}
}

// wipe simulates the loss of the disk.
func (m *member) wipe() {
	entries, err := os.ReadDir(m.dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(m.dir, e.Name())))
	}
	if err != nil {
		m.fleet.t.Errorf("wipe the disk of %s: %v", m.name, err)
	}
}

// leave takes an ingester out of the cluster for good.
func (m *member) leave() {
	c := m.fleet
	patient := http.Client{Timeout: 3 * time.Minute}
	res, err := patient.Post(m.url("/ring/prepare-shutdown"), "", nil)
	if err != nil {
		c.t.Fatalf("%s does not leave: %v", m.name, err)
	}
	defer res.Body.Close()
	if text, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusOK {
		c.t.Fatalf("%s does not leave: %s %s", m.name, res.Status, text)
	}
	m.gone()
}

// gone stops a member, which does not come back.
func (m *member) gone() {
	m.stop(syscall.SIGTERM)
	m.wipe()
	c := m.fleet
	c.members = slices.DeleteFunc(c.members, func(o *member) bool { return o == m })
}
