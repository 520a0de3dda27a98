package incidents

import (
	"cmp"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
)

const (
	// unsentFor is how long before Clew's last round the stored spans may end, because findings begin on whole minutes
	// and senders keep batches.
	unsentFor = 2 * time.Minute
	// reconnectWithin is how long after Clew's return it may take until findings show that spans arrive again.
	reconnectWithin = 3 * time.Minute
)

// downtime is the time in which calls may seem missing because Clew was down, was restored from a backup, or has
// deleted spans. It is in Unix milliseconds. The zero value explains nothing.
type downtime struct {
	From  int64 `json:"from"`
	Until int64 `json:"until"`
}

// downtimeSince returns that of a worker which starts now, given the end of the last round of any process.
func (k *Keeper) downtimeSince(finished time.Time) downtime {
	if time.Since(finished) <= k.stallAfter(true) {
		return downtime{}
	}
	return downtime{finished.Add(-unsentFor).UnixMilli(), time.Now().Add(k.o.QueryOffset + reconnectWithin).UnixMilli()}
}

// afterDeletion returns the time in which the hole that a deletion leaves may look like an absence that goes on. It
// leaves a pause after the last one, or frequent deletions would hide a real absence for good.
func (k *Keeper) afterDeletion(last downtime) downtime {
	if time.Since(time.UnixMilli(last.Until)) < 2*k.cfg.Interval {
		return last
	}
	return downtime{Until: time.Now().Add(k.o.QueryOffset + reconnectWithin).UnixMilli()}
}

// explains reports whether a finding is about missing calls, and has so far stayed within the downtime.
func (d downtime) explains(f *findings.Finding, now time.Time) bool {
	return missesCalls(f) && !isSurge(f) && f.Since >= d.From && cmp.Or(f.Until, now.UnixMilli()) < d.Until
}
