package call

import (
	"context"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestLimitScansOfRollups(t *testing.T) {
	q := LimitScans(RunnerFunc(func(context.Context, Call) (any, error) { return &rollups.Answer{}, nil }), time.Hour, nil)
	route, version := []storage.Field{{Of: storage.OfSpan, Key: "http.route"}}, []storage.Field{{Of: storage.OfResource, Key: "service.version"}}
	for r, refused := range map[*rollups.Request]bool{
		{From: 100, To: 160, Attributes: route}:      false,
		{From: 100, To: 161, Attributes: route}:      true,
		{From: 100, To: 161, Attributes: version}:    true,
		{From: 100, To: 161, Exemplars: 1}:           true,
		{From: 100, To: 161}:                         false,
		{From: 100, To: 161, Subject: rollups.Edges}: false,
	} {
		if _, err := q.Rollups(t.Context(), tenant.Single, r); (err != nil) != refused {
			t.Errorf("%+v: %v", r, err)
		}
	}
}
