package atscale

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// The intervals of ingester/membership.
const (
	rosterEvery   = 20 * time.Second
	positionEvery = 5 * time.Minute
)

// rosterMember makes the calls of an ingester to the real roster.
type rosterMember struct {
	*roster.Roster
	id   portion.Identity
	zone string
}

func (w *world) rosterMembers(count int) (all []rosterMember) {
	for n := range count {
		name := fmt.Sprintf("ingester-%03d", n)
		all = append(all, rosterMember{roster.New(w.server.client(name), slog.New(slog.DiscardHandler)), portion.Identity{Name: name, Incarnation: uuid.New()}, fmt.Sprint("zone-", n%3)})
	}
	return all
}

// retry repeats a change of the roster until it succeeds or ctx ends.
func retry(ctx context.Context, change func() (*roster.List, error)) {
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, 10*time.Second) {
		if _, err := change(); err == nil || !sleep(ctx, pause) {
			return
		}
	}
}

func (m *rosterMember) enter(ctx context.Context) {
	retry(ctx, func() (*roster.List, error) { return m.Join(ctx, m.id, m.zone) })
	sleep(ctx, roster.JoinDelay)
	retry(ctx, func() (*roster.List, error) { return m.Serve(ctx, m.id, m.zone) })
}

// reportPositions runs until ctx ends. It adds the time that each report takes to took.
func (m *rosterMember) reportPositions(ctx context.Context, took *durations) {
	for position, wait := uint64(1), rosterEvery; sleep(ctx, wait); position++ {
		began := time.Now()
		_, err := m.SetPosition(ctx, m.id, position)
		if wait = rosterEvery; err == nil {
			took.add(time.Since(began))
			wait = positionEvery
		}
	}
}

// All ingesters of a new cluster start at once. Each needs two writes of the roster, which is one key. Then one
// more joins while the others report their positions, and one loses its disk.
func TestRosterKeepsUp(t *testing.T) {
	effort.Require(t, effort.Full)
	ingesters := 20
	if full() {
		ingesters = 100
	}
	simulate(t, setup{}, func(w *world) {
		members := w.rosterMembers(ingesters + 1)
		members, late := members[:ingesters], &members[ingesters]
		all := func(do func(m *rosterMember)) *durations {
			var wg sync.WaitGroup
			took, began := new(durations), time.Now()
			for n := range members {
				wg.Go(func() { do(&members[n]); took.add(time.Since(began)) })
			}
			wg.Wait()
			return took
		}
		ctx, cancel := context.WithTimeout(w.ctx, time.Hour)
		defer cancel()
		var positions durations
		entered := all(func(m *rosterMember) {
			m.enter(ctx)
			w.running.Go(func() { m.reportPositions(ctx, &positions) })
		})
		w.report(fmt.Sprintf("%d new ingesters start at once", ingesters), "serving after %s", entered)
		if limit := time.Duration(ingesters)*6*time.Second + time.Minute; entered.quantile(1) > limit {
			t.Errorf("the ingesters serve after %s", entered)
		}

		w.run(positionEvery)
		positions.reset()
		w.server.resetTraffic()
		w.run(2 * positionEvery)
		traffic := w.server.traffic(roster.Key)
		w.report("reporting a WAL position", "%s; %.2f versions per second, of %d kB", &positions, float64(traffic.Writes)/(2*positionEvery).Seconds(), traffic.WrittenBytes/(traffic.Writes+traffic.Lost+traffic.Throttled)/1000)
		if positions.count() < ingesters {
			t.Errorf("only %d positions were reported", positions.count())
		}
		began := time.Now()
		late.enter(ctx)
		if w.report("one more ingester starts", "serving after %.0f s", time.Since(began).Seconds()); time.Since(began) > 3*time.Minute {
			t.Errorf("one more ingester serves after %s", time.Since(began))
		}

		retry(ctx, func() (*roster.List, error) { return late.MarkLost(ctx, late.id) })
		lostIn := late.Known().Version
		cleared := all(func(m *rosterMember) {
			retry(ctx, func() (*roster.List, error) { return m.Clear(ctx, m.id, lostIn, 2) })
		})
		w.report("an ingester loses its disk", "confirmed by the others after %s", cleared)
		if l := must(late.Read(ctx, 0)); len(l.Entries) != ingesters || l.Find(late.id) != nil {
			t.Errorf("the roster has %d ingesters instead of %d", len(l.Entries), ingesters)
		}
	})
}
