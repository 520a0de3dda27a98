package memory

import "context"

// Meter charges for something while it grows. It is for one goroutine.
type Meter struct {
	account *Account
	charged int64
}

// NewMeter returns a Meter that charges to the account of ctx.
func NewMeter(ctx context.Context) Meter { return Meter{account: Of(ctx)} }

// meterStep is the least that a Meter charges at once, so that it can be told of every span.
const meterStep = 64 << 10

// Reach notes that so many bytes are held.
func (m *Meter) Reach(n int) error {
	more := int64(n) - m.charged
	if more < meterStep {
		return nil
	}
	if err := m.account.Charge(more); err != nil {
		return err
	}
	m.charged += more
	return nil
}

// Release gives back all that was charged.
func (m *Meter) Release() {
	if m.charged > 0 {
		m.account.Release(m.charged)
		m.charged = 0
	}
}
