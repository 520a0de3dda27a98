package ring

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/goleak"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/versions"
)

// A probe of memberlist may outlive its member for some seconds.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

// testTiming is usual for tests, but for how a dead member is found, which is left as
// it is.
var testTiming = timing{tick: 50 * time.Millisecond, heartbeat: 200 * time.Millisecond, deadAfter: time.Minute, joinFor: 100 * time.Millisecond, announceFor: 100 * time.Millisecond, maxReplayWait: time.Minute,
	logAfter: time.Second, rejoinEvery: time.Second, syncEvery: time.Second}

// deadline is for what takes a second or two on an idle machine.
const deadline = time.Minute

// lab is a ring of members in this process.
type lab struct {
	t     *testing.T
	disks map[string]*vfs.Memory
	joins []string // where the first members are
}

func newLab(t *testing.T) *lab {
	t.Parallel()
	return &lab{t: t, disks: map[string]*vfs.Memory{}}
}

// node is one member.
type node struct {
	*Ring
	keys  *memberlist.Keyring
	stop  func()
	ended chan error // gets the result of Run
}

// options change what a member starts with.
type options func(*Config, *Options)

// start runs an ingester, which finds the others through the first one.
func (l *lab) start(name, zone string, change ...options) *node {
	l.t.Helper()
	return l.startRelease(versions.Newest(), name, zone, change...)
}

// startRelease is start for a member that announces the versions of some release.
func (l *lab) startRelease(reads versions.Set, name, zone string, change ...options) *node {
	l.t.Helper()
	if l.disks[name] == nil {
		l.disks[name] = vfs.NewMemory()
	}
	c := DefaultConfig()
	c.Name, c.Zone, c.Port, c.Join = name, zone, 0, l.joins
	o := Options{Cluster: "lab", ListenHost: "127.0.0.1", Roles: Ingester | Distributor, Incarnation: []byte(name), Disk: l.disks[name], Dir: "data", Logger: slog.New(slog.DiscardHandler)}
	for _, ch := range change {
		ch(&c, &o)
	}
	r, conf, err := newRing(c, o, testTiming)
	if err == nil {
		r.reads, r.admitted = reads, reads != versions.Newest() // earlier releases refuse nobody
		err = r.listen(conf)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	if l.joins == nil {
		l.joins = []string{r.Address()}
	}
	return l.run(r, conf.Keyring)
}

// run runs a member whose port is open.
func (l *lab) run(r *Ring, keys *memberlist.Keyring) *node {
	name := r.cfg.Name
	ctx, cancel := context.WithCancel(l.t.Context())
	var run sync.WaitGroup
	ended := make(chan error, 1)
	run.Go(func() { ended <- r.Run(ctx, name+":1") })
	n := &node{r, keys, sync.OnceFunc(func() { cancel(); run.Wait() }), ended}
	l.t.Cleanup(func() {
		n.stop()
		n.gossip.Shutdown()
		if l.t.Failed() {
			l.t.Logf("%s knew %s", name, n.View().describe())
		}
	})
	return n
}

// kill ends a member without a word.
func (n *node) kill() {
	n.gossip.Shutdown()
	n.stop()
}

// quit ends a member as a process that is told to stop.
func (n *node) quit() {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	n.Leave(ctx)
	n.stop()
	if err := n.Close(); err != nil {
		panic(err)
	}
}

// sees waits until each of nodes has the members that want names, as "a ACTIVE, b dead".
func sees(t *testing.T, want string, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		testwait.Until(t, fmt.Sprintf("%s knows %s", n.cfg.Name, want), func() bool {
			var got []string
			for _, m := range n.View().Members() {
				got = append(got, m.Name+" "+m.Condition())
			}
			return strings.Join(got, ", ") == want
		})
	}
}
