package rewrite

import (
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// Merge describes one merge.
type Merge struct {
	Tenant  tenant.ID `json:"tenant"`
	Level   int       `json:"level"`
	Began   time.Time `json:"began"`
	Seconds float64   `json:"seconds"` // duration, so far or in total
	Inputs  int       `json:"inputs"`
	Outputs int       `json:"outputs"`
	Spans   uint64    `json:"spans"` // of the inputs
	Bytes   uint64    `json:"bytes"` // of the inputs
	Equal   uint64    `json:"duplicates"`
	Error   string    `json:"error,omitempty"`
}

// keptMerges is how many recent merges Recent returns.
const keptMerges = 50

// Progress tracks the merges of all tenants, which run one at a time. It is safe for concurrent use.
type Progress struct {
	env *job.Env

	mu      sync.Mutex
	running *Merge  // nil if no merge is running
	last    []Merge // newest first
	// waiting is true while merges wait for disk space, and waited if one has since the last call of EndPass.
	waiting, waited bool
}

// NewProgress returns the Progress of a compactor.
func NewProgress(e *job.Env) *Progress { return &Progress{env: e} }

// Track runs a job, and records it and its outcome.
func (p *Progress) Track(id tenant.ID, j *plan.Job, run func() (*block.Merged, error)) error {
	m := Merge{Tenant: id, Level: j.Level, Began: time.Now(), Inputs: len(j.Inputs), Spans: j.Spans, Bytes: j.Bytes}
	p.mu.Lock()
	p.running = new(m)
	p.mu.Unlock()

	done, err := run()
	m.Seconds = time.Since(m.Began).Seconds()
	if err != nil {
		m.Error = err.Error()
	} else {
		m.Outputs, m.Equal = len(done.Blocks), done.Equal
		counts := p.env.Metrics
		counts.Merges.Inc()
		counts.Blocks.Add(float64(m.Inputs))
		if !m.Tenant.IsLogs() {
			counts.Spans.Add(float64(m.Spans))
			counts.Equal.Add(float64(done.Equal))
			counts.Hidden.Add(float64(done.Hidden))
		}
		counts.Seconds.Observe(m.Seconds)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running = nil
	p.last = slices.Insert(p.last, 0, m)
	p.last = p.last[:min(len(p.last), keptMerges)]
	return err
}

// Running returns the merge that is running, or nil.
func (p *Progress) Running() *Merge {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running == nil {
		return nil
	}
	m := *p.running
	m.Seconds = time.Since(m.Began).Seconds()
	return &m
}

// Recent returns the last merges, newest first.
func (p *Progress) Recent() []Merge {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]Merge{}, p.last...)
}

// FirstThatFits returns the first job whose outputs fit on the disk, or nil.
func (p *Progress) FirstThatFits(jobs []plan.Job) (*plan.Job, error) {
	if p.env.Disk == nil {
		return &jobs[0], nil
	}
	d, err := p.env.Disk()
	if err != nil {
		return nil, err
	}
	free := d.Free - d.Reserved
	for i := range jobs {
		if int64(jobs[i].Bytes) <= free {
			return &jobs[i], nil
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.waiting {
		p.env.Logger.Warn("compaction is paused: not enough disk space", "room_bytes", free, "need_bytes", jobs[0].Bytes)
	}
	p.waiting, p.waited = true, true
	return nil, nil
}

// WaitsForDisk reports whether merges are waiting for disk space.
func (p *Progress) WaitsForDisk() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waiting
}

// EndPass ends the wait for disk space, if no merge has had to wait since the previous call.
func (p *Progress) EndPass() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting && !p.waited {
		p.env.Logger.Info("compaction resumed: there is enough disk space again")
	}
	p.waiting, p.waited = p.waited, false
}
