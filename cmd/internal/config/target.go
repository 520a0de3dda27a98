package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/backend/stores"
)

const (
	// AllRoles is the set of roles of the target all.
	AllRoles = ring.Distributor | ring.Ingester | ring.Frontend | ring.Querier | ring.Compactor | ring.Gateway
	// BlockRoles are the roles that read or write blocks.
	BlockRoles = ring.Ingester | ring.Querier | ring.Compactor
	// LimitedRoles are the roles that enforce per-tenant limits.
	LimitedRoles = ring.Distributor | ring.Ingester | ring.Querier | ring.Frontend
)

// Roles returns the roles that the target selects.
func (c *Config) Roles() ring.Roles {
	r, _ := ParseTarget(c.Target)
	return r
}

// ParseTarget parses a comma-separated list of component names.
func ParseTarget(s string) (ring.Roles, error) {
	var all ring.Roles
	for name := range strings.SplitSeq(s, ",") {
		role, ok := AllRoles, true
		if name = strings.TrimSpace(name); name != "all" {
			role, ok = ring.ParseRole(name)
		}
		if !ok {
			return 0, fmt.Errorf("%.80q is not a target: want all, or any of %s", name, strings.Join(AllRoles.Names(), ", "))
		}
		all |= role
	}
	return all, nil
}

// checkTarget reports the settings that the target requires and that are missing.
func (c *Config) checkTarget() (errs []error) {
	roles, err := ParseTarget(c.Target)
	if err != nil {
		return []error{c.Named("target", fmt.Errorf("target: %w", err))}
	}
	if roles != AllRoles && roles != ring.Gateway && !c.Ring.Enabled {
		errs = append(errs, c.Named("target", fmt.Errorf("target: %s is a part of a cluster, and needs the ring to find the other components: set ring.enabled=true, and set ring.join to some of their addresses", c.Target)))
	}
	if c.Ring.Enabled && roles&BlockRoles != 0 && !c.Storage.Shared() {
		errs = append(errs, c.Named("ring.enabled", fmt.Errorf("ring.enabled: the processes of a cluster must share their blocks in a bucket: set %s", stores.BucketSettings())))
	}
	return append(errs, slices.Concat(c.checkGateway(roles), c.checkTLS(roles))...)
}
