package traffic

import (
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// An entry of the roles may name an operation that an upgrade has split, such as graphql.execute. Only span names
// show which operations are its parts, and which have always had their names.

// serviceOperation is an operation of the spans with a service name.
type serviceOperation struct{ service, operation string }

func (r *Reader) renames() derived.Renames {
	return r.rules.Derived.Renames(derived.OldestFormatOfRoles)
}

// findSplits adds to Reader.splits those of some series that may be parts of an operation in the roles. req is their request.
func (q *reading) findSplits(req *rollups.Request, series []rollups.Series) error {
	if len(q.rules.Roles) == 0 {
		return nil
	}
	renames := q.renames()
	split := slices.DeleteFunc(slices.Clone(q.rules.Roles), func(rule limits.RoleRule) bool { return !renames.MaySplit(string(rule.Operation)) })
	named := &rollups.Request{From: req.From, To: req.To, Step: uint32(req.To - req.From), By: rollups.ByService | rollups.ByOperation | rollups.ByName}
	for i := range series {
		k := &series[i].Key
		isPart := func(rule limits.RoleRule) bool { return renames.Split(string(rule.Operation), k.Operation) }
		if _, known := q.splits[serviceOperation{k.Service, k.Operation}]; !known && slices.ContainsFunc(split, isPart) {
			named.Services = append(named.Services, k.Service)
		}
	}
	if len(named.Services) == 0 {
		return nil
	}
	slices.Sort(named.Services)
	named.Services = slices.Compact(named.Services)
	a, err := q.read(named)
	if err != nil {
		return err
	}
	for i := range a.Series {
		k := &a.Series[i].Key
		key := serviceOperation{k.Service, k.Operation}
		former := q.splits[key]
		if renames.Split(k.Name, k.Operation) && !slices.Contains(former, k.Name) {
			former = append(former, k.Name)
		}
		q.splits[key] = former
	}
	return nil
}
