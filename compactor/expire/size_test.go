package expire

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/policy"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestCohortsExpireTogether has the three outputs of a merge, of which one would be enough.
func TestCohortsExpireTogether(t *testing.T) {
	s := &manifest.State{}
	for _, at := range []int64{7, 5, 5, 9, 5} {
		s.Blocks = append(s.Blocks, &manifest.Entry{Committed: at, DataBytes: 10})
	}
	if old, lacking := oldest(cohortsOf("a", s), 1, time.Unix(0, 8)); len(old) != 1 || len(old[0].blocks) != 3 || lacking != 0 {
		t.Errorf("%+v, lacking %d", old, lacking)
	}
}

// TestFutureBlocksAreNoGrowth has blocks that were stored while a clock was ahead. As growth, they would make the
// disk limit delete more than it must.
func TestFutureBlocksAreNoGrowth(t *testing.T) {
	now := time.Now()
	all := []cohort{{committed: now.UnixNano(), bytes: 3600}, {committed: now.Add(30 * 24 * time.Hour).UnixNano(), bytes: 1 << 30}}
	if got := growth(all, now, time.Hour); got != 1 {
		t.Errorf("%v bytes a second", got)
	}
}

// Each day brings 1,000 bytes, of which the rules keep 150 for 30 days and 50 for 90.
func TestDiskForecastWithRules(t *testing.T) {
	const day = 24 * time.Hour
	cfg, store, now := job.DefaultConfig(), &backendtest.Memory{}, time.Now()
	cfg.Retention, cfg.RetentionRulesFile = 3*day, filepath.Join(t.TempDir(), "rules.yaml")
	rules := "rules: [{query: '{ status = error }', retention: 90d}, {query: '{ duration > 2s }', retention: 30d}]"
	if err := os.WriteFile(cfg.RetentionRulesFile, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	env, err := job.NewEnv(nil, store, cfg, job.Options{})
	if err != nil {
		t.Fatal(err)
	}
	of := func(id tenant.ID) *Expirer { return New(policy.New(job.NewTenant(env, id)), nil) }
	for days, want := range map[int]float64{2: 1000, 20: 150, 60: 50, 90: 0} {
		var all []cohort
		for age := time.Duration(days)*day - time.Minute; age > 0; age -= day {
			bytes := int64(50)
			if age < 3*day {
				bytes = 1000
			} else if age < 30*day {
				bytes = 150
			}
			all = append(all, cohort{tenant: "a", committed: now.Add(-age).UnixNano(), bytes: bytes})
		}
		if got := netGrowth(of, all, now) * day.Seconds(); math.Abs(got-want) > 1 {
			t.Errorf("after %d days the blocks grow by %v bytes a day, want %v", days, got, want)
		}
	}
}

func TestRecordsLeaveFullDiskFirst(t *testing.T) {
	logs := tenant.ID("b").Logs()
	list := []cohort{
		{tenant: "a", committed: 1, bytes: 10},
		{tenant: logs, committed: 9, bytes: 10}, // too young
		{tenant: logs, committed: 4, bytes: 10},
		{tenant: "b", committed: 2, bytes: 10},
		{tenant: logs, committed: 3, bytes: 10},
	}
	youngest := time.Unix(0, 5)
	sortForRemoval(list, youngest)
	for excess, want := range map[int64][]int64{20: {3, 4}, 21: {3, 4, 1}, 50: {3, 4, 1, 2}} {
		old, _ := oldest(list, excess, youngest)
		var got []int64
		for _, k := range old {
			got = append(got, k.committed)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d bytes too many remove %v, want %v", excess, got, want)
		}
	}
}
