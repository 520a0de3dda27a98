package ring

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/clewtrace/clew/internal/wait"
)

// Run joins the ring, makes this member ACTIVE, and maintains its membership until ctx ends. address is
// the host:port at which other members reach it. Run fails only with ErrTooOld.
func (r *Ring) Run(ctx context.Context, address string) error {
	r.mu.Lock()
	r.address = address
	r.mu.Unlock()
	// Run does not wait for this goroutine, because an attempt to reach a dead host cannot be canceled.
	go r.join(ctx)
	ticks := time.NewTicker(r.timing.tick)
	defer ticks.Stop()
	addressChecks := time.NewTicker(addressInterval)
	defer addressChecks.Stop()
	for {
		r.mu.Lock()
		now, refusal := r.now(), r.refusal
		r.mu.Unlock()
		if refusal != nil {
			return refusal
		}
		r.tick(now)
		r.sendDue(now)
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		case <-addressChecks.C:
			r.checkAddress()
		}
	}
}

// join contacts the configured members periodically. Without that, two halves of a ring would not merge
// again after a long partition.
func (r *Ring) join(ctx context.Context) {
	for ctx.Err() == nil && len(r.cfg.Join) > 0 {
		_, err := r.gossip.Join(r.cfg.Join)
		r.mu.Lock()
		r.joinErr = err
		pause := r.timing.rejoinEvery
		if !r.synced {
			pause = r.timing.tick
		}
		r.mu.Unlock()
		wait.Sleep(ctx, pause)
	}
}

// tick does the periodic work: it sends heartbeats, forgets dead members and refreshes the view.
func (r *Ring) tick(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.step(now)
	if i := r.ownRecord(); i != nil && i.State != Left && now.Sub(r.lastSeen[i.Name]) >= r.timing.heartbeat {
		p := heartbeat{i.Name, i.version, i.heartbeats + 1}
		r.known.mergeHeartbeat(p)
		r.lastSeen[i.Name] = now
		r.gossipHeartbeat(p)
	}
	for _, m := range r.view.Load().all {
		if !r.isAlive(m.Instance, now) && now.Sub(r.lastSeen[m.Name]) >= r.cfg.ForgetAfter {
			r.log.Info("removed a member from the ring because it was unreachable for too long", "name", m.Name, "after", r.cfg.ForgetAfter)
			r.writeTombstone(m.Name, now)
		}
	}
	r.known.dropExpired(now)
	maps.DeleteFunc(r.lastSeen, func(name string, _ time.Time) bool { return r.known[name] == nil })
	r.refresh(now)
	r.logProblem(now)
}

// step advances this member's phase. It also republishes the member's record if its health has changed,
// or another member has overwritten it.
func (r *Ring) step(now time.Time) {
	r.refuseTooOld(now)
	if r.refusal != nil || r.opts.Roles == 0 || r.address == "" || r.phase == hasLeft {
		return
	}
	before := r.phase
	switch there := r.known[r.cfg.Name]; {
	case !r.synced && len(r.cfg.Join) > 0:
		return // its record could override that of another process with the same name
	case there != nil && there.State != Left && there.member != r.member && r.isRunning(there, now):
		// This may be a previous run of this process whose crash has not been detected yet.
		r.phase = nameTaken
		return
	case r.phase == notJoined || r.phase == nameTaken:
		r.phase, r.joiningSince = joining, now
	case r.phase == joining && now.Sub(r.joiningSince) >= r.timing.joinFor && r.whyJoining(now) == "":
		r.phase, r.activeSince, r.announced = active, now, false
	}
	if own := r.ownRecord(); r.phase == before && own != nil && own.Health == r.health {
		return
	}
	if i := r.publish(now); i.State == Active {
		r.sends.Go(func() { r.announce(i) })
	}
}

// whyJoining returns why this member must stay JOINING, or "" if it can become ACTIVE.
func (r *Ring) whyJoining(now time.Time) string {
	if r.opts.NotReady != nil {
		if err := r.opts.NotReady(); err != nil {
			return err.Error()
		}
	}
	if r.opts.Replaying != nil && now.Sub(r.joiningSince) < r.timing.maxReplayWait && r.opts.Replaying() {
		if _, err := r.view.Load().Owners(0, r.cfg.ReplicationFactor); err == nil {
			return "this ingester is replaying its WAL; other ingesters take its spans until it has finished"
		}
	}
	return ""
}

// announce sends this member's ACTIVE record directly to every other member. Gossip may be slower, and a
// rolling restart relies on this member as soon as it stops the next one.
func (r *Ring) announce(i *Instance) {
	r.send(context.Background(), (&message{sender: r.member, records: []*Instance{i}}).encode())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.announced = true
}

