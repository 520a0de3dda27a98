package remotewrite

import (
	"context"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// maxExemplars is the number of operations that get an exemplar in one round.
const maxExemplars = 1000

// exemplars returns the longest readable span of a minute for each operation.
func (c *counter) exemplars(ctx context.Context, m rollups.Minute) (map[*entry]*exemplar, error) {
	r := c.request(rollups.Operations, m, m+1, 1)
	r.Exemplars = maxExemplars
	a, _, err := c.query(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("look for exemplars: %w", err)
	}
	found := make(map[*entry]*exemplar, len(a.Exemplars))
	for i := range a.Exemplars {
		x := &a.Exemplars[i]
		if e := c.byID[idOf(rollups.Operations, c.labelsOf(rollups.Operations, &x.Key))]; e != nil {
			found[e] = &exemplar{labels: []label{{"trace_id", hex.EncodeToString(x.Trace[:])}}, value: time.Duration(x.Duration).Seconds(), at: int64(x.Start / 1e6)}
		}
	}
	return found, nil
}
