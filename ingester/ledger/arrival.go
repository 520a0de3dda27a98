package ledger

import (
	"context"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
)

// Arrival tracks a pending WAL write, either of a new portion or of the new role for a kept portion. A
// repeated request for the same portion waits for the outcome of the first. So a portion is never
// acknowledged before it is durable, and never decoded twice (R3).
type Arrival struct {
	id      portion.ID
	done    chan struct{}
	receipt portion.Receipt
	err     error
}

// Wait waits for the outcome of the arrival and returns it.
func (a *Arrival) Wait(ctx context.Context) (portion.Receipt, error) {
	select {
	case <-a.done:
		return a.receipt, a.err
	case <-ctx.Done():
		return portion.Receipt{}, ctx.Err()
	}
}

// Arrive starts writing a portion to the WAL. first is true for exactly one caller, which must end the
// arrival with FinishBuilder, FinishKept or Fail. Other callers wait for it.
func (l *Ledger) Arrive(id portion.ID) (a *Arrival, first bool) {
	l.update(id.Stream, func(st *stream) {
		if a = st.arrival(id.Seq); a != nil {
			return
		}
		if k, _ := st.findKept(id.Seq); k {
			a = finished(false)
			return
		}
		a, first = st.arrive(id), true
	})
	return a, first
}

// Promote starts building a portion that is kept for another builder. It returns a nil Arrival if this
// ingester does not have the portion. Otherwise it works like Arrive.
func (l *Ledger) Promote(id portion.ID) (k Kept, a *Arrival, first bool) {
	l.update(id.Stream, func(st *stream) {
		if a = st.arrival(id.Seq); a != nil {
			return
		}
		var found bool
		if found, k = st.findKept(id.Seq); found {
			a, first = st.arrive(id), true
		}
	})
	return k, a, first
}

// arrival returns the Arrival of a portion that is being written or is built here, and nil for any other.
func (st *stream) arrival(seq uint64) *Arrival {
	if a := st.arriving[seq]; a != nil {
		return a
	}
	if _, taken := st.takenOver.search(seq); taken || st.building.Contains(seq) {
		return finished(true)
	}
	return nil
}

func (st *stream) findKept(seq uint64) (bool, Kept) {
	for _, g := range st.groups {
		if i, found := g.search(seq); found {
			return true, g.records[i]
		}
	}
	return false, Kept{}
}

func finished(builds bool) *Arrival {
	a := &Arrival{done: make(chan struct{}), receipt: portion.Receipt{Builds: builds}}
	close(a.done)
	return a
}

func (st *stream) arrive(id portion.ID) *Arrival {
	a := &Arrival{id: id, done: make(chan struct{})}
	st.arriving[id.Seq] = a
	return a
}

// FinishBuilder ends an arrival and records that this ingester builds the portion.
func (l *Ledger) FinishBuilder(a *Arrival, rejected map[string]int) {
	l.finish(a, portion.Receipt{Builds: true, Rejected: rejected}, nil, func(st *stream) {
		st.addBuilding(block.Intervals{{From: a.id.Seq, To: a.id.Seq}})
	})
}

// FinishKept ends an arrival and records that another ingester builds the portion.
func (l *Ledger) FinishKept(a *Arrival, followers []portion.Identity, at wal.Position, size int64) {
	l.finish(a, portion.Receipt{}, nil, func(st *stream) { st.addKept(l, a.id, followers, at, size) })
}

// Fail ends an arrival whose record was not written to the WAL.
func (l *Ledger) Fail(a *Arrival, err error) {
	l.finish(a, portion.Receipt{}, err, func(*stream) {})
}

func (l *Ledger) finish(a *Arrival, r portion.Receipt, err error, fn func(*stream)) {
	l.update(a.id.Stream, func(st *stream) {
		fn(st)
		delete(st.arriving, a.id.Seq)
	})
	a.receipt, a.err = r, err
	close(a.done)
}
