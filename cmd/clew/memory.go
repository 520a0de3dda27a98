package main

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"runtime/debug"
	"strings"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
)

// cgroupPercent is the share of the cgroup's memory limit that the Go heap may use. The rest is for memory
// that the runtime does not count, such as system stacks and dirty pages of the WAL.
const cgroupPercent = 90

// machinePercent is the share of the machine's memory that the heap may use if there is no cgroup limit.
// The rest is for other processes and the page cache.
const machinePercent = 50

// memoryLimit is the soft limit of the Go heap.
type memoryLimit struct {
	bytes setting.Bytes // 0: none
	from  string        // the source of the limit
	apply bool          // the limit must still be passed to the Go runtime
	err   error         // why the cgroup's limit could not be read
}

// findMemoryLimit returns the first limit that it finds in memory_limit_bytes, GOMEMLIMIT, the cgroup and
// the machine's memory. runtime is the current limit, as returned by debug.SetMemoryLimit.
func findMemoryLimit(c *config, runtime int64, goMemLimit string, cgroup, machine memlimit.Provider) memoryLimit {
	if c.MemoryLimitBytes > 0 {
		return memoryLimit{bytes: c.MemoryLimitBytes, from: "memory_limit_bytes", apply: true}
	}
	if goMemLimit != "" {
		if runtime == math.MaxInt64 {
			return memoryLimit{from: "GOMEMLIMIT"}
		}
		return memoryLimit{bytes: setting.Bytes(runtime), from: "GOMEMLIMIT"}
	}
	n, err := cgroup()
	if err == nil {
		return partOf(n, cgroupPercent, "the cgroup")
	}
	if errors.Is(err, memlimit.ErrNoLimit) || errors.Is(err, memlimit.ErrNoCgroup) || errors.Is(err, memlimit.ErrCgroupsNotSupported) {
		err = nil
	}
	n, unknown := machine()
	if unknown != nil {
		return memoryLimit{from: "cannot read the memory limit of the cgroup or the machine", err: cmp.Or(err, unknown)}
	}
	m := partOf(n, machinePercent, "the machine")
	m.err = err
	return m
}

// partOf returns a limit that is a percentage of n bytes. of names the source of n.
func partOf(n uint64, percent setting.Bytes, of string) memoryLimit {
	all := setting.Bytes(min(n, math.MaxInt64))
	limit := all - all/100*(100-percent)
	if limit > 1<<20 {
		limit &^= 1<<20 - 1 // round down to whole MiB for readability
	}
	return memoryLimit{bytes: limit, apply: true, from: fmt.Sprintf("%d %% of the %s of %s", percent, all, of)}
}

// String describes the limit and its source.
func (m memoryLimit) String() string {
	if m.bytes == 0 {
		return "none (" + m.from + ")"
	}
	return fmt.Sprintf("%s (%s)", m.bytes, m.from)
}

// check returns a warning that names the keys to lower if the memory budgets add up to more than the
// limit. Otherwise it returns "".
func (m memoryLimit) check(c *config) string {
	budgets := []struct {
		key  string
		of   setting.Bytes
		part ring.Roles
	}{
		{"ingester.max_live_bytes", c.Ingester.MaxLiveBytes, ring.Ingester},
		{"storage.cache_bytes", c.Storage.CacheBytes, blockRoles},
		{"distributor.max_in_flight_bytes", c.Distributor.MaxInFlightBytes, ring.Distributor},
		{"querier.max_total_memory_bytes", c.Querier.MaxTotalMemoryBytes, ring.Querier},
	}
	sum, words := 0.0, []string{}
	for _, b := range budgets {
		if c.roles()&b.part == 0 {
			continue
		}
		sum += float64(b.of) // a float cannot overflow
		words = append(words, fmt.Sprintf("%s (%s)", b.key, b.of))
	}
	if m.bytes == 0 || sum <= float64(m.bytes) {
		return ""
	}
	return fmt.Sprintf("%s add up to more than the memory limit, which is %s: lower them, or the process may run out of memory", strings.Join(words, ", "), m)
}

// processMemoryLimit returns the memory limit of this process, and derives the unset budgets of c from it.
func processMemoryLimit(c *config) memoryLimit {
	m := findMemoryLimit(c, debug.SetMemoryLimit(-1), os.Getenv("GOMEMLIMIT"), memlimit.FromCgroup, memlimit.FromSystem)
	c.fitBudgets(m)
	return m
}

// use applies the limit and logs it.
func (m memoryLimit) use(c *config, log *slog.Logger) {
	memory.SetLimit(int64(m.bytes))
	if m.apply {
		debug.SetMemoryLimit(int64(m.bytes))
	}
	switch {
	case m.err != nil:
		// Many containers cannot read their cgroup, so this is not a warning.
		log.Info("the memory limit of the cgroup is not known: memory_limit_bytes or GOMEMLIMIT can set one", "limit", m.bytes, "from", m.from, "cgroup", m.err)
	case m.bytes > 0:
		log.Info("memory limit", "limit", m.bytes, "from", m.from, "live", c.Ingester.MaxLiveBytes, "cache", c.Storage.CacheBytes, "queries", c.Querier.MaxTotalMemoryBytes)
	}
	if warning := m.check(c); warning != "" {
		log.Warn(warning)
	}
}
