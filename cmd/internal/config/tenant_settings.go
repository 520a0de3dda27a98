package config

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/distributor/forward"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/frontend/remotewrite"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	tenantsfile "github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// naming says by what a setting knows tenants.
type naming int

const (
	byID    naming = iota
	byAlias        // also by tenant.Aliases
	byName         // also by any name in the gateway
)

// The roles that read the limits, and those that read the settings of retention.
const (
	limitsRoles    = LimitedRoles | ring.Compactor
	retentionRoles = ring.Compactor | ring.Frontend
)

// tenantSetting is a key that names tenants, itself or in its file.
type tenantSetting struct {
	key string
	of  ring.Roles
	naming
	// tenants returns none for an invalid file, which its component reports.
	tenants func() []tenant.ID
}

// tenantSettings lists every setting that names tenants, apart from the gateway's own files.
func (c *Config) tenantSettings() []tenantSetting {
	given := func(names ...string) func() []tenant.ID { return func() []tenant.ID { return tenantIDs(names...) } }
	k := &c.Compactor
	all := []tenantSetting{
		{"limits.file", limitsRoles, byAlias, func() []tenant.ID { return c.limitsFile().Listed() }},
		{"compactor.tenant_retention", retentionRoles, byAlias, given(keysOf(k.TenantRetention)...)},
		{"compactor.tenant_rollup_retention", retentionRoles, byAlias, given(keysOf(k.TenantRollupRetention)...)},
		{"compactor.tenant_retention_bytes", retentionRoles, byAlias, given(keysOf(k.TenantRetentionBytes)...)},
		{"compactor.retention_rules_file", retentionRoles, byAlias, func() []tenant.ID { return c.retentionFile().Tenants() }},
		{"ingester.recover_from_wal", ring.Ingester, byAlias, func() []tenant.ID { return withoutPatterns(tenantIDs(c.Ingester.RecoverFromWAL...)) }},
		{"distributor.packet_tenant", ring.Distributor, byID, given(c.Distributor.PacketTenant)},
		{"distributor.forward_file", ring.Distributor, byID, c.forwardedTenants},
		{"remote_write.file", ring.Frontend, byID, c.remoteWriteTenants},
		{"ruler.tenant_names", AllRoles, byID, given(keysOf(c.Ruler.TenantNames)...)},
		{"ruler.path", ring.Frontend, byName, c.tenantsWithRuleFiles},
		{"ruler.receivers_file", ring.Frontend, byName, c.routedTenants},
	}
	if own := c.SelfTracing.Tenant; !c.Multitenancy && own != Default().SelfTracing.Tenant {
		all = append(all, tenantSetting{"self_tracing.tenant", AllRoles &^ ring.Gateway, byID, given(own)})
	}
	return slices.DeleteFunc(all, func(s tenantSetting) bool { return c.Roles()&s.of == 0 })
}

// WarningSources returns what Warnings depends on, apart from the keys. It is much cheaper to read than they are.
func (c *Config) WarningSources() (texts [][]byte) {
	for _, path := range []string{
		c.Gateway.TenantsFile, c.Gateway.RBACFile, c.Limits.File, c.Compactor.RetentionRulesFile,
		c.Distributor.ForwardFile, c.RemoteWrite.File, c.Ruler.ReceiversFile,
	} {
		text, _ := os.ReadFile(path)
		texts = append(texts, text)
	}
	folders, _ := os.ReadDir(c.Ruler.Path)
	return append(texts, fmt.Append(nil, folders))
}

func keysOf[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

func withoutPatterns(ids []tenant.ID) []tenant.ID {
	return slices.DeleteFunc(ids, func(id tenant.ID) bool { return strings.Contains(string(id), "*") })
}

// limitsFile returns nil if the limits are invalid.
func (c *Config) limitsFile() *limits.Source {
	source, _ := limits.New(c.Limits, limits.Options{})
	return source
}

// retentionFile returns nil if there is none, or if it is invalid.
func (c *Config) retentionFile() *retentionfile.File {
	rules, _ := retentionfile.Open(c.Compactor.RetentionRulesFile, nil)
	return rules.File()
}

// rolesFile returns nil if there is none, or if it is invalid.
func (c *Config) rolesFile() *tenantsfile.RBAC {
	doc, _ := os.ReadFile(c.Gateway.RBACFile)
	roles, err := tenantsfile.ParseRBAC(doc)
	if err != nil {
		return nil
	}
	return roles
}

func (c *Config) forwardedTenants() (ids []tenant.ID) {
	targets, _ := forward.Read(c.Distributor.ForwardFile, c.Multitenancy)
	for _, t := range targets {
		ids = append(ids, t.Tenants...)
	}
	return ids
}

func (c *Config) remoteWriteTenants() (ids []tenant.ID) {
	targets, _ := remotewrite.Read(c.RemoteWrite.File, c.Multitenancy)
	for _, t := range targets {
		ids = append(ids, t.Tenants...)
	}
	return withoutPatterns(ids)
}

func (c *Config) tenantsWithRuleFiles() []tenant.ID {
	folders, _ := rulefile.Read(c.Ruler.Path, c.Multitenancy)
	return slices.Collect(maps.Keys(folders))
}

func (c *Config) routedTenants() (ids []tenant.ID) {
	file, err := receivers.Read(c.Ruler.ReceiversFile, c.Multitenancy)
	if err != nil {
		return nil
	}
	for _, r := range file.Routes {
		ids = append(ids, tenantIDs(r.Tenants...)...)
	}
	return withoutPatterns(ids)
}
