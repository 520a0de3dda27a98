package config

import (
	"errors"
	"slices"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// checkListsApply refuses lists of attributes, and a ban on log records, that limits.file has under a name which is not their tenant's ID.
// Other settings under such a name only get a warning, but these would store what the operator means to hide.
func (c *Config) checkListsApply() error {
	known := c.knownTenants()
	if c.hasGateway() && known.logins == nil { // the gateway reports its invalid file
		return nil
	}
	file := c.limitsFile()
	var errs []error
	for _, name := range file.Listed() {
		meant := tenant.Single
		if known.multitenancy {
			meant = known.ids[name]
		}
		problem := known.problem(name, byAlias)
		if problem != "" && meant != "" && hidesMore(file.Of(name), file.Of(meant), file.Of(unlisted)) {
			errs = append(errs, c.keyError("limits.file", "a setting would hide nothing: tenant %s %s", name, problem))
		}
	}
	return errors.Join(errs...)
}

// unlisted is an ID that no file can name, so it has the limits that all tenants inherit.
const unlisted tenant.ID = "/"

// hidesMore reports whether an entry has a setting to hide data that it does not inherit, and that meant lacks.
func hidesMore(entry, meant, inherited *limits.Limits) bool {
	adds := func(list func(*limits.Limits) []string) bool {
		known := slices.Concat(list(meant), list(inherited))
		return slices.ContainsFunc(list(entry), func(name string) bool { return !slices.Contains(known, name) })
	}
	return adds(func(l *limits.Limits) []string { return l.Ingest.DropAttributes }) ||
		adds(func(l *limits.Limits) []string { return l.Ingest.HashAttributes }) ||
		adds(func(l *limits.Limits) []string { return l.Ingest.KeepAttributes }) ||
		!entry.KeepsLogs() && meant.KeepsLogs() && inherited.KeepsLogs()
}
