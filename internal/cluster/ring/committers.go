package ring

import (
	"cmp"
	"slices"
)

// Committers returns the live, ACTIVE ingesters that accept forwarded changes of a tenant's manifest, the
// preferred one first. Like First, it uses rendezvous hashing.
func (v *View) Committers(tenant string) []*Instance {
	out := slices.DeleteFunc(v.With(Ingester), func(i *Instance) bool { return i.Topics&ForwardedChanges == 0 })
	weights := make(map[*Instance]uint64, len(out))
	for _, i := range out {
		weights[i] = weight("manifest", tenant, i.Name)
	}
	slices.SortStableFunc(out, func(a, b *Instance) int { return cmp.Compare(weights[b], weights[a]) })
	return out
}
