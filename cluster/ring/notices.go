package ring

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// Topic is a kind of change in the store that members notify each other of, so that nobody
// has to look for it again and again. The record of a member has its topics, as one bit each.
type Topic uint32

// The kinds, each about a tenant, with the bits that records and messages have.
const (
	LimitsChanged Topic = 1 // limits were set
	BlocksChanged Topic = 2 // the list of blocks was changed, or is about to be
)

// allTopics is what this version tells and hears.
const allTopics = LimitsChanged | BlocksChanged

// String is the name that metrics have.
func (n Topic) String() string {
	if n == LimitsChanged {
		return "limits"
	}
	return "blocks"
}

// publishers are the roles that make such changes, subscribers those that want to know of them.
func (n Topic) publishers() Roles {
	if n == LimitsChanged {
		return Frontend
	}
	return Ingester | Compactor
}

func (n Topic) subscribers() Roles {
	if n == LimitsChanged {
		return Distributor | Ingester | Querier | Frontend
	}
	return Compactor
}

// notice says that something of a tenant has changed.
type notice struct {
	topic  Topic
	tenant string
}

// noticesEvery is how often a member is told of lists of blocks at most. New limits do not
// wait.
const noticesEvery = 10 * time.Second

// outbox is what others are still to be told.
type outbox struct {
	mu          sync.Mutex
	unaddressed map[notice]bool            // from before this member knew whom to tell
	to          map[string]*pendingNotices // by the name of the member
}

// pendingNotices is for one member. A tenant is there once, however often it changes.
type pendingNotices struct {
	notices map[notice]bool
	after   time.Time // not to be sent before, unless there is something urgent
	sending bool
}

func (l *pendingNotices) due(now time.Time) bool {
	urgent := false
	for n := range l.notices {
		urgent = urgent || n.topic == LimitsChanged
	}
	return !l.sending && len(l.notices) > 0 && (urgent || !now.Before(l.after))
}

// Notify has all members told that need to know of a change. It does not wait for them. One
// that is not reached is told later, as long as it is in the ring.
func (r *Ring) Notify(of Topic, tenant string) {
	r.outbox.mu.Lock()
	r.outbox.unaddressed[notice{of, tenant}] = true
	r.outbox.mu.Unlock()
	if of == LimitsChanged {
		r.sendDue(time.Now())
	}
}

// HearsAll reports whether this member hears of all changes of a kind: it knows the others,
// and each of them that makes such changes tells of them. Those of earlier versions do not.
// Who can set limits and is not reached may do so all the same.
func (r *Ring) HearsAll(of Topic) bool {
	return r.Complete() && !slices.ContainsFunc(r.View().all, func(m Member) bool {
		return m.hasRole(of.publishers()) && (m.Topics&of == 0 || of == LimitsChanged && !m.Alive && m.State != Leaving)
	})
}

// addressNotices puts notices into the outboxes of those who need them. The caller holds the lock of the outbox.
func (r *Ring) addressNotices(v *View) {
	for i := range v.all {
		m := &v.all[i]
		if m.Name == r.cfg.Name {
			continue
		}
		for n := range r.outbox.unaddressed {
			if m.Topics&n.topic == 0 || !m.hasRole(n.topic.subscribers()) {
				continue
			}
			l := r.outbox.to[m.Name]
			if l == nil {
				l = &pendingNotices{notices: map[notice]bool{}}
				r.outbox.to[m.Name] = l
			}
			l.notices[n] = true
		}
	}
	clear(r.outbox.unaddressed)
}

// flushOutbox sends what has waited, as this member ends.
func (r *Ring) flushOutbox() {
	r.outbox.mu.Lock()
	for _, l := range r.outbox.to {
		l.after = time.Time{}
	}
	r.outbox.mu.Unlock()
	r.sendDue(time.Now())
}

// sendDue sends the notices that are due.
func (r *Ring) sendDue(now time.Time) {
	complete, v := r.Complete(), r.View()
	r.outbox.mu.Lock()
	defer r.outbox.mu.Unlock()
	if complete && len(r.outbox.unaddressed) > 0 {
		r.addressNotices(v)
	}
	for name, l := range r.outbox.to {
		at := slices.IndexFunc(v.all, func(m Member) bool { return m.Name == name })
		switch {
		case at < 0, len(l.notices) == 0 && !l.sending && !now.Before(l.after):
			delete(r.outbox.to, name)
		case v.all[at].Alive && l.due(now):
			member, notices := v.all[at].member, l.notices
			l.notices, l.sending = map[notice]bool{}, true
			r.sends.Go(func() { r.sendNotices(l, member, notices) })
		}
	}
}

// sendNotices gives notices to a member. What does not reach it waits for the next time.
func (r *Ring) sendNotices(l *pendingNotices, member string, notices map[notice]bool) {
	m := &message{sender: r.member}
	for n := range notices {
		m.notices = append(m.notices, n)
	}
	err := errGone
	for _, node := range r.gossip.Members() {
		if node.Name == member {
			err = r.gossip.SendReliable(node, m.encode())
			break
		}
	}
	r.outbox.mu.Lock()
	defer r.outbox.mu.Unlock()
	l.sending = false
	if err != nil {
		r.log.Debug("a member of the ring was not told of changes; it is tried again", "member", member, "err", err)
		for n := range notices {
			l.notices[n] = true
		}
		return
	}
	l.after = time.Now().Add(noticesEvery)
	for n := range notices {
		r.metrics.updates.WithLabelValues(n.topic.String(), "told").Inc()
	}
}

var errGone = errors.New("gossip does not reach it")

// receiveNotices passes notices on to who wants to know. The caller holds no lock.
func (r *Ring) receiveNotices(notices []notice) {
	for _, n := range notices {
		r.metrics.updates.WithLabelValues(n.topic.String(), "heard").Inc()
		if r.opts.OnNotice != nil {
			r.opts.OnNotice(n.topic, n.tenant)
		}
	}
}
