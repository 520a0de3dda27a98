package ring

import (
	"bytes"
	"cmp"
	"fmt"
	"time"
)

// receive takes in a message; full is one with all that its sender knows.
func (r *Ring) receive(b []byte, full bool) {
	m, err := decodeMessage(b)
	if err != nil {
		m = &message{refused: []error{err}}
	}
	for _, err := range m.refused {
		r.metrics.refused.Inc()
		r.log.Debug("a record of the ring cannot be used, and is passed over", "sender", m.sender, "err", err)
	}
	if err != nil {
		return
	}
	if m.sender == r.member {
		return // this one is among those that it was told to join
	}
	r.receiveNotices(m.notices)
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	// What the first one tells a new member, the others know already.
	pass := !full || r.synced
	r.synced, r.lastMessage = r.synced || full, now
	for _, i := range m.records {
		if r.known[i.Name] == nil && i.isExpired(now) {
			continue
		}
		what := r.known.merge(i)
		if what != nothing {
			r.lastSeen[i.Name] = now
		}
		if what == changed && pass {
			r.gossipRecord(i)
		}
	}
	for _, p := range m.heartbeats {
		if r.known.mergeHeartbeat(p) != nothing {
			r.lastSeen[p.name] = now
			r.gossipHeartbeat(p)
		}
	}
	if len(m.records) > 0 || full {
		r.step(now)
		r.refresh(now)
	}
}

// memberChanged takes in what memberlist says of a member.
func (r *Ring) memberChanged(member string, alive bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if alive {
		r.alive[member] = true
	} else {
		delete(r.alive, member)
	}
	r.nodes.Store(int64(len(r.alive)))
	r.refresh(r.now())
}

// now returns the time. If this process stood still since the last call, as its
// machine was suspended or it was told to, then what it has not heard meanwhile
// says nothing of the others: the time does not count for them.
func (r *Ring) now() time.Time {
	now := time.Now()
	if still := now.Sub(r.lastRun); !r.lastRun.IsZero() && still > r.timing.deadAfter/4 {
		for name, at := range r.lastSeen {
			r.lastSeen[name] = at.Add(still)
		}
	}
	r.lastRun = now
	return now
}

// isAlive reports whether an ingester runs, as far as this member can tell:
// memberlist reaches its process, and the ring in it goes on.
func (r *Ring) isAlive(i *Instance, now time.Time) bool {
	return i.member == r.member || r.alive[i.member] && now.Sub(r.lastSeen[i.Name]) < r.timing.deadAfter
}

// refresh makes a new view if anything in it has changed, and logs what has.
func (r *Ring) refresh(now time.Time) {
	old := r.view.Load()
	if r.outdated(old, now) {
		v := newView(r.known, func(i *Instance) bool { return r.isAlive(i, now) })
		r.view.Store(v)
		r.logChanges(old, v)
		r.metrics.show(v, r.cfg.Name)
	}
	r.metrics.setLastUpdate(r.lastMessage)
}

// outdated reports whether v says what is no longer so. A heartbeat alone changes
// nothing.
func (r *Ring) outdated(v *View, now time.Time) bool {
	n := 0
	for _, i := range r.known {
		if i.State != Left {
			n++
		}
	}
	if n != len(v.all) {
		return true
	}
	for _, m := range v.all {
		i := r.known[m.Name]
		if i == nil || i.version != m.version || i.member != m.member || r.isAlive(i, now) != m.Alive {
			return true
		}
	}
	return false
}

func (r *Ring) logChanges(old, v *View) {
	was := map[string]string{}
	for i := range old.all {
		was[old.all[i].Name] = old.all[i].Condition()
	}
	for i := range v.all {
		m := &v.all[i]
		if is := m.Condition(); is != was[m.Name] {
			r.log.Info("member of the ring", "name", m.Name, "roles", m.Roles, "zone", m.Zone, "address", m.Address, "state", is, "before", cmp.Or(was[m.Name], "absent"))
		}
		delete(was, m.Name)
	}
	for name := range was {
		r.log.Info("member of the ring", "name", name, "state", Left, "before", was[name])
	}
}

// logProblem logs what is wrong once it has been so for a while: starts and
// restarts pass through problems that are none.
func (r *Ring) logProblem(now time.Time) {
	p := r.problem()
	if p.kind != r.problemKind {
		r.problemKind, r.problemSince = p.kind, now
	}
	r.wasComplete = r.wasComplete || p.kind == ""
	logAfter := r.timing.logAfter
	if !r.wasComplete && (p.kind == tooFew || p.kind == fewZones) {
		logAfter = r.timing.logAfterStart
	}
	switch {
	case p.kind == r.loggedProblem || now.Sub(r.problemSince) < logAfter:
		return
	case p.kind == "":
		r.log.Info("the ring is complete", "replication_factor", r.cfg.ReplicationFactor)
	default:
		r.log.Warn("the ring is not complete", "problem", p.text)
	}
	r.loggedProblem = p.kind
}

// Kinds of problems that every cluster has while it starts.
const (
	tooFew   = "quorum"
	fewZones = "zones"
)

// problem is what keeps the ring from doing its work.
type problem struct {
	kind, text string // empty: nothing
	refuses    bool   // this process cannot do its work
}

func (r *Ring) problem() problem {
	if r.phase == nameTaken {
		there := r.known[r.cfg.Name]
		if len(there.Incarnation) > 0 && bytes.Equal(there.Incarnation, r.opts.Incarnation) {
			return problem{"name", fmt.Sprintf("another member, at %s, has the name %s and the same data directory. If that was this process before a crash, this passes in seconds. If this data directory is a copy, stop this process, empty the directory and set another ring.name", there.Address, r.cfg.Name), true}
		}
		return problem{"name", fmt.Sprintf("another member, at %s, has the name %s: give each its own ring.name. If that was this one before a crash, it passes in seconds", there.Address, r.cfg.Name), true}
	}
	if !r.synced && len(r.cfg.Join) > 0 {
		return problem{"alone", r.joinProblem(), true}
	}
	rf := r.cfg.ReplicationFactor
	v := r.view.Load()
	found, err := v.Owners(0, rf)
	if err != nil {
		return problem{tooFew, err.Error(), r.opts.Roles == 0 || r.opts.Roles.OnlyTakeSpans()}
	}
	if len(found) < rf {
		return problem{fewZones, fmt.Sprintf("spans get %d replicas instead of %d (ring.replication_factor), as there are no more zones: %s%s", len(found), rf, v.describe(), v.remedy(rf)), false}
	}
	return problem{}
}
