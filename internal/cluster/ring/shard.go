package ring

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Shard returns a view that restricts a tenant to size ingesters (shuffle sharding), so that a tenant that
// overloads its ingesters affects few other tenants. The ingesters are spread evenly across zones, so size
// is rounded up to a multiple of the number of zones. size should not be below the replication factor, and
// 0 means all ingesters.
//
// Every member computes the same shard. When an ingester joins or leaves, at most one ingester in its zone
// changes. Building a shard takes microseconds and Owners takes less than one, so cache the shard as long
// as the view is current.
func (v *View) Shard(tenant string, size int) *View {
	if size <= 0 || size >= len(v.writable) {
		return v
	}
	in, zones := v.byZone(v.writable)
	if size < len(zones) {
		zones = first(zones, size, func(z zone) uint64 { return weight(tenant, z.name, z.single) })
	}
	each := (size + len(zones) - 1) / len(zones)
	out := &View{all: v.all, members: v.members, tokens: v.tokens, tokenOwners: v.tokenOwners, lookup: v.lookup}
	for _, z := range zones {
		out.writable = append(out.writable, first(in[z], each, func(m uint32) uint64 { return weight(tenant, v.members[m].Name) })...)
	}
	slices.Sort(out.writable)
	out.owners = out.ownersOf(out.writable)
	return out
}

// first returns the n elements with the highest weight. Adding an element displaces at most one of them.
func first[T any](all []T, n int, weight func(T) uint64) []T {
	if len(all) <= n {
		return all
	}
	type weighed struct {
		of T
		w  uint64
	}
	list := make([]weighed, len(all))
	for i, e := range all {
		list[i] = weighed{e, weight(e)}
	}
	slices.SortStableFunc(list, func(a, b weighed) int { return cmp.Compare(b.w, a.w) })
	out := make([]T, n)
	for i := range out {
		out[i] = list[i].of
	}
	return out
}

// weight hashes some strings, including the boundaries between them.
func weight(parts ...string) uint64 {
	var h xxhash.Digest
	h.Reset()
	for _, p := range parts {
		_, _ = h.WriteString(p)
		_, _ = h.Write([]byte{0})
	}
	return h.Sum64()
}
