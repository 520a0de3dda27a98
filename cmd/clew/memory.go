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
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/setting"
)

// cgroupPercent is the part of a cgroup's memory that the Go heap may take. The
// rest is for what the runtime does not count: stacks of the system, files of
// the log that the kernel is writing.
const cgroupPercent = 90

// machinePercent is the part of a machine's memory that it may take where no cgroup has a limit. The rest is
// for other processes, and for the pages of files that the kernel keeps.
const machinePercent = 50

// memoryLimit is the soft limit of the Go heap.
type memoryLimit struct {
	bytes setting.Bytes // 0: none
	from  string        // where it comes from
	apply bool          // the Go runtime does not know it yet
	err   error         // why the cgroup's limit could not be read
}

// findMemoryLimit looks for the limit: in memory_limit_bytes, in what GOMEMLIMIT
// has set (runtime, as debug.SetMemoryLimit returns it), in the cgroup, in the machine.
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
		return memoryLimit{from: "neither a cgroup nor the machine has one that can be read", err: cmp.Or(err, unknown)}
	}
	m := partOf(n, machinePercent, "the machine")
	m.err = err
	return m
}

// partOf is a limit that follows from the memory of something.
func partOf(n uint64, percent setting.Bytes, of string) memoryLimit {
	all := setting.Bytes(min(n, math.MaxInt64))
	limit := all - all/100*(100-percent)
	if limit > 1<<20 {
		limit &^= 1<<20 - 1 // MiB, to be read easily
	}
	return memoryLimit{bytes: limit, apply: true, from: fmt.Sprintf("%d %% of the %s of %s", percent, all, of)}
}

// String is the limit and where it comes from, in words.
func (m memoryLimit) String() string {
	if m.bytes == 0 {
		return "none (" + m.from + ")"
	}
	return fmt.Sprintf("%s (%s)", m.bytes, m.from)
}

// check compares the budgets of memory with the limit. It returns what is
// wrong, by the keys to change, or nothing.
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
		sum += float64(b.of) // which cannot overflow
		words = append(words, fmt.Sprintf("%s (%s)", b.key, b.of))
	}
	if m.bytes == 0 || sum <= float64(m.bytes) {
		return ""
	}
	return fmt.Sprintf("%s may take more than the memory limit, which is %s: lower them, or the process may be killed when they are used up", strings.Join(words, ", "), m)
}

// processMemoryLimit is the limit of this process. The budgets that nobody has set follow it.
func processMemoryLimit(c *config) memoryLimit {
	m := findMemoryLimit(c, debug.SetMemoryLimit(-1), os.Getenv("GOMEMLIMIT"), memlimit.FromCgroup, memlimit.FromSystem)
	c.fitBudgets(m)
	return m
}

// use puts the limit in force, and says so.
func (m memoryLimit) use(c *config, log *slog.Logger) {
	memory.SetLimit(int64(m.bytes))
	if m.apply {
		debug.SetMemoryLimit(int64(m.bytes))
	}
	switch {
	case m.err != nil:
		// In many containers it cannot be; nothing is wrong with Clew then.
		log.Info("the memory limit of the cgroup is not known: memory_limit_bytes or GOMEMLIMIT can set one", "limit", m.bytes, "from", m.from, "cgroup", m.err)
	case m.bytes > 0:
		log.Info("memory limit", "limit", m.bytes, "from", m.from, "live", c.Ingester.MaxLiveBytes, "cache", c.Storage.CacheBytes, "queries", c.Querier.MaxTotalMemoryBytes)
	}
	if warning := m.check(c); warning != "" {
		log.Warn(warning)
	}
}
