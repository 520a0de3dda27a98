package querygrpc

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Release bf2859b0 asks for rollups with the method Minutes. Its answers have whole numbers and coarse
// histograms. Its Request and its Key lack the newer fields, which CBOR skips.

type answerV1 struct {
	Series       []seriesV1
	Exemplars    []rollups.Exemplar
	Completeness storage.Completeness
	Plan         []storage.PlanStep
}

type seriesV1 struct {
	rollups.Key
	Points []pointV1
}

type pointV1 struct {
	Minute                     rollups.Minute
	Calls, Errors              uint64
	Durations, ClientDurations histogramV1
}

// histogramV1 counts the durations up to 2^(First+i) nanoseconds in Counts[i].
type histogramV1 struct {
	First           uint8
	Counts          []uint64
	SumHigh, SumLow uint64
}

var minutes = call.Define(call.Kind[rollups.Request, answerV1]{
	Name:    "Minutes",
	Compute: serveMinutes,
	Basis:   func(a *answerV1) call.Basis { return call.Basis{Sources: &a.Completeness, Plan: &a.Plan} },
})

// serveMinutes answers a frontend of that release.
func serveMinutes(ctx context.Context, querier any, id tenant.ID, r *rollups.Request) (*answerV1, error) {
	a, err := call.Rollups.Ask(ctx, querier, id, r)
	if err != nil {
		return nil, err
	}
	out := &answerV1{make([]seriesV1, len(a.Series)), a.Exemplars, a.Completeness, a.Plan}
	for i, s := range a.Series {
		out.Series[i].Key = s.Key
		for _, p := range s.Points {
			out.Series[i].Points = append(out.Series[i].Points, pointV1{p.Minute, uint64(p.Calls), uint64(p.Errors), toV1(&p.Durations), toV1(&p.ClientDurations)})
		}
	}
	return out, nil
}

func toV1(h *rollups.Histogram) histogramV1 {
	out := histogramV1{SumHigh: h.SumHigh, SumLow: h.SumLow}
	if n := len(h.Counts); n > 0 {
		out.First = h.Counts[0].Bucket.Exponent()
		out.Counts = make([]uint64, 1+h.Counts[n-1].Bucket.Exponent()-out.First)
	}
	for _, c := range h.Counts {
		out.Counts[c.Bucket.Exponent()-out.First] += uint64(c.Count)
	}
	return out
}

func (h *histogramV1) current() rollups.Histogram {
	out := rollups.Histogram{SumHigh: h.SumHigh, SumLow: h.SumLow}
	for i, n := range h.Counts {
		if e := int(h.First) + i; n > 0 && e < 64 {
			out.Counts = append(out.Counts, rollups.BucketCount{Bucket: rollups.OfExponent(uint8(e)), Count: float64(n)})
		}
	}
	return out
}

// errOldRollups is the reason that an answer from a querier of that release may be incomplete.
var errOldRollups = errors.New("it runs an earlier release, so percentiles are coarse, operations are span names, " +
	"and sampling, HTTP statuses and namespaces are ignored: upgrade the queriers")

// askMinutes asks a querier of that release. If the request needs more than that release has, the answer is
// the nearest that it can give, and says so.
func (c *Client) askMinutes(ctx context.Context, id tenant.ID, r *rollups.Request) (any, error) {
	v, old := r.View(), *r
	old.By, old.Durations = r.By&rollups.ByAll, v.Durations
	if r.By&rollups.ByOperation != 0 {
		old.By |= rollups.ByName
	}
	a, err := minutes.Ask(ctx, c, id, &old)
	if unimplemented(err) {
		return nil, &Unavailable{c.name, rollups.ErrOldQuerier}
	}
	if err != nil {
		return nil, err
	}
	out := &rollups.Answer{Series: make([]rollups.Series, len(a.Series)), Exemplars: a.Exemplars, Completeness: a.Completeness, Plan: a.Plan}
	for i, s := range a.Series {
		s.Operation = s.Name
		out.Series[i].Key = s.Only(r.By)
		for _, p := range s.Points {
			out.Series[i].Points = append(out.Series[i].Points, rollups.Point{Minute: p.Minute, Calls: float64(p.Calls), Errors: float64(p.Errors),
				Durations: p.Durations.current(), ClientDurations: p.ClientDurations.current()})
		}
	}
	for i := range out.Exemplars {
		e := &out.Exemplars[i]
		e.Operation = e.Name
		e.Key = e.Only(r.By)
	}
	if v.Percentiles || v.UsesAttributes() {
		out.Completeness.Failed = append(out.Completeness.Failed, storage.Failure("querier "+c.name, errOldRollups))
	}
	upgrade(ctx, call.Rollups.BasisOf(out))
	return out, nil
}
