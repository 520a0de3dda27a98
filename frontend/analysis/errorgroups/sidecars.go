package errorgroups

import (
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/engine/errorcount"
)

// FoldSidecars gives the shares and the origins of some groups the names of the services that they belong to. It returns
// the sidecars of those services.
func FoldSidecars(reader *traffic.Reader, groups []*Group) map[string][]string {
	sidecars := map[string][]string{}
	owners := map[string]string{}
	ownerOf := func(name string) string {
		if _, known := owners[name]; !known {
			p := reader.Profile(traffic.Service{Name: name})
			owners[name] = p.Service.Name
			if len(p.Sidecars) > 0 {
				sidecars[p.Service.Name] = p.Sidecars
			}
		}
		return owners[name]
	}
	for _, g := range groups {
		g.Services = foldShares(g.Services, ownerOf)
		g.Operations = foldShares(g.Operations, ownerOf)
		g.Versions = foldShares(g.Versions, ownerOf)
		for i := range g.EchoOf {
			g.EchoOf[i].Service = ownerOf(g.EchoOf[i].Service)
		}
	}
	return sidecars
}

func foldShares(shares []errorcount.Share, ownerOf func(string) string) []errorcount.Share {
	folded := shares[:0]
	for _, s := range shares {
		s.Service = ownerOf(s.Service)
		at := slices.IndexFunc(folded, func(o errorcount.Share) bool {
			return o.Service == s.Service && o.Name == s.Name
		})
		if at < 0 {
			folded = append(folded, s)
			continue
		}
		same := &folded[at]
		same.Count += s.Count
		same.First = min(same.First, s.First)
		same.Last = max(same.Last, s.Last)
	}
	slices.SortStableFunc(folded, func(a, b errorcount.Share) int { return b.Count - a.Count })
	return folded
}
