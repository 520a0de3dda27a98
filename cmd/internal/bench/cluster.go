package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
)

// roles lists the processes of a cluster. There is no compactor, because the benchmark compares what
// ingesters write.
var roles = []string{"ingester", "ingester", "ingester", "distributor", "distributor", "querier", "querier", "frontend"}

// cluster is a set of real processes on this machine, with blocks in a bucket. Each ingester is in its own
// zone.
type cluster struct {
	place *storeLocation
	all   []*server
}

// newCluster starts a cluster with the given replication factor.
func (l *lab) newCluster(replicas int) (c *cluster, err error) {
	c = new(cluster)
	defer func() {
		if err != nil {
			c.kill()
		}
	}()
	if c.place, err = l.newStoreLocation(true); err != nil {
		return c, err
	}
	for n, role := range roles {
		name := fmt.Sprintf("%s-%d", role, n)
		settings := slices.Concat(baseSettings, c.place.settings, []string{"target=" + role, "listen_host=127.0.0.1", "ring.enabled=true", "ring.name=" + name, "ring.zone=" + name,
			fmt.Sprintf("ring.replication_factor=%d", replicas)})
		if n > 0 {
			settings = append(settings, "ring.join=["+c.all[0].addr(portGossip)+"]")
		}
		folder := filepath.Join(c.place.dataDir, name)
		s, err := start(l.binary, folder, folder+".log", append(settings, l.settings...)...)
		if err != nil {
			return c, err
		}
		c.all = append(c.all, s)
	}
	for _, s := range c.all {
		if err := s.waitRead(l.ctx); err != nil {
			return c, err
		}
	}
	return c, nil
}

// of returns the processes of a role.
func (c *cluster) of(role string) (out []*server) {
	for n, s := range c.all {
		if roles[n] == role {
			out = append(out, s)
		}
	}
	return out
}

// kill ends all processes.
func (c *cluster) kill() {
	for _, s := range c.all {
		s.kill()
	}
	c.all = nil
}

// flush puts everything in blocks.
func (c *cluster) flush(ctx context.Context) error {
	ingesters := c.of("ingester")
	errs := make([]error, len(ingesters))
	var all sync.WaitGroup
	for n, s := range ingesters {
		all.Go(func() { errs[n] = s.flush(ctx) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// settle waits until the ingesters know that the replicas they keep for others are stored in blocks.
func (c *cluster) settle(ctx context.Context) error {
	ingesters := c.of("ingester")
	return ingesters[0].waitFor(ctx, "drop replicas", 2*time.Minute, time.Second, func() bool {
		n, err := counted(ingesters, keptPortions)
		return err == nil && n == 0
	})
}

// cpuTimes is the CPU time of the processes of each role.
type cpuTimes map[string]time.Duration

func (c *cluster) spent() (cpuTimes, error) {
	out := cpuTimes{}
	for n, s := range c.all {
		cpu, err := procCPU(s.pid())
		if err != nil {
			return nil, err
		}
		out[roles[n]] += cpu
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
func counted(of []*server, name string) (sum float64, err error) {
	for _, s := range of {
		v, err := s.metrics()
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
