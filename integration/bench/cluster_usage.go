package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/storage/backend"
)

// cpuTimes is the CPU time of the processes of each role.
type cpuTimes map[string]time.Duration

func (c *cluster) spent() (cpuTimes, error) {
	out := cpuTimes{}
	for n, s := range c.all {
		cpu, err := host.CPU(s.PID())
		if err != nil {
			return nil, err
		}
		out[c.roles[n]] += cpu
	}
	return out, nil
}

// since returns the CPU time used since before, in CPU seconds per million spans.
func (s cpuTimes) since(before cpuTimes, spans int64) map[string]float64 {
	out := map[string]float64{}
	for role := range s {
		out[role] = (s[role] - before[role]).Seconds() * 1e6 / float64(spans)
	}
	return out
}

func total(of map[string]float64) (sum float64) {
	for _, v := range of {
		sum += v
	}
	return sum
}

// counted returns the sum of a metric over several processes.
func counted(of []*harness.Server, name string) (sum float64, err error) {
	for _, s := range of {
		v, err := s.Metrics()
		if err != nil {
			return 0, err
		}
		sum += v[name]
	}
	return sum, nil
}

// bucketUsage is the number and total size of the objects in a bucket.
type bucketUsage struct {
	objects int
	bytes   int64
}

func (c *cluster) holds(ctx context.Context) (h bucketUsage, err error) {
	store, err := c.place.open()
	if err != nil {
		return h, err
	}
	err = store.List(ctx, "", func(o backend.Object) error {
		h.objects++
		h.bytes += o.Size
		return nil
	})
	return h, errors.Join(err, store.Close())
}

// compared formats the CPU use of two clusters side by side, by role.
func compared(a, b map[string]float64) string {
	out := []string{fmt.Sprintf("all %.2f and %.2f", total(a), total(b))}
	for _, role := range slices.Sorted(maps.Keys(a)) {
		out = append(out, fmt.Sprintf("%s %.2f and %.2f", role, a[role], b[role]))
	}
	return strings.Join(out, ", ")
}