// Accepted returns why this member does not own its name yet. It returns nil once the member is in the
// ring and the others have had time to object.
func (r *Ring) Accepted() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.ownRecord() != nil && (r.phase != joining || time.Since(r.joiningSince) >= r.timing.joinFor):
		return nil
	case r.phase == nameTaken:
		return errors.New(r.problem().text)
	}
	return errNotYet
}

var errNotYet = errors.New("the ring has not answered yet")

// ownRecord returns this member's record if the current run of the process wrote it, and otherwise nil.
func (r *Ring) ownRecord() *Instance {
	if i := r.known[r.cfg.Name]; i != nil && i.member == r.member {
		return i
	}
	return nil
}

// publish writes this member's record and broadcasts it.
func (r *Ring) publish(now time.Time) *Instance {
	i := &Instance{
		Name: r.cfg.Name, Address: r.address, Zone: r.cfg.Zone, State: Joining, Roles: r.opts.Roles, Registered: r.own.Registered, Tokens: r.own.Tokens,
		Incarnation: r.opts.Incarnation, Reads: r.reads, Topics: allTopics, Health: r.health, member: r.member, version: uint64(now.UnixMilli()), // higher than in the previous run
	}
	switch r.phase {
	case active:
		i.State = Active
	case leaving, leavingForGood:
		i.State = Leaving
	}
	if old := r.known[i.Name]; old != nil {
		i.version = max(i.version, old.version+1) // the clock may be behind
	}
	if r.phase == hasLeft {
		i = i.tombstone(now)
		i.member = r.member
	}
	r.known.merge(i)
	r.lastSeen[i.Name] = now
	r.gossipRecord(i)
	return i
}

// writeTombstone writes the tombstone of an ingester that is gone.
func (r *Ring) writeTombstone(name string, now time.Time) {
	t := r.known[name].tombstone(now)
	r.known.merge(t)
	r.gossipRecord(t)
}

// Leave tells the other members that this one accepts no more work, and waits briefly for requests that
// are already in flight. Call it before closing the ports. It returns early if ctx ends. An ingester keeps
// its tokens for the next start, unless PrepareShutdown was called.
func (r *Ring) Leave(ctx context.Context) {
	r.mu.Lock()
	if r.ownRecord() == nil || r.phase == hasLeft {
		r.phase = hasLeft // prevents a late join
		r.mu.Unlock()
		return
	}
	if r.phase == leavingForGood || r.opts.Roles&Ingester == 0 {
		r.phase = hasLeft
	} else {
		r.phase = leaving
	}
	now := time.Now()
	b := (&message{sender: r.member, records: []*Instance{r.publish(now)}}).encode()
	r.refresh(now)
	r.mu.Unlock()
	if r.nodes.Load() < 2 {
		return // there is no other member to tell
	}
	r.send(ctx, b)
	wait.Sleep(ctx, r.timing.leaveDelay)
}

// LeaveGossip makes the other members treat this one as stopped, so that queries no longer ask it. Call it
// after Leave, once the others no longer need it.
func (r *Ring) LeaveGossip() {
	if err := r.gossip.Leave(leaveTimeout); err != nil {
		r.log.Debug("cannot announce that this member has stopped; the others will detect it", "err", err)
	}
}

// ErrNotInRing says that a member is not in the ring.
var ErrNotInRing = errors.New("not in the ring")

// ErrAlive says that a member is alive.
var ErrAlive = errors.New("alive")

// PrepareShutdown makes this ingester LEAVING immediately, and makes it give up its place in the ring when
// the process stops. It stays LEAVING until then. The next start makes it ACTIVE again.
func (r *Ring) PrepareShutdown() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ownRecord() == nil {
		return fmt.Errorf("%s is %w", r.cfg.Name, ErrNotInRing)
	}
	if r.phase == joining || r.phase == active {
		r.phase = leavingForGood
		now := time.Now()
		r.publish(now)
		r.refresh(now)
	}
	return nil
}

// Forget removes a dead member from the ring without waiting for Config.ForgetAfter. A member that turns
// out to be alive rejoins by itself.
func (r *Ring) Forget(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	switch i := r.known[name]; {
	case i == nil || i.State == Left:
		return fmt.Errorf("%.80q is %w", name, ErrNotInRing)
	case r.isRunning(i, now):
		return fmt.Errorf("%s is %w: stop it first", name, ErrAlive)
	}
	r.writeTombstone(name, now)
	r.refresh(now)
	return nil
}
