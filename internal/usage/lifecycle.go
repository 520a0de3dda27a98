package usage

import (
	"context"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// recentDeletions is how many of the newest deletions are checked for unfinished ones.
const recentDeletions = 100

// Retention is what one rule keeps of all stored data, or what is kept for another reason.
type Retention struct {
	Kind  retention.Kind `json:"kind"`
	Name  string         `json:"name,omitempty"`
	Query string         `json:"query,omitempty"`
	// Retention is 0 for forever, and nil if it is not decided yet.
	Retention *float64 `json:"retention,omitempty"`
	// Share is the part of its matches that a rule keeps.
	Share       float64 `json:"share,omitempty"`
	Traces      uint64  `json:"traces"`
	Spans       uint64  `json:"spans"`
	StoredBytes int64   `json:"storedBytes"`
	MonthlyCost float64 `json:"monthlyCost,omitempty"`
}

// Deletion is an unfinished deletion. All readers see it, so it names neither the query, nor the
// attribute, nor the reason.
type Deletion struct {
	ID       string         `json:"id"`
	Kind     deletion.Kind  `json:"kind"`
	Redacts  bool           `json:"redacts,omitempty"` // it removes one attribute, and keeps the spans
	State    deletion.State `json:"state"`
	By       string         `json:"by,omitempty"`
	Created  int64          `json:"created"`
	Deadline int64          `json:"deadline,omitempty"`
	Traces   int            `json:"traces"`
	// Searched is the progress of matching, from 0 to 1.
	Searched   *float64 `json:"searched,omitempty"`
	Step       string   `json:"step,omitempty"`
	WaitingFor []string `json:"waitingFor,omitempty"`
}

// Archive is the size of the archive, which is not part of the blocks.
type Archive struct {
	Traces      int     `json:"traces"`
	StoredBytes int64   `json:"storedBytes"`
	MonthlyCost float64 `json:"monthlyCost,omitempty"`
}

// LogRecords is the size of all of a tenant's blocks of log records.
type LogRecords struct {
	Records     uint64  `json:"records"`
	StoredBytes int64   `json:"storedBytes"`
	MonthlyCost float64 `json:"monthlyCost,omitempty"`
}

// addRecords adds the tenant's log records to a report, in blocks and in the archive.
func (s *Service) addRecords(ctx context.Context, t tenant.ID, r *Report) error {
	state, err := s.o.Manifest(ctx, t.Logs())
	if err != nil {
		return err
	}
	var sum LogRecords
	for _, e := range state.Blocks {
		sum.Records, sum.StoredBytes = sum.Records+e.Rows(), sum.StoredBytes+int64(e.Bytes())
	}
	if len(state.Blocks) > 0 {
		sum.MonthlyCost = s.cost(sum.StoredBytes)
		r.LogRecords = &sum
	}
	entries, err := s.o.Archive.List(ctx, t.Logs())
	for i := range entries {
		r.Archive.StoredBytes += entries[i].Bytes
	}
	return err
}

// addLifecycle adds retention, deletions and the archive to a report. It returns what the rules keep, and
// false if that is unknown.
func (s *Service) addLifecycle(ctx context.Context, t tenant.ID, state *manifest.State, r *Report, c *storage.Completeness) (rules []retention.RuleUsage, known bool) {
	read := func(what string, err error) bool {
		if c.SourcesPlanned++; err != nil {
			c.Failed = append(c.Failed, storage.Failure(what, err))
		} else {
			c.SourcesRead++
		}
		return err == nil
	}
	rules, err := retention.Usage(ctx, s.o.Store, t, state)
	known = read("the retention rules", err)
	r.Retention = s.retentionRows(t, rules)

	records, _, err := deletion.List(ctx, s.o.Store, t, ulid.ULID{}, recentDeletions)
	r.Deletions = []Deletion{}
	if read("the deletions", err) {
		for _, record := range records {
			if record.State.Open() {
				r.Deletions = append(r.Deletions, describeDeletion(record))
			}
		}
	}

	entries, err := s.o.Archive.List(ctx, t)
	read("the archive", err)
	for i := range entries {
		r.Archive.Traces, r.Archive.StoredBytes = r.Archive.Traces+1, r.Archive.StoredBytes+entries[i].Bytes
	}
	if err := s.addRecords(ctx, t, r); err != nil {
		read("the log records", err)
	}
	r.Archive.MonthlyCost = s.cost(r.Archive.StoredBytes)
	return rules, known
}

func (s *Service) retentionRows(t tenant.ID, rules []retention.RuleUsage) []Retention {
	seconds := func(d time.Duration) *float64 {
		if d == retention.Forever {
			d = 0
		}
		return new(d.Seconds())
	}
	out := make([]Retention, len(rules))
	for i, u := range rules {
		out[i] = Retention{u.Kind, u.Name, u.Query, nil, u.Share, u.Traces, u.Spans, int64(u.Bytes), s.cost(int64(u.Bytes))}
		switch {
		case u.Kind == retention.KindRule:
			out[i].Retention = seconds(u.Retention)
		case u.Kind == retention.KindDefault, u.Kind == retention.KindUnjudged && rules[0].Kind != retention.KindRule:
			out[i].Retention = seconds(max(u.Retention, retention.OrForever(s.o.Retention(t))))
		}
	}
	return out
}

func describeDeletion(r *deletion.Record) Deletion {
	d := Deletion{ID: r.ID.String(), Kind: r.Kind, Redacts: r.Attribute != "", State: r.State, By: r.User, Created: r.Created.UnixMilli(),
		Traces: max(r.Match.Traces, r.Traces.Count()), Step: string(r.Purge.Step), WaitingFor: r.Purge.WaitingFor}
	if !r.Deadline.IsZero() {
		d.Deadline = r.Deadline.UnixMilli()
	}
	if r.State == deletion.Matching {
		if d.WaitingFor = r.Match.WaitingFor; r.Match.SpansToSearch > 0 {
			d.Searched = new(min(1, float64(r.Match.SpansSearched)/float64(r.Match.SpansToSearch)))
		}
	}
	return d
}
