package ring

import (
	"bytes"
	"cmp"
	"fmt"
	"time"
)

// receive processes a message. full is true if the message holds all of the sender's records.
func (r *Ring) receive(b []byte, full bool) {
	m, err := decodeMessage(b)
	if err != nil {
		m = &message{refused: []error{err}}
	}
	for _, err := range m.refused {
		r.metrics.refused.Inc()
		r.log.Debug("ignored an invalid ring entry", "sender", m.sender, "err", err)
	}
	if err != nil {
		return
	}
	if m.sender == r.member {
		return // ring.join includes this member itself
	}
	r.receiveNotices(m.notices)
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	// The other members already know the records of a new member's first full sync, so do not gossip
	// those.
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

// memberChanged records a liveness change that memberlist has reported.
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

// now returns the current time. If the process was paused since the last call, for example because its
// machine was suspended, it could not hear from other members. The pause therefore does not count toward
// their timeouts.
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

// isAlive reports whether a member runs, and is not refused for its release.
func (r *Ring) isAlive(i *Instance, now time.Time) bool {
	return r.isRunning(i, now) && !i.Reads.TooOld()
}

// isRunning reports whether a member appears to be running: memberlist reaches its process, and its
// heartbeats continue.
func (r *Ring) isRunning(i *Instance, now time.Time) bool {
	return i.member == r.member || r.alive[i.member] && now.Sub(r.lastSeen[i.Name]) < r.timing.deadAfter
}

// refresh builds a new view if anything has changed, and logs the changes.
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

// outdated reports whether v no longer matches the records. A heartbeat alone does not outdate a view.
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

// logProblem logs a problem once it has lasted for a while. Starts and restarts cause brief problems that
// are harmless.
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

// problem describes what keeps the ring from working.
type problem struct {
	kind, text string // empty if there is no problem
	refuses    bool   // this process cannot do its work
}

func (r *Ring) problem() problem {
	if text := r.advertised.problem; text != "" {
		return problem{"address", text, true}
	}
	if r.phase == nameTaken {
		there := r.known[r.cfg.Name]
		if len(there.Incarnation) > 0 && bytes.Equal(there.Incarnation, r.opts.Incarnation) {
			return problem{"name", fmt.Sprintf("another member, at %s, has the name %s and the same data directory. If that was this process before a crash, this clears within seconds. If this data directory is a copy, stop this process, empty the directory and set another ring.name", there.Address, r.cfg.Name), true}
		}
		return problem{"name", fmt.Sprintf("another member, at %s, has the name %s: give each its own ring.name. If that was this one before a crash, this clears within seconds", there.Address, r.cfg.Name), true}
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
