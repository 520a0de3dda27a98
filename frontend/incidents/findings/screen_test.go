package findings

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
)

// pointCounter counts the points of all answers.
type pointCounter struct {
	spans.Counter
	points int
}

func (c *pointCounter) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := c.Counter.Rollups(ctx, id, r)
	for i := 0; err == nil && i < len(a.Series); i++ {
		c.points += len(a.Series[i].Points)
	}
	return a, err
}

func TestLargeFleetIsScreened(t *testing.T) {
	effort.Require(t, effort.Full)
	const minutes = 70
	faults := func(m, i int) *step {
		broken := m >= -4
		switch i / 20 {
		case 0:
			return pick(broken, nil, server("dead", 5))
		case 1:
			return server("web", 5, client(pick(broken, 2000.0, 1), server("far", 5)))
		case 2:
			return server("failing", 5).failing(broken && i%4 == 0, "no key")
		case 3:
			return server("denying", 5).with("http.response.status_code", pick(broken && i%2 == 0, 403, 200))
		case 4:
			return server("shop", 5, publish("orders", consumer("late", time.Duration(max(m+10, 0))*time.Minute)))
		case 6:
			return pick(m%5 == 0, job("backup").failing(m >= -15, "disk full"), nil)
		}
		return server("looping", 5, repeated(pick(broken, 9, 1), func() *step { return query(4) })...)
	}
	w := newWorld(t).run(minutes, 121, faults)
	want := outline(w.find(true))
	w.run(minutes, minScreenedServices, func(_, i int) *step { return server(fmt.Sprint("calm-", i), 5) })
	a, err := Find(t.Context(), w.querier, tenant.Single, Request{Start: now.Add(-time.Hour), End: now, Causes: true})
	if err != nil || len(a.Findings) != 7 || outline(a.Findings) != want {
		t.Fatal(err, a, want)
	}
	if len(a.Lacks) != 1 || !strings.Contains(a.Lacks[0].Text, "in steps of 10 minutes, and only those that stood out") {
		t.Errorf("the screening is named as %q", a.Lacks)
	}
	source := &pointCounter{Counter: w.querier}
	r := Request{Start: now.Add(-time.Hour), End: now}
	r.Judged = Judge(t.Context(), source, tenant.Single, r)
	if source.points > 2*minutes*minScreenedServices { // no entry may be screened out, but each is read once
		t.Errorf("judging has read %d points", source.points)
	}
	source.points = 0
	if _, err := Find(t.Context(), source, tenant.Single, r); err != nil || source.points > minutes*minScreenedServices/3 {
		t.Errorf("%d points were read: %v", source.points, err)
	}
}
