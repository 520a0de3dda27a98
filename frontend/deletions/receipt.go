package deletions

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/semconv"
)

// Receipt is what clients see of a deletion. It never has the query. Times are Unix milliseconds.
type Receipt struct {
	ID     string `json:"id"`
	Tenant string `json:"tenant"`
	// State is matching, then purging once the traces are hidden, then finished. With failed or canceled, nothing was
	// deleted.
	State  deletion.State `json:"state"`
	DryRun bool           `json:"dryRun,omitempty"`
	User   string         `json:"user,omitempty"`
	Reason string         `json:"reason,omitempty"`

	Kind deletion.Kind `json:"kind"`
	// Requested counts the distinct trace IDs of the request. TraceIDs lists them if they are few.
	Requested int      `json:"requested,omitempty"`
	TraceIDs  []string `json:"traceIds,omitempty"`
	// QueryHash stands for the query.
	QueryHash string `json:"queryHash,omitempty"`
	Start     int64  `json:"start,omitempty"`
	End       int64  `json:"end,omitempty"`
	Attribute string `json:"attribute,omitempty"`

	// Created, Hidden, Deadline and Finished are the times of the steps. Overdue is set if the deadline was missed.
	Created  int64  `json:"created"`
	Hidden   int64  `json:"hidden,omitempty"`
	Deadline int64  `json:"deadline,omitempty"`
	Finished int64  `json:"finished,omitempty"`
	Now      bool   `json:"now,omitempty"`
	Overdue  bool   `json:"overdue,omitempty"`
	Error    string `json:"error,omitempty"`

	Matched Matched `json:"matched"`
	Removed Removed `json:"removed"`
	// Step and WaitingFor say why the deletion is still open. For a dry run, WaitingFor names the sources that
	// it could not search.
	Step       string   `json:"step,omitempty"`
	WaitingFor []string `json:"waitingFor,omitempty"`
	// Notes has remarks, such as what else a dry run would delete.
	Notes []string `json:"notes,omitempty"`
	// Unreachable lists the places with the data that Clew cannot change.
	Unreachable []string `json:"unreachable,omitempty"`
}

// Matched is what matching has found so far.
type Matched struct {
	Traces    int  `json:"traces"`
	Estimated bool `json:"estimated,omitempty"`
	// Sample has up to ten trace IDs.
	Sample []string `json:"sample,omitempty"`
	// Rollups means that the deletion changes the rollups of spans that retention rules had already removed.
	// RollupSpans counts those of the spans that a query has selected.
	Rollups     bool   `json:"rollups,omitempty"`
	RollupSpans uint64 `json:"rollupSpans,omitempty"`
	// Progress is the share of the spans that were searched, from 0 to 1.
	Progress float64 `json:"progress"`
	// Spans, Blocks and Bytes describe a whole tenant.
	Spans  uint64 `json:"spans,omitempty"`
	Blocks int    `json:"blocks,omitempty"`
	Bytes  uint64 `json:"bytes,omitempty"`
}

// Removed is what the compactor has removed so far.
type Removed struct {
	Spans uint64 `json:"spans"`
	// LateSpans are those of Spans that arrived after the deletion was finished.
	LateSpans uint64 `json:"lateSpans,omitempty"`
	// Blocks counts the blocks that were rewritten.
	Blocks int `json:"blocks"`
	// LogRecords and LogBlocks are Spans and Blocks for log records. They are set when the deletion is finished.
	LogRecords uint64 `json:"logRecords,omitempty"`
	LogBlocks  int    `json:"logBlocks,omitempty"`
}

// List is the response of GET /api/clew/deletions.
type List struct {
	Deletions []*Receipt `json:"deletions"`
	// Next is the value of the parameter before for the next page. It is empty on the last page.
	Next string `json:"next,omitempty"`
}

func millis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

