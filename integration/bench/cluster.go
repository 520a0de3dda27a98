package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/integration/bench/harness"
)

// roles lists the processes of a cluster. There is no compactor, because the benchmark compares what
// ingesters write.
var roles = []string{"ingester", "ingester", "ingester", "distributor", "distributor", "querier", "querier", "frontend"}

// cluster is a set of real processes on this machine, with blocks in a bucket.
type cluster struct {
	place    *storeLocation
	settings []string // of all processes
	all      []*harness.Server
	roles    []string // of each element of all
	started  int      // processes so far, for unique directories
}

// newCluster starts a cluster with the given replication factor.
func (l *lab) newCluster(replicas int) (*cluster, error) {
	return l.startCluster(roles, fmt.Sprintf("ring.replication_factor=%d", replicas))
}

// startCluster starts one process for each element of roles. The first must be an ingester.
func (l *lab) startCluster(roles []string, settings ...string) (c *cluster, err error) {
	c = &cluster{settings: settings}
	if c.place, err = l.newStoreLocation(true); err != nil {
		return nil, err
	}
	if err := c.add(l, roles...); err != nil {
		c.kill()
		return nil, err
	}
	return c, nil
}

// add starts one process for each element of roles, and waits until all are ready. The processes of a role are
// numbered from 0.
func (c *cluster) add(l *lab, roles ...string) error {
	first := len(c.all)
	for _, role := range roles {
		s, err := c.start(l, role, len(c.of(role)))
		if err != nil {
			return err
		}
		c.all, c.roles = append(c.all, s), append(c.roles, role)
		if len(c.all) == 1 { // the others join it
			if err := c.waitListening(l, 0); err != nil {
				return err
			}
		}
	}
	for n := first; n < len(c.all); n++ {
		if err := c.waitListening(l, n); err != nil {
			return err
		}
	}
	for _, s := range c.all[first:] {
		if err := s.WaitRead(l.Ctx); err != nil {
			return err
		}
	}
	return nil
}

// zones is the number of zones over which the processes of each role are spread.
const zones = 3

// start starts process n of a role, with an empty data directory.
func (c *cluster) start(l *lab, role string, n int) (*harness.Server, error) {
	name := fmt.Sprintf("%s-%d", role, n)
	settings := slices.Concat(harness.BaseSettings, c.place.settings, []string{"target=" + role, "listen_host=127.0.0.1", "ring.enabled=true", "ring.name=" + name,
		fmt.Sprintf("ring.zone=zone-%d", n%zones)}, c.settings, l.Settings)
	if role != "ingester" || n > 0 {
		settings = append(settings, "ring.join=["+c.all[0].Addr(harness.PortGossip)+"]")
	}
	c.started++
	folder := filepath.Join(c.place.dataDir, fmt.Sprintf("%d-%s", c.started, name))
	return harness.Start(l.Binary, folder, folder+".log", settings...)
}

// waitListening waits until element n of all answers. It starts the process again if another one has taken a
// port that was free when it was chosen.
func (c *cluster) waitListening(l *lab, n int) error {
	for tries := 1; ; tries++ {
		s, role := c.all[n], c.roles[n]
		err := s.WaitFor(l.Ctx, "start a process of the role "+role, 3*time.Minute, 100*time.Millisecond, func() bool {
			_, err := activeMembersOf(s)
			return err == nil
		})
		if err == nil || tries == 3 || !strings.Contains(err.Error(), "is in use by another program") {
			return err
		}
		number := slices.Index(c.of(role), s)
		s.Kill()
		if s, err = c.start(l, role, number); err != nil {
			return err
		}
		c.all[n] = s
	}
}

// remove stops all processes of a role.
func (c *cluster) remove(role string) error {
	var stopping errgroup.Group
	for n := len(c.all) - 1; n >= 0; n-- {
		if s := c.all[n]; c.roles[n] == role {
			c.all, c.roles = slices.Delete(c.all, n, n+1), slices.Delete(c.roles, n, n+1)
			stopping.Go(func() error {
				_, err := s.Stop()
				return err
			})
		}
	}
	return stopping.Wait()
}

// of returns the processes of a role.
func (c *cluster) of(role string) (out []*harness.Server) {
	for n, s := range c.all {
		if c.roles[n] == role {
			out = append(out, s)
		}
	}
	return out
}

// kill ends all processes.
func (c *cluster) kill() {
	for _, s := range c.all {
		s.Kill()
	}
	c.all, c.roles = nil, nil
}

// flush puts everything in blocks.
func (c *cluster) flush(ctx context.Context) error {
	ingesters := c.of("ingester")
	errs := make([]error, len(ingesters))
	var all sync.WaitGroup
	for n, s := range ingesters {
		all.Go(func() { errs[n] = s.Flush(ctx) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// settle waits until the ingesters know that the replicas they keep for others are stored in blocks.
func (c *cluster) settle(ctx context.Context) error {
	ingesters := c.of("ingester")
	return ingesters[0].WaitFor(ctx, "drop replicas", 2*time.Minute, time.Second, func() bool {
		n, err := counted(ingesters, harness.KeptPortions)
		return err == nil && n == 0
	})
}
