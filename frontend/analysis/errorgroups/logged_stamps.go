package errorgroups

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/trace"
)

// A record's time says little about that of its span: a log may have local time, and a job may fail after hours. So the
// two are joined by trace ID. If a tenant has few records, those of all time are candidates. Otherwise the candidates
// are the traces that have failed in the range, and those with a record near it.

// stampRecords stamps the logged exceptions of the traces that may have spans in the range.
func (j *joiner) stampRecords(ctx context.Context) (*errorcount.StampAnswer, error) {
	logs := j.tenant.Logs()
	if j.Traces != nil && len(j.Traces.IDs) > 0 {
		return j.stamps(ctx, logs, j.recordsWhere, record.AnyTime, j.Traces.IDs)
	}
	if j.hasManyRecords == nil {
		many, err := spans.Reader{Source: j.q, Tenant: logs, OnRead: j.addGaps}.IsLong(ctx, record.AnyTime, j.scannedRecords/2)
		if err != nil {
			return nil, err
		}
		j.hasManyRecords = &many
	}
	if !*j.hasManyRecords {
		all, err := j.stamps(ctx, logs, j.recordsWhere, record.AnyTime, nil)
		if err != nil || !all.More {
			return all, err
		}
	}
	return j.stampCandidates(ctx)
}

// stampCandidates is stampRecords for a tenant with many records.
func (j *joiner) stampCandidates(ctx context.Context) (*errorcount.StampAnswer, error) {
	logs := j.tenant.Logs()
	near, err := j.stamps(ctx, logs, j.recordsWhere, j.widened(clockMargin, spanMargin), nil)
	if err != nil || near.More { // further traces would only displace some of these
		return near, err
	}
	failed, err := j.stamps(ctx, j.tenant, j.inRequests(j.ownErrors()), storage.TimeRange{Start: j.req.Start, End: j.req.End}, nil)
	if err != nil {
		return nil, err
	}
	if failed.More && j.req.Counted == nil { // in the lookback period, it would leave every state unknown
		j.cut = append(j.cut, figure.Sprintf("Logged exceptions whose time lies outside the time range were read only for the newest %d failed traces. Ask for less time.", len(failed.Stamps)))
	}
	ids := tracesOf(slices.Concat(near.Stamps, failed.Stamps))
	if len(ids) == 0 {
		return near, nil
	}
	return j.stamps(ctx, logs, j.recordsWhere, record.AnyTime, ids)
}

// tracesOf returns the traces of some stamps, in ascending order and each once. It is nil if there are none.
func tracesOf(stamps []errorcount.Stamp) []trace.ID {
	if len(stamps) == 0 {
		return nil
	}
	ids := make([]trace.ID, len(stamps))
	for i := range ids {
		ids[i] = stamps[i].Trace
	}
	return slices.Compact(spans.ByID(ids).IDs)
}
