package breakdown

import (
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// MarkProxies sets Node.InProxy and Side.ProxyTime. operations has the services of the nodes as they are stored, grouped
// by traffic.ByOperation and traffic.ByReason.
func (a *Answer) MarkProxies(operations []rollups.Series) {
	facts := map[[3]string][]derived.Facts{}
	for i := range operations {
		s := &operations[i]
		k := [3]string{s.Service, shorten.Bytes(s.Operation, maxText), traffic.KindName(s.Kind)}
		facts[k] = append(facts[k], s.Facts)
	}
	isProxy := func(n *Node) bool {
		all := facts[[3]string{n.Service, n.Operation, n.Kind}]
		return slices.ContainsFunc(all, func(f derived.Facts) bool { return f.Has(derived.Proxy) }) &&
			!slices.ContainsFunc(all, func(f derived.Facts) bool { return !f.Has(derived.Proxy | derived.Guessed) })
	}
	for i := range a.Nodes {
		// Without a SERVER span below it, the time of a proxy's span is mostly that of an application that sends none.
		if child := &a.Nodes[i]; child.Parent >= 0 && child.Kind == "server" {
			a.Nodes[child.Parent].InProxy = isProxy(&a.Nodes[child.Parent])
		}
	}
	for i := range a.Nodes {
		if n := &a.Nodes[i]; n.InProxy {
			a.Selection.addProxyTime(n.Selection)
			a.Baseline.addProxyTime(n.Baseline)
		}
	}
}

func (s *Side) addProxyTime(f *Figures) {
	if f != nil {
		s.ProxyTime += f.Critical
	}
}
