package querier

import "time"

// progress tells a client now and then what is found so far. If it is nil, nobody listens.
type progress struct {
	every  time.Duration
	last   time.Time
	report func() error
}

func newProgress(every time.Duration, tell func() error) *progress {
	return &progress{every: every, last: time.Now(), report: tell}
}

func (p *progress) due() bool { return p != nil && time.Since(p.last) >= p.every }

func (p *progress) reportIfDue() error {
	if !p.due() {
		return nil
	}
	err := p.report()
	p.last = time.Now()
	return err
}
