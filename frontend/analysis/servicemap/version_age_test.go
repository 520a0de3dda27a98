package servicemap

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Each sample takes a second. Those beyond what the ages need are abandoned.
func TestFarSamplesAreReadTogether(t *testing.T) {
	const now = 100 * 24 * hour
	series := func(version string) rollups.Series {
		return rollups.Series{Role: derived.RoleRequest, Attributes: rollups.JoinAttributes(version), Points: []rollups.Point{{Minute: now, Calls: 100}}}
	}
	for _, c := range []struct {
		deployed, oldAge, newAge rollups.Minute // minutes ago
		took                     time.Duration
	}{
		{0, 20, 0, 2 * time.Second},
		{100, 320, 80, 4 * time.Second},
		{now, 10240, 10240, 4 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			versions, began := Versions{}, time.Now()
			versions.Add([]rollups.Series{series("old"), series("new")})
			err := versions.FindAges(t.Context(), now, func(ctx context.Context, from, _ rollups.Minute) ([]rollups.Series, error) {
				if now-from > c.oldAge {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				time.Sleep(time.Second)
				if now-from > c.deployed {
					return []rollups.Series{series("old")}, nil
				}
				return []rollups.Series{series("old"), series("new")}, nil
			})
			got := versions[""]
			if took := time.Since(began); err != nil || got["old"].age != c.oldAge || got["new"].age != c.newAge || took != c.took {
				t.Errorf("%+v: ages %d and %d after %v: %v", c, got["old"].age, got["new"].age, took, err)
			}
		})
	}
}
