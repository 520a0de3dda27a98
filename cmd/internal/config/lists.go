package config

import (
	"errors"
	"slices"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// checkListsApply refuses lists of attributes that limits.file has under a name which is not their tenant's ID.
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
		if problem != "" && meant != "" && !hasListsOf(&file.Of(meant).Ingest, &file.Of(name).Ingest) {
			errs = append(errs, c.keyError("limits.file", "a list of attributes would hide nothing: tenant %s %s", name, problem))
		}
	}
	return errors.Join(errs...)
}

// hasListsOf reports whether the lists of attributes in a have all entries of those in b.
func hasListsOf(a, b *limits.Ingest) bool {
	hasAll := func(list, entries []string) bool {
		return !slices.ContainsFunc(entries, func(entry string) bool { return !slices.Contains(list, entry) })
	}
	return hasAll(a.DropAttributes, b.DropAttributes) && hasAll(a.HashAttributes, b.HashAttributes) && hasAll(a.KeepAttributes, b.KeepAttributes)
}
