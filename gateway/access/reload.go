package access

import (
	"context"
	"crypto/sha256"
	"errors"
	"time"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
)

// snapshot has all tenants of one version of the files. It is immutable.
type snapshot struct {
	tenants     map[string]*TenantAuth
	realms      map[string][]authn.Login // see realmOf
	clientCerts bool                     // some tenant takes certificates
	sum         [sha256.Size]byte        // of the files
}

// load reads the files if they have changed. If they cannot be used, the last snapshot stays in
// force.
func (c *Control) load() error {
	d, err := c.cfg.read()
	if err != nil {
		return err
	}
	old := c.current.Load()
	next := &snapshot{tenants: map[string]*TenantAuth{}, sum: d.sum}
	if old != nil && old.sum == next.sum {
		return nil
	}
	rbac := authz.RBAC(d.roles)
	var errs []error
	for i, t := range d.tenants.Tenants {
		p, err := newTenantAuth(t, d.fileSums[i], old, c.cfg.QueryRBAC, c.logins)
		if err != nil {
			errs = append(errs, c.cfg.tenantError(t.Name, err))
			continue
		}
		if p.authorizer == nil {
			p.authorizer = rbac
		}
		next.tenants[t.Name] = p
		next.clientCerts = next.clientCerts || t.MTLS != nil
	}
	next.indexRealms()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	c.current.Store(next)
	c.log.Info("tenants and roles read", "tenants", len(next.tenants), "roles", len(d.roles.Roles), "bindings", len(d.roles.RoleBindings))
	return nil
}

// reloadInterval is how often files are read. Kubernetes updates mounted files within a minute.
const reloadInterval = 10 * time.Second

// Run reads the files again when they have changed, until ctx ends.
func (c *Control) Run(ctx context.Context) {
	tick := time.NewTicker(reloadInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			_ = c.Reload() // Reload logs the error
		}
	}
}

// Reload reloads the files and returns any error in them. It logs a repeated error only once. It must not
// run concurrently with itself or with Run.
func (c *Control) Reload() error {
	before := c.current.Load()
	err := c.load()
	if err != nil {
		if err.Error() != c.problem {
			c.metrics.reloads.WithLabelValues("error").Inc()
			c.log.Error("cannot reload the tenants and RBAC files; the last valid version stays in effect", "err", err)
		}
		c.problem = err.Error()
		c.metrics.stale.Set(1)
		return err
	}
	if c.current.Load() != before {
		c.metrics.reloads.WithLabelValues("ok").Inc()
	}
	c.problem = ""
	c.metrics.stale.Set(0)
	return nil
}
