package config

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

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
)

// cgroupPercent is the share of the cgroup's memory limit that the Go heap may use. The rest is for memory
// that the runtime does not count, such as system stacks and dirty pages of the WAL.
const cgroupPercent = 90

// machinePercent is the share of the machine's memory that the heap may use if there is no cgroup limit.
// The rest is for other processes and the page cache.
const machinePercent = 50

// MemoryLimit is the soft limit of the Go heap.
type MemoryLimit struct {
	Bytes setting.Bytes // 0: none
	From  string        // the source of the limit
	apply bool          // the limit must still be passed to the Go runtime
	err   error         // why the cgroup's limit could not be read
}

// findMemoryLimit returns the first limit that it finds in memory_limit_bytes, GOMEMLIMIT, the cgroup and
// the machine's memory. runtime is the current limit, as returned by debug.SetMemoryLimit.
func findMemoryLimit(c *Config, runtime int64, goMemLimit string, cgroup, machine memlimit.Provider) MemoryLimit {
	if c.MemoryLimitBytes > 0 {
		return MemoryLimit{Bytes: c.MemoryLimitBytes, From: "memory_limit_bytes", apply: true}
	}
	if goMemLimit != "" {
		if runtime == math.MaxInt64 {
			return MemoryLimit{From: "GOMEMLIMIT"}
		}
		return MemoryLimit{Bytes: setting.Bytes(runtime), From: "GOMEMLIMIT"}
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
		return MemoryLimit{From: "cannot read the memory limit of the cgroup or the machine", err: cmp.Or(err, unknown)}
	}
	m := partOf(n, machinePercent, "the machine")
	m.err = err
	return m
}

// partOf returns a limit that is a percentage of n bytes. of names the source of n.
func partOf(n uint64, percent setting.Bytes, of string) MemoryLimit {
	all := setting.Bytes(min(n, math.MaxInt64))
	limit := all - all/100*(100-percent)
	if limit > 1<<20 {
		limit &^= 1<<20 - 1 // round down to whole MiB for readability
	}
	return MemoryLimit{Bytes: limit, apply: true, From: fmt.Sprintf("%d %% of the %s of %s", percent, all, of)}
}

// String describes the limit and its source.
func (m MemoryLimit) String() string {
	if m.Bytes == 0 {
		return "none (" + m.From + ")"
	}
	return fmt.Sprintf("%s (%s)", m.Bytes, m.From)
}

// check returns a warning that names the keys to lower if the memory budgets add up to more than the
// limit. Otherwise it returns "".
func (m MemoryLimit) check(c *Config) string {
	budgets := []struct {
		key  string
		of   setting.Bytes
		part ring.Roles
	}{
		{"ingester.max_live_bytes", c.Ingester.MaxLiveBytes, ring.Ingester},
		{"storage.cache_bytes", c.Storage.CacheBytes, BlockRoles},
		{"distributor.max_in_flight_bytes", c.Distributor.MaxInFlightBytes, ring.Distributor},
		{"querier.max_total_memory_bytes", c.Querier.MaxTotalMemoryBytes, ring.Querier},
	}
	sum, words := 0.0, []string{}
	for _, b := range budgets {
		if c.Roles()&b.part == 0 {
			continue
		}
		sum += float64(b.of) // a float cannot overflow
		words = append(words, fmt.Sprintf("%s (%s)", b.key, b.of))
	}
	if m.Bytes == 0 || sum <= float64(m.Bytes) {
		return ""
	}
	return fmt.Sprintf("%s add up to more than the memory limit, which is %s: lower them, or the process may run out of memory", strings.Join(words, ", "), m)
}

// ProcessMemoryLimit returns the memory limit of this process, and derives the unset budgets of c from it.
func ProcessMemoryLimit(c *Config) MemoryLimit {
	m := findMemoryLimit(c, debug.SetMemoryLimit(-1), os.Getenv("GOMEMLIMIT"), memlimit.FromCgroup, memlimit.FromSystem)
	c.fitBudgets(m)
	return m
}

// Use applies the limit.
func (m MemoryLimit) Use() {
	memory.SetLimit(int64(m.Bytes))
	if m.apply {
		debug.SetMemoryLimit(int64(m.Bytes))
	}
}

// Log logs the limit, and warns if the budgets of c exceed it.
func (m MemoryLimit) Log(c *Config, log *slog.Logger) {
	if m.err != nil { // usual outside containers, and "from" already says that the limit is the machine's
		log.Debug("the memory limit of the cgroup is not known: memory_limit_bytes or GOMEMLIMIT can set one", "cgroup", m.err)
	}
	if m.Bytes > 0 {
		log.Info("memory limit", "limit", m.Bytes, "from", m.From, "live", c.Ingester.MaxLiveBytes, "cache", c.Storage.CacheBytes, "queries", c.Querier.MaxTotalMemoryBytes)
	}
	if warning := m.check(c); warning != "" {
		log.Warn(warning)
	}
}
