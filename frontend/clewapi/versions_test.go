package clewapi

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// The start page reads no minutes of services that have only one version, and no spans for their revisions.
func TestDeploymentsOfUnchangedServices(t *testing.T) {
	s := newSite(t, []siteCall{{second: 1, service: "pay", name: "get", took: time.Second}, {second: 900, service: "stock", name: "get", took: time.Second}})
	got := askSite[deploymentsAnswer](s, "deployments")
	if r := s.requests; got.Marks == nil || len(got.Marks) > 0 || len(r) != 2 || r[0].Step != uint32(r[0].To-r[0].From) || r[1].Step != r[0].Step || r[1].Attributes != nil {
		t.Errorf("%+v from the requests %+v", got, r)
	}
}

// lostPast answers the first request for earlier versions in part, and fails the others.
type lostPast struct {
	*querier.Querier
	samples int
}

func (q *lostPast) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.To > rollups.Of(comparedStart) || len(r.Attributes) == 0 {
		return q.Querier.Rollups(ctx, id, r)
	}
	q.samples++
	if q.samples > 1 {
		return nil, errors.New("the store is down")
	}
	return &rollups.Answer{Completeness: storage.Completeness{Failed: []storage.FailedSource{{Name: "a block"}}}}, nil
}

func TestVersionsNeedNoEarlierSpans(t *testing.T) {
	batch := spans.New()
	for i, version := range []string{"1", "2"} {
		batch.Add(spans.Span{Trace: siteTraceID(i), ID: [8]byte{1}, Service: "pay", Name: "get", Kind: ptrace.SpanKindServer,
			Resource: spans.Attributes{"service.version": version}, Start: comparedStart.Add(time.Minute)})
	}
	q := &lostPast{Querier: lab.QuerierOver(t, querier.DefaultConfig(), lab.SetOf(t, batch, comparedStart))}
	s := &site{t: t, api: New(frontend.DefaultConfig(), q, frontend.Options{})}
	if got := askSite[versionsAnswer](s, "versions", "service", "pay").Versions; len(got) != 2 || q.samples != 2 {
		t.Errorf("%+v after %d samples", got, q.samples)
	}
}
