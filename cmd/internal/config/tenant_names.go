package config

import (
	"os"
	"slices"
	"sync"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/reload"
	"github.com/clewtrace/clew/storage/tenant"
)

// tenantNames returns the names of tenants in the gateway, by their IDs. A process without the gateway knows only
// those in ruler.tenant_names.
func (c *Config) tenantNames() map[tenant.ID]tenant.ID {
	names := map[tenant.ID]tenant.ID{}
	for id, name := range c.Ruler.TenantNames {
		names[tenant.ID(id)] = tenant.ID(name)
	}
	if c.hasGateway() {
		for _, t := range c.gatewayTenants() {
			names[t.ID] = tenant.ID(t.Name)
		}
	}
	return names
}

// useAliases lets the name of tenant.Single in the gateway stand for its ID. That holds with multitenancy too, so
// that its settings still apply after a second tenant was added.
func (c *Config) useAliases() {
	if !c.hasGateway() && len(c.Ruler.TenantNames) == 0 {
		return
	}
	var mu sync.Mutex
	var known reload.Value[[]tenant.ID]
	known.Store(new([]tenant.ID))
	c.aliases = func() []tenant.ID {
		mu.Lock()
		defer mu.Unlock()
		doc, _ := os.ReadFile(c.Gateway.TenantsFile) // the gateway reports errors
		_, _ = known.Update(func() (*[]tenant.ID, error) { return c.nextAliases(*known.Load()), nil }, doc)
		return *known.Load()
	}
	c.Limits.SetAliases(c.aliases)
	c.Compactor.SetAliases(c.aliases)
}

// nextAliases keeps the earlier names, because a rename must not end a retention or let a password in.
func (c *Config) nextAliases(earlier []tenant.ID) *[]tenant.ID {
	names := c.tenantNames()
	current := names[tenant.Single]
	all := slices.DeleteFunc(slices.Clone(earlier), func(name tenant.ID) bool { return name == current })
	all = slices.Insert(all, 0, current)
	all = slices.DeleteFunc(all, func(name tenant.ID) bool { return name == "" || names[name] != "" }) // an ID stands for itself
	return &all
}

// IsAlias reports whether a name stands for tenant.Single in settings.
func (c *Config) IsAlias(name tenant.ID) bool {
	return slices.Contains(c.aliases.Of(tenant.Single), name)
}

// IngesterConfig returns the ingester's configuration, in which tenants have their IDs.
func (c *Config) IngesterConfig() ingester.Config {
	cfg := c.Ingester
	if slices.ContainsFunc(tenantIDs(cfg.RecoverFromWAL...), c.IsAlias) {
		cfg.RecoverFromWAL = append(slices.Clone(cfg.RecoverFromWAL), string(tenant.Single))
	}
	return cfg
}

func tenantIDs(names ...string) (ids []tenant.ID) {
	for _, name := range names {
		if name != "" {
			ids = append(ids, tenant.ID(name))
		}
	}
	return ids
}