// ReceiptOf returns the receipt of a record.
func ReceiptOf(r *deletion.Record, now time.Time) *Receipt {
	m := &r.Match
	out := &Receipt{
		ID: r.ID.String(), Tenant: string(r.Tenant), State: r.State, DryRun: r.DryRun, User: r.User, Reason: r.Reason,
		Kind: r.Kind, QueryHash: r.QueryHash, Start: int64(r.Start / 1e6), End: int64(r.End / 1e6), Attribute: r.Attribute,
		Created: millis(r.Created), Hidden: millis(r.Hidden), Deadline: millis(r.Deadline), Finished: millis(r.Finished),
		Now: r.Now, Overdue: r.State.Open() && !r.DryRun && now.After(r.Deadline), Error: r.Error,
		Matched: Matched{Traces: m.Traces, Estimated: m.Estimated, Sample: m.Sample, Progress: 1, Spans: m.Spans, Blocks: m.Blocks, Bytes: m.Bytes,
			Rollups: m.Rollups.Changed, RollupSpans: m.Rollups.Spans},
		Removed:    Removed{Spans: r.Purge.Spans, LateSpans: r.Purge.LateSpans, Blocks: r.Purge.Blocks, LogRecords: r.Purge.Records, LogBlocks: r.Purge.RecordBlocks},
		WaitingFor: m.WaitingFor, Notes: slices.Concat(m.Notes, r.Purge.Notes), Unreachable: r.Unreachable,
	}
	if r.NeedsPurge() {
		out.Step, out.WaitingFor = string(r.Purge.Step), r.Purge.WaitingFor
	} else if r.State != deletion.Finished && !m.Complete {
		out.Matched.Progress = float64(m.SpansSearched) / float64(max(m.SpansToSearch, 1))
	}
	if r.State == deletion.Matching && m.Committing && !m.Complete {
		out.Step = "the traces found so far are hidden"
	}
	if r.Kind == deletion.ByIDs {
		out.Requested = r.Traces.Count()
		for _, id := range r.Traces.Inline {
			out.TraceIDs = append(out.TraceIDs, id.String())
		}
	}
	if r.DeletesTenant() && m.Estimated && !r.DryRun {
		out.Notes = append([]string{"All blocks were deleted. Late spans stay out only for the tenant's newest traces."}, out.Notes...)
	}
	if r.Attribute != "" && r.State == deletion.Finished && !r.DryRun && r.Purge.Blocks+r.Purge.RecordBlocks == 0 {
		out.Notes = append([]string{"No block had this attribute in the selected traces, or an earlier deletion has removed it. Check its key and its scope."}, out.Notes...)
	}
	if r.State != deletion.Failed && r.State != deletion.Canceled {
		describeRollups(out, r)
		if leavesBodies(r) {
			out.Notes = append(out.Notes, bodiesStay)
		}
	}
	return out
}

const bodiesStay = "If the traces have log records, their bodies stay as they are, also where they have the same key or value, or the messages of a language model. " +
	"To remove the bodies, redact event.log.body in the same traces."

// leavesBodies reports whether a deletion redacts something else than the bodies of log records.
func leavesBodies(r *deletion.Record) bool {
	a, err := redaction.ParseAttribute(r.Attribute)
	return err == nil && a.Key != semconv.LogBody
}

// describeRollups says what the deletion does to the rollups of spans that retention rules had already removed.
func describeRollups(out *Receipt, r *deletion.Record) {
	const removed = "the rollups of spans that retention rules had already removed"
	switch {
	case !r.Match.Rollups.Changed:
	case r.Attribute != "":
		out.Notes = append([]string{"In " + removed + ", the selected rows lose every operation, peer or namespace name that may have come from this attribute. Their counts stay."}, out.Notes...)
	default:
		out.Notes = append([]string{"In " + removed + ", the matching rows are deleted. Other spans of their traces stay counted there, and so do their calls in the service graph, unless the query names the service, namespace or peer."}, out.Notes...)
	}
	if r.Match.Rollups.Undecided {
		out.Unreachable = append([]string{"Names and counts in " + removed + ", because rollups have neither attributes nor trace IDs. To remove a name there, delete by span name, operation, service or namespace, or redact the attribute that it came from in all traces."}, out.Unreachable...)
	}
}
