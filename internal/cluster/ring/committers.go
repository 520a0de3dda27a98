package ring

import (
	"cmp"
	"slices"
)

// Committers returns Able(Ingester) in the order in which they are asked to commit the changes of a
// tenant's manifest. Like First, it uses rendezvous hashing.
func (v *View) Committers(tenant string) []*Instance {
	out := v.Able(Ingester)
	weights := make(map[*Instance]uint64, len(out))
	for _, i := range out {
		weights[i] = weight("manifest", tenant, i.Name)
	}
	slices.SortStableFunc(out, func(a, b *Instance) int { return cmp.Compare(weights[b], weights[a]) })
	return out
}
