package errorgroups

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/trace"
)

// A record's time says little about that of its span: a log may have local time, and a job may fail after hours. So the
// two are joined by trace ID. If a tenant has few records, those of all time are candidates. Otherwise the candidates
// are the traces of the range. If those are many too, they are the ones that have failed, and those with a record near it.

const nearRecordsOnly = "An exception in a successful request may be missing if it was logged more than a minute before the time range, " +
	"or more than 15 minutes after it: there are too many log records and traces to look at all times."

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
	logs, around := j.tenant.Logs(), j.widened(clockMargin, spanMargin)
	near, err := j.stamps(ctx, logs, j.recordsWhere, around, nil)
	if err != nil || near.More { // further traces would only displace some of these
		return near, err
	}
	inRange, err := j.stampRange(ctx)
	if err != nil {
		return nil, err
	}
	ids := tracesOf(slices.Concat(near.Stamps, inRange))
	if len(ids) == 0 {
		return near, nil
	}
	all, err := j.stamps(ctx, logs, j.recordsWhere, record.AnyTime, ids)
	if err == nil && j.req.Counted == nil {
		j.hasFarRecords = slices.ContainsFunc(all.Stamps, func(s errorcount.Stamp) bool { return s.First < around.Start || s.Last >= around.End })
	}
	return all, err
}

// stampRange returns the traces of the range whose records are looked for at any time. It notes which it leaves out.
func (j *joiner) stampRange(ctx context.Context) ([]errorcount.Stamp, error) {
	isLookback := j.req.Counted != nil
	if j.wantsErrors() && !j.OnlyFailures && !isLookback {
		all, ok, err := j.stampShortRange(ctx)
		if ok || err != nil {
			return all, err
		}
		j.out.HandledCut = nearRecordsOnly
	}
	failed, err := j.stamps(ctx, j.tenant, j.inRequests(j.ownErrors()), j.widened(0, 0), nil)
	if err != nil {
		return nil, err
	}
	// A limit in the lookback period leaves states unknown. This one matters only for groups that are logged at odd times.
	if failed.More && (!isLookback || j.hasFarRecords) {
		j.cut = append(j.cut, figure.Sprintf("Logged exceptions whose time lies outside the time range were read only for the newest %d failed traces. Ask for less time.", len(failed.Stamps)))
	}
	return failed.Stamps, nil
}

// stampShortRange stamps all traces of the range. ok is false if they are too many.
func (j *joiner) stampShortRange(ctx context.Context) (_ []errorcount.Stamp, ok bool, err error) {
	isLong, err := spans.Reader{Source: j.q, Tenant: j.tenant}.IsLong(ctx, j.widened(0, 0), int64(j.joinedTraces/2))
	if isLong || err != nil {
		return nil, false, err
	}
	all, err := j.stamps(ctx, j.tenant, j.inRequests("true"), j.widened(0, 0), nil)
	if err != nil {
		return nil, false, err
	}
	return all.Stamps, !all.More, nil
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
