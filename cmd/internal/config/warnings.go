package config

import (
	"context"
	"fmt"
	"slices"

	tenantsfile "github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/tenant"
)

// Warnings describes the valid settings that do not apply as they are written. It reads the files as they are now.
func (c *Config) Warnings() []string {
	warnings := c.checkRollupRetention()
	known := c.knownTenants()
	if c.hasGateway() && known.logins == nil { // the gateway reports its invalid file
		return warnings
	}
	for _, s := range c.tenantSettings() {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(s.tenants()))) {
			if problem := known.problem(name, s.naming); problem != "" {
				warnings = append(warnings, fmt.Sprintf("%s: tenant %s %s", s.key, name, problem))
			}
		}
	}
	if c.Roles()&limitsRoles != 0 {
		for _, w := range c.limitsFile().AliasWarnings() {
			warnings = append(warnings, "limits.file: "+w)
		}
	}
	if c.Roles()&retentionRoles != 0 {
		warnings = append(warnings, c.Compactor.AliasWarnings(c.retentionFile())...)
	}
	if roles := c.rolesFile(); roles != nil && known.logins != nil {
		for _, w := range roles.Warnings(known.logins) {
			warnings = append(warnings, "gateway.rbac_file: "+w)
		}
	}
	return warnings
}

// knownTenants is what a process knows about the tenants that can exist.
type knownTenants struct {
	multitenancy bool
	// logins is nil unless this process has a gateway, and its file is valid.
	logins []tenantsfile.Tenant
	// names has the names in the gateway by ID, and ids the reverse.
	names, ids map[tenant.ID]tenant.ID
	aliases    []tenant.ID
	// own gets Clew's own spans.
	own tenant.ID
}

func (c *Config) knownTenants() *knownTenants {
	k := &knownTenants{
		multitenancy: c.Multitenancy || c.Roles() == ring.Gateway && !c.Gateway.SingleTenant,
		names:        c.tenantNames(), ids: map[tenant.ID]tenant.ID{}, aliases: c.aliases.Of(tenant.Single), own: tenant.ID(c.SelfTracing.Tenant),
	}
	if c.hasGateway() {
		k.logins = c.gatewayTenants()
	}
	for id, name := range k.names {
		k.ids[name] = id
	}
	return k
}

// problem says why a setting for a tenant does not apply, and what to do. It is empty if the setting can apply.
func (k *knownTenants) problem(name tenant.ID, n naming) string {
	switch {
	case slices.Contains(k.aliases, name) && k.names[tenant.Single] != name:
		return fmt.Sprintf("is no longer the name in the gateway, and stops standing for %s at the next start: write %[1]s", tenant.Single)
	case slices.Contains(k.aliases, name) && (n != byID || !k.multitenancy):
		return ""
	case !k.multitenancy:
		return k.problemWithoutMultitenancy(name)
	case k.names[name] != "", name == k.own:
		return ""
	case k.ids[name] != "" && n == byName:
		return ""
	case k.ids[name] != "":
		return fmt.Sprintf("is a name in the gateway, but this setting takes IDs: write %s", k.ids[name])
	case k.logins != nil:
		return "is not in gateway.tenants_file, so the setting applies to no login: correct the name, or add the tenant"
	}
	return ""
}

func (k *knownTenants) problemWithoutMultitenancy(name tenant.ID) string {
	if name == tenant.Single {
		return ""
	}
	const problem = "cannot exist without multitenancy, so the setting does not apply: "
	if own := k.names[tenant.Single]; own != "" {
		return fmt.Sprintf("%sthe only tenant is named %s", problem, own)
	}
	return fmt.Sprintf("%sif it is meant for all spans, also the stored ones, write %s. If %s is the name in a separate gateway, "+
		"you can instead set ruler.tenant_names: {%[2]s: %[3]s} in every process", problem, tenant.Single, name)
}

// StoredTenants returns the tenants of a store to which a login needs an ID. live has further tenants, whose spans
// are not in the store yet.
func (c *Config) StoredTenants(ctx context.Context, store backend.Store, live []tenant.ID) ([]tenant.ID, error) {
	folders, err := store.Folders(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("list tenants: %w", err)
	}
	ids := []tenant.ID{}
	for _, id := range append(tenantIDs(folders...), live...) {
		_, err := tenant.ParseStored(string(id))
		switch id = id.Owner(); {
		case err != nil, string(id) == c.SelfTracing.Tenant:
		case id == tenant.Single && !c.Multitenancy: // every request reaches it
		default:
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// WarnOfUnreached describes those of some stored tenants that no login of this process's gateway reaches.
func (c *Config) WarnOfUnreached(stored []tenant.ID) (warnings []string) {
	known := c.knownTenants()
	if known.logins == nil {
		return nil
	}
	reached := map[tenant.ID]bool{}
	for _, t := range known.logins {
		reached[t.ID] = true
	}
	for _, id := range stored {
		if reached[id] {
			continue
		}
		warning := fmt.Sprintf("gateway.tenants_file: no login reaches the stored data of tenant %s: give id: %[1]s to the tenant that owns this data, if that has no other", id)
		if !known.multitenancy {
			warning += ", and " + tenant.AdviseMultitenancy
		}
		warning += ". If nobody needs the data, delete that tenant"
		warnings = append(warnings, warning)
	}
	return warnings
}

// unreachedInFolder is WarnOfUnreached for a local store, if this machine has it.
func (c *Config) unreachedInFolder() []string {
	if !c.hasGateway() || c.Storage.Shared() {
		return nil
	}
	store, err := stores.OpenReadOnly(&c.Storage, c.DataDir)
	if err != nil {
		return nil
	}
	defer store.Close()
	stored, _ := c.StoredTenants(context.Background(), store, nil) // a start reports what cannot be read
	return c.WarnOfUnreached(stored)
}
