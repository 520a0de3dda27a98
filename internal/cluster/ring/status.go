package ring

import (
	"encoding/hex"
	"time"
)

// Status describes the ring for status pages and the JSON API.
type Status struct {
	Name              string         `json:"name"` // of this member
	Cluster           string         `json:"cluster"`
	Address           string         `json:"address"` // gossip address
	ReplicationFactor int            `json:"replication_factor"`
	Problem           string         `json:"problem"` // empty if there is none
	Refuses           bool           `json:"refuses"` // this process cannot do its work
	Members           []MemberStatus `json:"members"`
}

// MemberStatus describes one process.
type MemberStatus struct {
	Name        string    `json:"name"`
	Roles       []string  `json:"roles"`
	Address     string    `json:"address"`
	Zone        string    `json:"zone"`
	State       string    `json:"state"`     // as reported by the member
	Condition   string    `json:"condition"` // State, or "stopped" or "dead"
	Share       float64   `json:"share"`     // fraction of all traces that it builds
	Tokens      int       `json:"tokens"`
	Registered  time.Time `json:"registered"`
	Heard       float64   `json:"heard_seconds"` // seconds since its last heartbeat
	Incarnation string    `json:"incarnation"`   // in hexadecimal
	// Unreachable names what the member does not reach, and Withdrawn has the roles whose work it leaves to others.
	Unreachable string   `json:"unreachable,omitempty"`
	Withdrawn   []string `json:"withdrawn,omitempty"`
}

// Status returns the ring as it is known now.
func (r *Ring) Status() Status {
	address := r.Address() // takes a lock that memberlist holds while it waits for ours
	r.mu.Lock()
	defer r.mu.Unlock()
	now, p := time.Now(), r.problem()
	out := Status{Name: r.cfg.Name, Cluster: r.opts.Cluster, Address: address, ReplicationFactor: r.cfg.ReplicationFactor, Problem: p.text, Refuses: p.refuses, Members: []MemberStatus{}}
	v := r.view.Load()
	for i := range v.all {
		m := &v.all[i]
		out.Members = append(out.Members, MemberStatus{m.Name, m.Roles.Names(), m.Address, m.Zone, m.State.String(), m.Condition(), m.Share, len(m.Tokens), m.Registered.UTC(),
			now.Sub(r.lastSeen[m.Name]).Seconds(), hex.EncodeToString(m.Incarnation), m.Faults.String(), m.Withdrawn.Names()})
	}
	return out
}

// Ready describes the ring's problem, if any, and reports whether this process can do its work. The
// process must be in the ring and known to the other members, because a rolling restart moves on to the
// next process as soon as this one is ready. A process that is only a distributor also needs ingesters
// that accept spans.
func (r *Ring) Ready() (problem string, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, now := r.problem(), time.Now()
	if !p.refuses && r.opts.Roles != 0 {
		if why := r.whyJoining(now); r.phase == joining && why != "" {
			return why, false
		}
		if r.phase < active || r.phase == active && r.nodes.Load() > 1 && (!r.announced || now.Sub(r.activeSince) < r.timing.announceFor) {
			return "this process is announcing itself to the other members", false
		}
	}
	return p.text, !p.refuses
}
