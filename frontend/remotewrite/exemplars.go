package remotewrite

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// maxExemplars is the number of operations that get an exemplar in one round.
const maxExemplars = 1000

// exemplars returns the longest readable span of a minute for each operation.
func (c *counter) exemplars(ctx context.Context, m rollups.Minute) (map[*entry]*exemplar, error) {
	found := map[*entry]*exemplar{}
	for _, services := range c.exemplarGroups() {
		r := c.request(rollups.Operations, m, m+1, 1)
		r.Services, r.Exemplars = services, maxExemplars
		a, _, err := c.query(ctx, r)
		if err != nil {
			return nil, fmt.Errorf("look for exemplars: %w", err)
		}
		c.matchExemplars(a, found)
	}
	return found, nil
}

// exemplarGroups returns the Request.Services of the queries. Services that overflow get their own, so that
// their span names do not use up the exemplars of the others.
func (c *counter) exemplarGroups() [][]string {
	quiet, noisy, overflows := map[string]bool{}, map[string]bool{}, false
	for _, e := range c.entries {
		if e.subject != rollups.Operations || e.tier[lastMinute].calls() == 0 {
			continue
		}
		if overflows = overflows || e.level != ownSeries; e.level == ownSeries {
			quiet[valueOf(e.labels, "service")] = true
		} else if e.level == serviceOverflow {
			noisy[valueOf(e.labels, "service")] = true
		}
	}
	if !overflows {
		return [][]string{nil}
	}
	groups := make([][]string, 2)
	for _, name := range slices.Sorted(maps.Keys(quiet)) {
		if noisy[name] {
			groups[1] = append(groups[1], name)
		} else {
			groups[0] = append(groups[0], name)
		}
	}
	return slices.DeleteFunc(groups, func(g []string) bool { return len(g) == 0 })
}

func (c *counter) matchExemplars(a *rollups.Answer, found map[*entry]*exemplar) {
	for i := range a.Exemplars {
		x := &a.Exemplars[i]
		if e := c.byID[idOf(rollups.Operations, c.labelsOf(rollups.Operations, &x.Key))]; e != nil {
			found[e] = &exemplar{labels: []label{{"trace_id", hex.EncodeToString(x.Trace[:])}}, value: time.Duration(x.Duration).Seconds(), at: int64(x.Start / 1e6)}
		}
	}
}
