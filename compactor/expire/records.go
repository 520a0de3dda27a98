package expire

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
)

// releaseEvery is how often the archive is searched for the log records of released traces.
const releaseEvery = time.Hour

// outlived returns the cohorts of a companion whose spans a size limit has removed. They were stored before all of
// the tenant's spans, and their records are older than those too. None was stored after youngest.
func (ex *Expirer) outlived(ctx context.Context, s *manifest.State, youngest time.Time) ([]cohort, error) {
	owner, err := ex.Manifests.Read(ctx, ex.ID.Owner(), ex.Config.Interval)
	if err != nil || owner.Version == 0 {
		return nil, err
	}
	stored, started := youngest.UnixNano(), ^uint64(0)
	for _, e := range owner.Blocks {
		if e.Traces() > 0 {
			stored = min(stored, e.Committed)
		}
		if e.Normal.Traces > 0 {
			started = min(started, e.Normal.MinStart)
		}
	}
	for _, e := range s.Blocks {
		if e.Normal.Traces > 0 && e.Normal.MaxStart >= started {
			stored = min(stored, e.Committed)
		}
	}
	old := slices.DeleteFunc(slices.Clone(s.Blocks), func(e *manifest.Entry) bool { return e.Committed >= stored })
	return cohortsOf(ex.ID, &manifest.State{Blocks: old}), nil
}

// releaseRecords calls archive.Store.ReleaseRecords for a companion, if that is due.
func (ex *Expirer) releaseRecords(ctx context.Context) error {
	if !ex.ID.IsLogs() || ex.Archive == nil || ex.Now().Sub(ex.released) < releaseEvery {
		return nil
	}
	ex.released = ex.Now()
	return ex.Archive.ReleaseRecords(ctx, ex.ID.Owner())
}
