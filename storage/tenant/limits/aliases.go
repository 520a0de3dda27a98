package limits

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"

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
	before, _ := s.merged(file.tenants[tenant.Single])
	named, _ := s.merged(file.tenants[alias])
	joined := valuesOf(file.tenants[tenant.Single])
	added := valuesOf(file.tenants[alias])
	for _, key := range slices.Sorted(maps.Keys(added)) {
		switch {
		case key == "findings.retention" && named.Findings.Retention < before.Findings.Retention:
			warn("%s does not apply, because it would delete incidents sooner: if you want that, write it under %s", key, tenant.Single)
		case key == "findings.retention", joined[key] == nil:
			joined[key] = added[key]
		case key == "ingest.drop_attributes", key == "ingest.hash_attributes": // what either list hides must not be stored
			joined[key] = &yaml.Node{Kind: yaml.SequenceNode, Content: slices.Concat(joined[key].Content, added[key].Content)}
		case !reflect.DeepEqual(valueOf(before, key), valueOf(named, key)):
			warn("%s does not apply, because the same tenant has another value under %s: keep one", key, tenant.Single)
		}
	}
	both := &yaml.Node{Kind: yaml.MappingNode}
	for key, value := range joined {
		both.Content = append(both.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value)
	}
	if _, err := s.merged(both); err != nil {
		warn("the entry does not apply, because it conflicts with that of %s, which is the same tenant: %v", tenant.Single, err)
		return
	}
	file.tenants[tenant.Single] = both
}

// valuesOf returns the values of a valid layer by their full keys, such as ingest.rate_bytes.
func valuesOf(n layer) map[string]*yaml.Node {
	a := newApplying(&Limits{})
	if n != nil {
		a.section("", n)
	}
	return a.values
}

func valueOf(l *Limits, key string) any {
	fields := setting.Fields(l)
	return fields[slices.IndexFunc(fields, func(f setting.Field) bool { return f.Key == key })].Value.Interface()
}
