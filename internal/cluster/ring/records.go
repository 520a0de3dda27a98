package ring

import (
	"bytes"
	"cmp"
	"time"
)

// records holds a member's known records, by process name. Merging keeps the newer record of each process.
// Because newer is a total order, the order and repetition of messages do not matter. Members that have
// received the same records have the same state.
type records map[string]*Instance

// newer compares two records of one process by version, then content, then heartbeats. Versions are equal
// only if two members wrote at the same time.
func newer(a, b *Instance) int {
	if c := cmp.Compare(a.version, b.version); c != 0 {
		return c
	}
	if c := bytes.Compare(appendContent(nil, a), appendContent(nil, b)); c != 0 {
		return c
	}
	return cmp.Compare(a.heartbeats, b.heartbeats)
}

// change is what a merge did to one record.
type change uint8

const (
	nothing    change = iota
	stillAlive        // same content, but a later heartbeat
	changed
)

// merge merges one record.
func (r records) merge(in *Instance) change {
	old := r[in.Name]
	switch {
	case old == nil:
	case newer(in, old) <= 0:
		return nothing
	case in.version == old.version && bytes.Equal(appendContent(nil, in), appendContent(nil, old)):
		r[in.Name] = in
		return stillAlive
	}
	r[in.Name] = in
	return changed
}

// heartbeat shows that a member is running. It raises the heartbeat count of the member's record with that
// version.
type heartbeat struct {
	name           string
	version, count uint64
}

// mergeHeartbeat merges a heartbeat. It ignores a heartbeat for an unknown version, because the record
// itself will arrive.
func (r records) mergeHeartbeat(p heartbeat) change {
	old := r[p.name]
	if old == nil || old.version != p.version || old.heartbeats >= p.count {
		return nothing
	}
	in := *old
	in.heartbeats = p.count
	r[p.name] = &in
	return stillAlive
}

// tombstoneLife is how long members keep the tombstone of a member that has left. A member that was
// partitioned for longer reintroduces the old record, which is then forgotten again.
const tombstoneLife = time.Hour

// tombstone returns the tombstone that replaces i.
func (i *Instance) tombstone(now time.Time) *Instance {
	return &Instance{Name: i.Name, Zone: i.Zone, State: Left, Roles: i.Roles, Registered: i.Registered, Incarnation: i.Incarnation,
		version: i.version + 1, expires: now.Add(tombstoneLife).Unix()}
}

// isExpired reports whether i is an expired tombstone.
func (i *Instance) isExpired(now time.Time) bool { return i.State == Left && i.expires <= now.Unix() }

// dropExpired removes the expired tombstones.
func (r records) dropExpired(now time.Time) {
	for name, i := range r {
		if i.isExpired(now) {
			delete(r, name)
		}
	}
}
