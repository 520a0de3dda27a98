package config

import "fmt"

// CheckReplicas returns a warning if a process without a ring is configured for more than one replica. The
// size of a ring is not known from the configuration, so the ring issues its own warning.
func (c *Config) CheckReplicas() (warning string) {
	from, set := c.origins["ring.replication_factor"]
	if n := c.Ring.ReplicationFactor; set && n > 1 && !c.Ring.Enabled {
		return fmt.Sprintf("ring.replication_factor is %d (%s), but spans get 1 replica, because ring.enabled is false", n, from)
	}
	return ""
}

// needs describes how many zones the configured replication factor requires.
func (c *Config) needs() string {
	n := c.Ring.ReplicationFactor
	return fmt.Sprintf("ring.replication_factor is %d: that many zones (ring.zone) must have ingesters; with fewer than %d, pushes fail", n, n/2+1)
}
