package health

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/wait"
)

// The strain of a role rises in each second in which another member could do its work better, and falls by one in each
// second without a fault. The member withdraws at withdrawAt, and returns at 0. Seconds are counted by ticks, so a pause
// of the process does not count.
const strainRise, withdrawAt, maxStrain = 2, 30, 60

// writers are the roles that cannot work without writing to the bucket.
const writers = ring.Ingester | ring.Frontend | ring.Compactor

// Options are the dependencies of a Monitor.
type Options struct {
	Roles ring.Roles
	// Bucket is nil if the process has none.
	Bucket *Bucket

	// The fields from View to Replicas are zero without a ring.
	View func() *ring.View
	// Name is this member's.
	Name string
	// Tell is ring.Ring.SetHealth, and Broken is rpc.Links.Broken.
	Tell     func(ring.Health)
	Broken   func(addresses []string) []string
	Replicas int

	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Status is what a process knows of its links.
type Status struct {
	ring.Health
	// InMinority is set if the process does not reach a majority of the ring.
	InMinority bool
	// LacksQueriers is set if a frontend reaches no querier, or only faulty ones while another frontend does better.
	LacksQueriers bool
	// IsRefused is set if the bucket answers, but with an error that waiting does not mend.
	IsRefused bool
	// replaced has those of Withdrawn whose work others do. The last members of a role get its work all the same.
	replaced ring.Roles
	// shared has those of Faults that a majority of the live members has.
	shared ring.Faults
}

// IsCutOff reports whether the process reaches neither the bucket nor a majority of the ring.
func (s Status) IsCutOff() bool { return s.InMinority && s.Faults&ring.NoBucket != 0 }

// HasLeft reports whether others do the work of one of some roles for the process, which is still hindered in it
// by a fault that the majority does not have.
func (s Status) HasLeft(r ring.Roles) bool {
	return (s.Faults&^s.shared)&(s.replaced&r).Hindrances() != 0
}

// Monitor follows the health of a process. Its methods other than Run are safe for concurrent use.
type Monitor struct {
	o         Options
	status    atomic.Pointer[Status]
	withdrawn *prometheus.GaugeVec

	strain map[ring.Roles]int
	// size is that of the ring. It does not shrink while the process is cut off, and forgets the others.
	size int
}

// New returns a Monitor, which takes the process for healthy before Run.
func New(o Options) *Monitor {
	m := &Monitor{o: o, strain: map[ring.Roles]int{}}
	m.withdrawn = promauto.With(o.Registerer).NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ingester_ring_withdrawn",
		Help: "1 if this process leaves the work of a role to others, because it does not reach the bucket or the peers that the role needs."}, []string{"role"})
	m.publish(Status{Heeds: true})
	return m
}

// Status returns the result of the last check.
func (m *Monitor) Status() Status { return *m.status.Load() }

func (m *Monitor) publish(s Status) {
	m.status.Store(&s)
	if m.o.View != nil {
		m.o.Tell(s.Health)
	}
}

// Run checks the process every second until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	var probes sync.WaitGroup
	defer probes.Wait()
	if m.o.Bucket != nil {
		probes.Go(func() { m.o.Bucket.run(ctx, m.o.Roles&writers != 0, m.doubtsBucket) })
	}
	for wait.Sleep(ctx, time.Second) {
		m.publish(m.check())
	}
}

// doubtsBucket reports whether the ring gives a reason to probe the bucket: the majority rule and readiness need a
// fresh answer then, also from a process that has nothing to do.
func (m *Monitor) doubtsBucket() bool {
	if m.o.View == nil {
		return false
	}
	return m.Status().InMinority || slices.ContainsFunc(m.o.View().All(), func(other ring.Member) bool { return other.Alive && other.Faults&ring.NoBucket != 0 })
}

func (m *Monitor) check() Status {
	before, s := m.Status(), Status{Heeds: true}
	if m.o.Bucket != nil && m.o.Bucket.isDown() {
		s.Faults = ring.NoBucket
		s.IsRefused = m.o.Bucket.refused.Load()
	}
	if m.o.View == nil {
		return s
	}
	v := m.o.View()
	faults, broken := m.peerFaults(v)
	s.Faults |= faults
	s.shared = m.sharedFaults(v, s.Faults)
	s.LacksQueriers = faults&ring.NoQueriers != 0 && !m.mayUseFaultyQueriers(v, broken)
	alive, all := count(v)
	if !before.IsCutOff() || all > m.size {
		m.size = all
	}
	s.InMinority = m.size > 0 && 2*alive <= m.size
	for _, role := range []ring.Roles{ring.Ingester, ring.Frontend, ring.Querier, ring.Compactor} {
		if m.o.Roles&role == 0 {
			continue
		}
		was := before.Withdrawn&role != 0
		is := m.withdraws(v, role, s.Faults&role.Hindrances(), was)
		if is {
			s.Withdrawn |= role
		}
		if is && !slices.ContainsFunc(v.Able(role), m.isSelf) {
			s.replaced |= role
		}
		m.report(role, s.Faults, was, is)
	}
	return s
}

func (m *Monitor) isSelf(i *ring.Instance) bool { return i.Name == m.o.Name }

// withdraws advances the strain of a role by one second, and reports whether the member has withdrawn from it now. own
// has the faults that hinder the role.
func (m *Monitor) withdraws(v *ring.View, role ring.Roles, own ring.Faults, hasWithdrawn bool) bool {
	others := slices.DeleteFunc(v.With(role), m.isSelf)
	unshared := own &^ m.sharedFaults(v, own)
	doesBetter := func(i *ring.Instance) bool {
		theirs := i.Faults & role.Hindrances()
		return theirs&^own == 0 && unshared&^theirs != 0
	}
	strain := m.strain[role]
	switch {
	case slices.ContainsFunc(others, func(i *ring.Instance) bool { return !i.Heeds }):
		strain = 0
	case own == 0:
		strain = max(strain-1, 0)
	case slices.ContainsFunc(others, doesBetter):
		strain = min(strain+strainRise, maxStrain)
	case !hasWithdrawn:
		strain = 0
	}
	m.strain[role] = strain
	return strain >= withdrawAt || hasWithdrawn && strain > 0
}

func (m *Monitor) report(role ring.Roles, faults ring.Faults, was, is bool) {
	gauge := m.withdrawn.WithLabelValues(role.String())
	switch {
	case is && !was:
		gauge.Set(1)
		m.o.Logger.Warn("this process leaves its work to others", "role", role, "unreachable", faults&role.Hindrances())
	case was && !is:
		gauge.Set(0)
		m.o.Logger.Info("this process takes work again", "role", role)
	}
}

// Outage reports whether this frontend has tenants but no bucket, so that their notifications wait. speaks is true in one
// of the frontends of which that is so. One that is cut off stays silent, because the majority goes on without it.
func (m *Monitor) Outage() (down, speaks bool) {
	s := m.Status()
	if down = s.Faults&ring.NoBucket != 0; !down || m.o.View == nil {
		return down, down
	}
	stuck := slices.DeleteFunc(m.o.View().Able(ring.Frontend), func(i *ring.Instance) bool { return i.Faults&ring.NoBucket == 0 })
	at := slices.IndexFunc(stuck, m.isSelf)
	return at >= 0, at == 0 && !s.InMinority
}
