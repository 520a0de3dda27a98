package limits

import (
	"fmt"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// SetAliases makes the entries of File under these names apply to tenant.Single.
func (c *Config) SetAliases(a tenant.Aliases) { c.aliases = a }

// Listed returns the sorted names under which the overrides file has an entry.
func (s *Source) Listed() []tenant.ID {
	if s == nil {
		return nil
	}
	return s.file.Load().listed
}

// AliasWarnings describes the values under an alias that do not apply.
func (s *Source) AliasWarnings() []string {
	if s == nil {
		return nil
	}
	return s.file.Load().aliasWarnings
}

// joinAlias adds the entry under an alias to that of tenant.Single. Each of them is valid.
func (s *Source) joinAlias(file *overridesFile, alias tenant.ID) {
	if file.tenants[alias] == nil {
		return
	}
	warn := func(format string, args ...any) {
		file.aliasWarnings = append(file.aliasWarnings, fmt.Sprintf("tenant %s: ", alias)+fmt.Sprintf(format, args...))
	}
	before, _ := s.merged(file.of(tenant.Single)...)
	named, _ := s.merged(file.of(alias)...)
	own := settingsOf(file.tenants[tenant.Single])
	added := &yaml.Node{Kind: yaml.MappingNode}
	for _, set := range settingsOf(file.tenants[alias]) {
		key := set.Key
		isList := slices.ContainsFunc(before.Ingest.lists(), func(l list) bool { return l.key == key })
		isNew := !slices.ContainsFunc(own, func(other configfile.Setting) bool { return other.Key == key })
		switch {
		case key == "findings.retention" && named.Findings.Retention < before.Findings.Retention:
			warn("%s does not apply, because it would delete incidents sooner: if you want that, write it under %s", key, tenant.Single)
		case key == "findings.retention", isList, isNew:
			added.Content = append(added.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key, Line: set.Line}, set.Node)
		case !reflect.DeepEqual(valueOf(before, key), valueOf(named, key)):
			warn("%s does not apply, because the same tenant has another value under %s: keep one", key, tenant.Single)
		}
	}
	if _, err := s.merged(file.of(tenant.Single, layer{root: added, origin: fromFile})...); err != nil {
		warn("the entry does not apply, because it conflicts with that of %s, which is the same tenant: %v", tenant.Single, err)
		return
	}
	file.tenants[tenant.Single] = append(file.tenants[tenant.Single], layer{root: added, origin: fromFile})
}

// settingsOf returns the keys that some valid layers set.
func settingsOf(layers []layer) (all []configfile.Setting) {
	for _, d := range layers {
		settings, _ := d.read(&Limits{})
		all = append(all, settings...)
	}
	return all
}

func valueOf(l *Limits, key string) any {
	fields := setting.Fields(l)
	return fields[slices.IndexFunc(fields, func(f setting.Field) bool { return f.Key == key })].Value.Interface()
}
