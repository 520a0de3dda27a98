package instrumentation

import (
	"context"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// totals has the stored spans of a service by operation, class and role. They may include spans that the user cannot see, so
// they only decide what is searched and reported. No notice shows a name or a number from them.
type totals []rollups.Series

func (c *checker) readTotals(ctx context.Context) (err error) {
	c.totals, err = c.totalsIn(ctx, c.from, c.to)
	return err
}

func (c *checker) totalsIn(ctx context.Context, from, to rollups.Minute) (totals, error) {
	got, err := c.ownRollups(ctx, rollups.Request{From: from, To: to, Step: uint32(to - from), By: traffic.ByOperation | traffic.ByReason, HTTPErrors: true})
	if err != nil {
		return nil, err
	}
	return got.Series, nil
}

// sum adds up the series that pass a test.
func (t totals) sum(passes func(*rollups.Key) bool) (all rollups.Point) {
	for i := range t {
		if passes(&t[i].Key) {
			all.Add(new(t[i].Total()))
		}
	}
	return all
}

// ofClass returns the number of spans of a class.
func (t totals) ofClass(class derived.Class) float64 {
	return t.sum(func(k *rollups.Key) bool { return traffic.ClassOf(k) == class }).Calls
}

func (t totals) requestsOf(operation string) rollups.Point {
	return t.sum(func(k *rollups.Key) bool { return k.Role == derived.RoleRequest && k.Operation == operation })
}

// edges returns those of the recent time that begin or end at some services, or all of them.
func (c *checker) edges(ctx context.Context, services ...string) (totals, error) {
	got, err := c.rollups(ctx, c.roles, rollups.Request{
		Subject: rollups.Edges, From: c.from, To: c.to, Step: uint32(c.to - c.from), Services: services,
		By: rollups.ByClient | rollups.ByServer | rollups.ByConnection,
	})
	if err != nil {
		return nil, err
	}
	return got.Series, nil
}

func (c *checker) isOwn(n rollups.Node) bool {
	return n.Kind == rollups.Service && n.Name == c.Service.Name
}
