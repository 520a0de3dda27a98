package config

import (
	"errors"
	"log/slog"
	"math"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/clewtrace/clew/internal/setting"
)

// TestMemoryLimit covers every source of the memory limit.
func TestMemoryLimit(t *testing.T) {
	none := func() (uint64, error) { return 0, memlimit.ErrNoLimit }
	machine := memlimit.Limit(16 << 30)
	for _, c := range []struct {
		name       string
		key        setting.Bytes
		runtime    int64
		goMemLimit string
		cgroup     memlimit.Provider
		want       string
		apply      bool
	}{
		{"key", 1 << 30, math.MaxInt64, "", memlimit.Limit(2 << 30), "1GiB (memory_limit_bytes)", true},
		{"key and GOMEMLIMIT", 1 << 30, 3 << 30, "3GiB", memlimit.Limit(2 << 30), "1GiB (memory_limit_bytes)", true},
		{"GOMEMLIMIT", 0, 3 << 30, "3GiB", memlimit.Limit(2 << 30), "3GiB (GOMEMLIMIT)", false},
		{"GOMEMLIMIT off", 0, math.MaxInt64, "off", memlimit.Limit(2 << 30), "none (GOMEMLIMIT)", false},
		{"cgroup", 0, math.MaxInt64, "", memlimit.Limit(2 << 30), "1843MiB (90 % of the 2GiB of the cgroup)", true},
		{"a cgroup that is beyond numbers", 0, math.MaxInt64, "", memlimit.Limit(math.MaxUint64), "9223372036854775807", true},
		{"cgroup without limit", 0, math.MaxInt64, "", none, "8GiB (50 % of the 16GiB of the machine)", true},
		{"no cgroup", 0, math.MaxInt64, "", func() (uint64, error) { return 0, memlimit.ErrNoCgroup }, "8GiB (50 % of", true},
		{"not Linux", 0, math.MaxInt64, "", func() (uint64, error) { return 0, memlimit.ErrCgroupsNotSupported }, "8GiB (50 % of", true},
		{"cgroup that cannot be read", 0, math.MaxInt64, "", func() (uint64, error) { return 0, errors.New("garbage") }, "8GiB (50 % of", true},
	} {
		conf := Default()
		conf.MemoryLimitBytes = c.key
		m := findMemoryLimit(&conf, c.runtime, c.goMemLimit, c.cgroup, machine)
		if !strings.Contains(m.String(), c.want) || m.apply != c.apply || m.Bytes < 0 {
			t.Errorf("%s: %s, apply %v; want %s, %v", c.name, m, m.apply, c.want, c.apply)
		}
	}
	conf, unreadable := Default(), func() (uint64, error) { return 0, errors.New("garbage") }
	if m := findMemoryLimit(&conf, math.MaxInt64, "", none, unreadable); m.Bytes != 0 || m.apply || m.err == nil {
		t.Errorf("a machine whose memory cannot be read: %+v", m)
	}
}

// TestBudgetsFollowLimit checks that the default budgets fit within the memory limit of any process.
func TestBudgetsFollowLimit(t *testing.T) {
	for _, target := range []string{"all", "querier", "ingester", "distributor,ingester", "compactor"} {
		for _, limit := range []setting.Bytes{100 << 20, 460 << 20, 1843 << 20, 8 << 30, 64 << 30} {
			c := Default()
			c.Target = target
			c.fitBudgets(MemoryLimit{Bytes: limit})
			if err := c.Validate(); err != nil && target == "all" {
				t.Errorf("%s with %s: %v", target, limit, err)
			}
			queries := c.Querier.MaxTotalMemoryBytes
			if held := c.nonQueryBudgets() + queries; queries < limit/8 || held > limit*3/4 {
				t.Errorf("%s with %s: %s are held, %s of them by queries", target, limit, held, queries)
			}
		}
	}
	c := Default()
	c.origins["ingester.max_live_bytes"], c.Ingester.MaxLiveBytes = "test", 3<<30
	c.origins["storage.cache_bytes"], c.Storage.CacheBytes = "test", 1<<30
	c.Querier.MaxTotalMemoryBytes = 5 << 30
	c.fitBudgets(MemoryLimit{Bytes: 2 << 30})
	if c.Ingester.MaxLiveBytes != 3<<30 || c.Storage.CacheBytes != 1<<30 || c.Querier.MaxTotalMemoryBytes != 5<<30 {
		t.Errorf("what was set has changed: %s, %s, %s", c.Ingester.MaxLiveBytes, c.Storage.CacheBytes, c.Querier.MaxTotalMemoryBytes)
	}
}

func TestMemoryBudgets(t *testing.T) {
	c := Default()
	sum := c.Ingester.MaxLiveBytes + c.Storage.CacheBytes + c.Distributor.MaxInFlightBytes
	for limit, warns := range map[setting.Bytes]bool{0: false, sum: false, sum - 1: true, 1 << 20: true} {
		warning := MemoryLimit{Bytes: limit, From: "test"}.check(&c)
		if (warning != "") != warns {
			t.Errorf("limit %s, budgets %s: warning %q", limit, sum, warning)
		}
		for _, key := range []string{"ingester.max_live_bytes (1GiB)", "storage.cache_bytes (256MiB)", "distributor.max_in_flight_bytes (128MiB)"} {
			if warns && !strings.Contains(warning, key) {
				t.Errorf("%q does not name %s", warning, key)
			}
		}
	}
	c.Target = "querier"
	if w := (MemoryLimit{Bytes: c.Storage.CacheBytes}).check(&c); w != "" {
		t.Errorf("a querier is warned of what it does not have: %s", w)
	}
	c.Target = "all"
	c.Ingester.MaxLiveBytes, c.Storage.CacheBytes = math.MaxInt64, math.MaxInt64
	if (MemoryLimit{Bytes: math.MaxInt64}).check(&c) == "" {
		t.Error("budgets whose sum is beyond numbers: no warning")
	}
}

// TestMemoryLimitInForce checks that the limit is applied and logged.
func TestMemoryLimitInForce(t *testing.T) {
	was := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(was)
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
	c := Default()
	use := func(m MemoryLimit) {
		m.Use()
		m.Log(&c, log)
	}
	use(MemoryLimit{Bytes: 1 << 30, From: "test", apply: true})
	if got := debug.SetMemoryLimit(-1); got != 1<<30 {
		t.Errorf("limit %d in force", got)
	}
	use(MemoryLimit{Bytes: 3 << 30, From: "GOMEMLIMIT"})
	if got := debug.SetMemoryLimit(-1); got != 1<<30 {
		t.Errorf("limit %d in force; the runtime had its own", got)
	}
	use(MemoryLimit{err: errors.New("garbage")})
	for _, want := range []string{`msg="memory limit" limit=1GiB from=test`, "level=WARN msg=\"ingester.max_live_bytes (1GiB), ", "limit=3GiB from=GOMEMLIMIT", "cgroup=garbage"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s is not in\n%s", want, out.String())
		}
	}
}
