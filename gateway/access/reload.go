package access

import (
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
	"github.com/clewtrace/clew/gateway/tenants"
)

// snapshot has all tenants of one version of the files. It is immutable.
type snapshot struct {
	tenants     map[string]*TenantAuth
	only        string                   // the name of the tenant; empty if there are several
	realms      map[string][]authn.Login // see realmOf
	clientCerts bool                     // some tenant takes certificates
	namedGroups authn.NamedGroups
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

const withdrawnWarning = "the changed files are in effect, but the next start will refuse them"

func (c *Control) newSnapshot(d *parsedFiles) (*snapshot, error) {
	old := c.current.Load()
	next := &snapshot{tenants: map[string]*TenantAuth{}, namedGroups: namedGroups(d.roles)}
	rbac := authz.RBAC(d.roles)
	var errs []error
	missing := c.cfg.missingRoles(d)
	if old == nil {
		errs = append(errs, missing)
	} else if missing != nil {
		c.log.Warn(withdrawnWarning, "err", missing)
	}
	for i, t := range d.tenants.Tenants {
		p, err := newTenantAuth(t, d.fileSums[i], old, c.cfg.QueryRBAC, c.logins)
		if err == nil && p.withdrawn != nil {
			c.log.Warn(withdrawnWarning, "err", c.cfg.tenantError(t.Name, p.withdrawn))
		}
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

func namedGroups(roles *tenants.RBAC) authn.NamedGroups {
	var names []string
	for _, b := range roles.RoleBindings {
		for _, s := range b.Subjects {
			if s.Kind == "group" {
				names = append(names, s.Name)
			}
		}
	}
	return authn.NewNamedGroups(names)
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
