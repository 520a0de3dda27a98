package incidents

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/analysis/findings"
	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/cluster/duty"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// inEnvironments is a lab whose spans are in some environments.
type inEnvironments struct {
	*lab
	n int
}

func (e inEnvironments) Rollups(_ context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a := &rollups.Answer{}
	for i := range e.n {
		key := rollups.Key{Service: "web", Environment: fmt.Sprint(i)}
		point := rollups.Point{Minute: r.From}
		point.Calls = 1
		a.Series = append(a.Series, rollups.Series{Key: key, Points: []rollups.Point{point}})
	}
	return a, nil
}

// Release 0.3.0 ran one detection in each round, which read the last hour by the minute and the last week by the hour.
func TestWorkOfTheBackground(t *testing.T) {
	for _, c := range []struct {
		environments int
		notify       bool
		// recent and hourly are the detections in an hour, and those of them that read the last week.
		recent, hourly int
	}{{1, false, 12, 4}, {2, false, 12, 6}, {3, false, 12, 12}, {1, true, 60, 4}, {3, true, 180, 12}} {
		inLab(t, func(t *testing.T, l *lab) {
			l.limits.Notify = c.notify
			k, recent, hourly := l.keeper(), 0, 0
			k.o.Querier = inEnvironments{l, c.environments}
			k.find = func(_ context.Context, _ spans.Counter, _ tenant.ID, r findings.Request) (*findings.Answer, error) {
				l.set(func() {
					recent++
					if !r.SkipHourly {
						hourly++
					}
				})
				return &findings.Answer{}, nil
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go k.Run(ctx, duty.New(duty.Options{Store: l.store}))
			time.Sleep(20*time.Minute + time.Second/2)
			l.set(func() { recent, hourly = 0, 0 })
			time.Sleep(time.Hour)
			l.set(func() {
				if recent != c.recent || hourly > c.hourly {
					t.Errorf("%+v: %d detections, %d of them of the last week", c, recent, hourly)
				}
			})
		})
	}
}
