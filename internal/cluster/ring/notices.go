package ring

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// Topic is a kind of change in the store that members notify each other of, so that they need not poll for
// it. A member's record lists the topics that it supports, one bit each.
type Topic uint32

// Each topic concerns one tenant. The values are part of the wire format.
const (
	LimitsChanged Topic = 1 // limits were set
	BlocksChanged Topic = 2 // the manifest has changed, or is about to
	// DeletionRequested means that a request to delete traces waits for a querier.
	DeletionRequested Topic = 4
	// SpansArrived means that an ingester has new spans, so that the tenant is not idle.
	SpansArrived Topic = 8
	// forwardedChanges has no notices. Release 0.6.0 has its changes committed only by ingesters that announce it.
	forwardedChanges Topic = 16
)

// allTopics is the set of topics that this version sends and receives. Release 0.6.0 notifies a member only of those
// that it announces.
const allTopics = LimitsChanged | BlocksChanged | DeletionRequested | SpansArrived | forwardedChanges

// String returns the topic's label value in metrics.
func (n Topic) String() string {
	switch n {
	case LimitsChanged:
		return "limits"
	case DeletionRequested:
		return "deletions"
	case SpansArrived:
		return "spans"
	}
	return "blocks"
}

// urgent reports whether notices are sent immediately, because a user waits for their effect.
func (n Topic) urgent() bool { return n == LimitsChanged || n == DeletionRequested }

// publishers returns the roles that make such changes, and subscribers the roles that need to know of
// them.
func (n Topic) publishers() Roles {
	switch n {
	case BlocksChanged:
		return Ingester | Compactor
	case SpansArrived:
		return Ingester
	}
	return Frontend
}

func (n Topic) subscribers() Roles {
	switch n {
	case LimitsChanged:
		return Distributor | Ingester | Querier | Frontend
	case DeletionRequested:
		return Querier
	case SpansArrived:
		return Frontend
	}
	return Compactor
}

// notice reports a change for one tenant.
type notice struct {
	topic  Topic
	tenant string
}

// noticesEvery is the minimum interval between notices to one member, unless they are urgent.
const noticesEvery = 10 * time.Second

// outbox holds the notices that have not been sent yet.
type outbox struct {
	mu          sync.Mutex
	unaddressed map[notice]bool            // queued before the recipients were known
	to          map[string]*pendingNotices // by the name of the member
}

// pendingNotices holds the notices for one member. Repeated changes for a tenant collapse into one notice.
type pendingNotices struct {
	notices map[notice]bool
	after   time.Time // earliest time to send, unless a notice is urgent
	sending bool
}

func (l *pendingNotices) due(now time.Time) bool {
	urgent := false
	for n := range l.notices {
		urgent = urgent || n.topic.urgent()
	}
	return !l.sending && len(l.notices) > 0 && (urgent || !now.Before(l.after))
}

// Notify queues a notice for every member that subscribes to the topic. It does not wait for delivery.
// Delivery to an unreachable member is retried as long as that member is in the ring.
func (r *Ring) Notify(of Topic, tenant string) {
	r.outbox.mu.Lock()
	r.outbox.unaddressed[notice{of, tenant}] = true
	r.outbox.mu.Unlock()
	if of.urgent() {
		r.sendDue(time.Now())
	}
}

// HearsAll reports whether this member is notified of every change in a topic. It must know all other
// members. For limits, every publisher must also be reachable, because an unreachable one can still set limits.
func (r *Ring) HearsAll(of Topic) bool {
	isAway := func(m Member) bool { return m.hasRole(of.publishers()) && !m.Alive && m.State != Leaving }
	return r.Complete() && (of != LimitsChanged || !slices.ContainsFunc(r.View().all, isAway))
}

// addressNotices assigns the queued notices to their subscribers. The caller holds the outbox lock.
func (r *Ring) addressNotices(v *View) {
	for i := range v.all {
		m := &v.all[i]
		if m.Name == r.cfg.Name {
			continue
		}
		for n := range r.outbox.unaddressed {
			if !m.hasRole(n.topic.subscribers()) {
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

// flushOutbox sends the waiting notices at shutdown.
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

// sendNotices sends notices to a member. After a failure they are queued again.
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
		r.log.Debug("cannot notify a ring member of changes; retrying", "member", member, "err", err)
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

// receiveNotices passes notices to Options.OnNotice. The caller must not hold a lock.
func (r *Ring) receiveNotices(notices []notice) {
	for _, n := range notices {
		r.metrics.updates.WithLabelValues(n.topic.String(), "heard").Inc()
		if r.opts.OnNotice != nil {
			r.opts.OnNotice(n.topic, n.tenant)
		}
	}
}
