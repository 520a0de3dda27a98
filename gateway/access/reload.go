package access

import (
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
)

// snapshot has all tenants of one version of the files. It is immutable.
type snapshot struct {
	tenants     map[string]*TenantAuth
	only        string                   // the name of the tenant; empty if there are several
	realms      map[string][]authn.Login // see realmOf
	clientCerts bool                     // some tenant takes certificates
}

// load reads the files if they have changed. If they cannot be used, the last snapshot stays in
// force.
func (c *Control) load() (changed bool, err error) {
	d, err := c.cfg.read()
	if err != nil {
		return false, err
	}
	changed, err = c.current.Update(func() (*snapshot, error) { return c.newSnapshot(d) }, d.sum[:])
	if changed {
		c.log.Info("tenants and roles read", "tenants", len(c.current.Load().tenants), "roles", len(d.roles.Roles), "bindings", len(d.roles.RoleBindings))
	}
	return changed, err
}

func (c *Control) newSnapshot(d *parsedFiles) (*snapshot, error) {
	old := c.current.Load()
	next := &snapshot{tenants: map[string]*TenantAuth{}}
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
	if len(d.tenants.Tenants) == 1 {
		next.only = d.tenants.Tenants[0].Name
	}
	next.indexRealms()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return next, nil
}

// reloadInterval is how often files are read. Kubernetes updates mounted files within a minute.
const reloadInterval = 10 * time.Second

// Run reads the files again when they have changed, until ctx ends.
func (c *Control) Run(ctx context.Context) { c.watcher.Run(ctx) }

// Reload reloads the files and returns any error in them. It logs a repeated error only once.
func (c *Control) Reload() error { return c.watcher.Reload() }

func (c *Control) reload() error {
	changed, err := c.load()
	if changed {
		c.metrics.reloads.WithLabelValues("ok").Inc()
	}
	return err
}

func (c *Control) reloadFailed(err error) {
	c.metrics.reloads.WithLabelValues("error").Inc()
	c.log.Error("cannot reload the tenants and RBAC files; the last valid version stays in effect", "err", err)
}
