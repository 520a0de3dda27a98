package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/storage/backend/stores"
)

const (
	// everything is the set of roles of the target all.
	everything = ring.Distributor | ring.Ingester | ring.Frontend | ring.Querier | ring.Compactor | ring.Gateway
	// blockRoles are the roles that read or write blocks.
	blockRoles = ring.Ingester | ring.Querier | ring.Compactor
)

// roles returns the roles that the target selects.
func (c *config) roles() ring.Roles {
	r, _ := parseTarget(c.Target)
	return r
}

// parseTarget parses a comma-separated list of component names.
func parseTarget(s string) (ring.Roles, error) {
	var all ring.Roles
	for name := range strings.SplitSeq(s, ",") {
		role, ok := everything, true
		if name = strings.TrimSpace(name); name != "all" {
			role, ok = ring.ParseRole(name)
		}
		if !ok {
			return 0, fmt.Errorf("%.80q is not a target: want all, or any of %s", name, strings.Join(everything.Names(), ", "))
		}
		all |= role
	}
	return all, nil
}

// checkTarget reports the settings that the target requires and that are missing.
func (c *config) checkTarget() (errs []error) {
	roles, err := parseTarget(c.Target)
	if err != nil {
		return []error{c.named("target", fmt.Errorf("target: %w", err))}
	}
	if roles != everything && roles != ring.Gateway && !c.Ring.Enabled {
		errs = append(errs, c.named("target", fmt.Errorf("target: %s is a part of a cluster, and needs the ring to find the other components: set ring.enabled=true, and set ring.join to some of their addresses", c.Target)))
	}
	if c.Ring.Enabled && roles&blockRoles != 0 && !c.Storage.Shared() {
		errs = append(errs, c.named("ring.enabled", fmt.Errorf("ring.enabled: the processes of a cluster must share their blocks in a bucket: set %s", stores.BucketSettings())))
	}
	return append(errs, slices.Concat(c.checkGateway(roles), c.checkTLS(roles))...)
}
