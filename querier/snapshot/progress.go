package snapshot

import "time"

// Progress sends a client intermediate answers at intervals. A nil Progress sends none.
type Progress struct {
	every  time.Duration
	last   time.Time
	report func() error
}

// NewProgress returns a Progress that calls report. It returns nil for a lead, whose part would pass for the answer.
func (s *Snapshot) NewProgress(report func() error) *Progress {
	if s.Leads() {
		return nil
	}
	return &Progress{every: s.ProgressEvery, last: time.Now(), report: report}
}

// Due reports whether it is time for an intermediate answer.
func (p *Progress) Due() bool { return p != nil && time.Since(p.last) >= p.every }

// ReportIfDue sends an intermediate answer if it is time for one.
func (p *Progress) ReportIfDue() error {
	if !p.Due() {
		return nil
	}
	err := p.report()
	p.last = time.Now()
	return err
}
