package compactor

import (
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// shareThreshold is the number of pending merges at which other compactors start to help a tenant's
	// owner.
	shareThreshold = 4
	// pollFactor multiplies the polling interval for the manifests of tenants that other compactors own.
	// They are polled to see whether their owners need help.
	pollFactor = 10
)

// owns reports whether this compactor owns a tenant.
func (c *Compactor) owns(id tenant.ID) bool {
	return c.opts.Owns == nil || c.opts.Owns(string(id))
}

// ownJobs returns the merges of a small tenant that this compactor should run. Normally the tenant's owner runs
// all of them. If there are many, each merge has its own owner. If two compactors run the same merge, the
// manifest accepts the first commit.
func (c *Compactor) ownJobs(id tenant.ID, jobs []Job) (mine []Job) {
	if c.opts.Owns == nil || len(jobs) < shareThreshold {
		if c.owns(id) {
			return jobs
		}
		return nil
	}
	for _, j := range jobs {
		if c.opts.Owns(string(id) + "/" + j.Inputs[0].ID.String()) {
			mine = append(mine, j)
		}
	}
	return mine
}
