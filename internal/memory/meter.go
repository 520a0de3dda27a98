package memory

import "context"

// Meter charges an account for something that grows. It is not safe for concurrent use.
type Meter struct {
	account *Account
	charged int64
}

// NewMeter returns a Meter that charges to the account of ctx.
func NewMeter(ctx context.Context) Meter { return Meter{account: Of(ctx)} }

// meterStep is the smallest charge that a Meter makes, so that calling Reach for every span is cheap.
const meterStep = 64 << 10

// Reach records that n bytes are now held in total.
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

// Release releases everything that the Meter has charged.
func (m *Meter) Release() {
	if m.charged > 0 {
		m.account.Release(m.charged)
		m.charged = 0
	}
}
