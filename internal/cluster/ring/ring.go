package ring

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/versions"
)

// Options configures a member.
type Options struct {
	// Cluster is the cluster ID. Messages from other clusters are ignored.
	Cluster string
	// ListenHost is the address that the port is opened on.
	ListenHost string
	// Roles are the roles of the process. A member without roles only observes the ring.
	Roles Roles
	// NotReady returns why the member cannot accept work yet. The member stays JOINING until it returns
	// nil. The function may be nil. It is called often and must not block.
	NotReady func() error
	// Replaying reports whether the ingester is replaying its WAL. If enough other ingesters accept spans,
	// the member then stays JOINING for up to half a minute. The function may be nil, and is called like
	// NotReady.
	Replaying func() bool
	// OnNotice is called for each notice from another member. See Notify. It may be nil, and must not
	// block.
	OnNotice func(of Topic, tenant string)
	// Incarnation identifies an ingester's data directory.
	Incarnation []byte
	// Disk and Dir are where the ingester keeps its tokens.
	Disk       vfs.FS
	Dir        string
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Ring is a member of the ring. It is safe for concurrent use.
type Ring struct {
	cfg       Config
	opts      Options
	timing    timing
	log       *slog.Logger
	metrics   *metrics
	member    string // this run of the process
	reads     versions.Set
	gossip    *memberlist.Memberlist
	queue     memberlist.TransmitLimitedQueue
	sends     sync.WaitGroup // TCP sends in flight
	closeOnce func() error   // close, once
	view      atomic.Pointer[View]
	nodes     atomic.Int64 // members that memberlist knows to be alive
	outbox    outbox

	mu            sync.Mutex
	own           ownTokens
	address       string // where the others reach this member
	advertised    addressWatch
	health        Health
	known         records
	alive         map[string]bool      // members, by memberlist's name
	lastSeen      map[string]time.Time // by member: when it was last known to run
	lastRun       time.Time            // when this process was last known to run
	synced        bool                 // a full sync from another member has arrived
	opened        time.Time
	lastMessage   time.Time // when the last message from another member arrived
	phase         phase     // of this member
	joiningSince  time.Time // of JOINING
	activeSince   time.Time
	announced     bool      // the others have been told that this member is ACTIVE
	joinErr       error     // error of the last attempt to join
	problemKind   string    // kind of the current problem
	problemSince  time.Time // when the current problem began
	loggedProblem string    // kind of the last logged problem
	wasComplete   bool      // the ring has been free of problems at some time
	admitted      bool      // this member has joined and knows the others, so that old members no longer stop it
	refusal       error     // wraps ErrTooOld if this member must not join
	tooOld        []string  // the running members that are refused
}

// phase is this member's own lifecycle state.
type phase uint8

const (
	notJoined      phase = iota // has published no record
	joining                     // JOINING, until the others have had time to object
	active                      // ACTIVE
	leaving                     // LEAVING for a restart
	leavingForGood              // LEAVING permanently
	hasLeft                     // has published LEFT
	nameTaken                   // another member has its name
)

// timing holds a member's intervals and timeouts. All are measured on its own clock.
type timing struct {
	tick          time.Duration // interval of the periodic checks
	heartbeat     time.Duration // interval of heartbeats
	announceFor   time.Duration // time allowed for all members to learn of an announced ACTIVE state
	maxReplayWait time.Duration // longest time in JOINING during replay, if enough others accept spans
	deadAfter     time.Duration // time without heartbeats after which a member is dead, whatever memberlist says
	joinFor       time.Duration // minimum time in JOINING
	logAfter      time.Duration // delay before a problem is logged
	logAfterStart time.Duration // delay before too few ingesters are logged, if there never were enough
	leaveDelay    time.Duration // delay between announcing a leave and closing the ports
	rejoinEvery   time.Duration // interval of attempts to join the configured members
	syncEvery     time.Duration // interval of full syncs with one other member
}

// defaultTiming is slow enough to cost nothing, and finds a dead member in about 2 s.
var defaultTiming = timing{tick: 500 * time.Millisecond, heartbeat: 5 * time.Second, deadAfter: time.Minute, joinFor: time.Second, announceFor: time.Second, maxReplayWait: 30 * time.Second, logAfter: 3 * time.Second, logAfterStart: time.Minute, leaveDelay: 200 * time.Millisecond, rejoinEvery: 30 * time.Second, syncEvery: 10 * time.Second}

// Open opens the gossip port. Call Run to join the ring, and Close when the member is no longer needed.
func Open(cfg Config, opts Options) (*Ring, error) {
	r, conf, err := newRing(cfg, opts, defaultTiming)
	if err != nil {
		return nil, err
	}
	if err := r.listen(conf); err != nil {
		return nil, err
	}
	return r, nil
}

// newRing returns a member whose port is not open yet, and the memberlist configuration that opens it.
func newRing(cfg Config, opts Options, pace timing) (*Ring, *memberlist.Config, error) {
	if err := cfg.Validate(); err != nil {
		return nil, nil, err
	}
	var err error
	if cfg.Name, err = cfg.MemberName(); err != nil {
		return nil, nil, err
	}
	r := &Ring{cfg: cfg, opts: opts, timing: pace, log: opts.Logger, metrics: newMetrics(opts.Registerer), member: rand.Text(), reads: versions.Newest(),
		opened: time.Now(), known: records{}, alive: map[string]bool{}, lastSeen: map[string]time.Time{}, outbox: outbox{unaddressed: map[notice]bool{}, to: map[string]*pendingNotices{}}}
	if opts.Roles&Ingester == 0 {
		r.own.Registered = time.Now()
	} else {
		var seed [32]byte
		_, _ = rand.Read(seed[:]) // never fails
		p, problem, err := loadTokens(opts.Disk, opts.Dir, mathrand.New(mathrand.NewChaCha8(seed)), time.Now())
		if err != nil {
			return nil, nil, err
		}
		if problem != nil {
			r.log.Warn("cannot read the stored tokens; this ingester gets new tokens and will own different traces", "err", problem)
		}
		r.own = *p
	}
	r.closeOnce = sync.OnceValue(r.close)
	r.queue.NumNodes = func() int { return int(r.nodes.Load()) }
	r.queue.RetransmitMult = retransmits
	r.view.Store(newView(nil, nil))
	conf, err := r.gossipConfig()
	if err != nil {
		return nil, nil, err
	}
	return r, conf, nil
}

// listen opens the port.
func (r *Ring) listen(conf *memberlist.Config) (err error) {
	if r.gossip, err = memberlist.Create(conf); err != nil {
		return portError(err, r.opts.ListenHost, r.cfg.Port)
	}
	ip, _ := netip.AddrFromSlice(r.gossip.LocalNode().Addr)
	r.mu.Lock()
	r.advertised.advertised = ip.Unmap()
	r.mu.Unlock()
	r.checkAddress()
	return nil
}

// Close stops gossiping, and may be called twice. If the ingester has not called Leave, the other members
// immediately consider it dead.
func (r *Ring) Close() error { return r.closeOnce() }

func (r *Ring) close() error {
	r.flushOutbox()
	err := r.gossip.Leave(leaveTimeout)
	r.sends.Wait()
	if err != nil {
		err = fmt.Errorf("tell the ring that this member stops: %w", err)
	}
	return errors.Join(err, r.gossip.Shutdown())
}

// View returns the ring as it is known now.
func (r *Ring) View() *View { return r.view.Load() }

// Complete reports whether this member knows all other members, which it does after a full sync. A member
// with an empty ring.join may have been in a ring before, so it waits until the others have had time to
// contact it again.
func (r *Ring) Complete() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.complete()
}

func (r *Ring) complete() bool {
	return r.synced || len(r.cfg.Join) == 0 && time.Since(r.opened) > 2*r.timing.rejoinEvery
}

// Address returns the gossip host and port that other members use.
func (r *Ring) Address() string { return r.gossip.LocalNode().Address() }
