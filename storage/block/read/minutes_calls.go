package read

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
)

// maxNamedPeers is from how many peers on a block may have left out some of their names: FORMAT.md.
const maxNamedPeers = 1 << 14

// Calls implements storage.MinuteCounter. Nothing of it is cached.
func (p *Part) Calls(ctx context.Context) (calls *storage.Calls, ok bool, err error) {
	if ok, err := p.counts(ctx, index.SectionPeers); !ok {
		return nil, false, err
	}
	want := index.Sections(index.SectionCallers, index.SectionPeers, index.SectionNames)
	raw, err := p.b.Sections(ctx, want)
	if err == nil {
		err = withSlot(ctx, func() error {
			x, err := raw.Decode(want)
			if err == nil && !x.Named(index.ScopeSpan, storage.UnindexedPeer) {
				calls, ok = callsOf(x)
			}
			return err
		})
	}
	if err != nil {
		return nil, false, p.b.IndexError(err)
	}
	return calls, ok, nil
}

func callsOf(x *index.Index) (calls *storage.Calls, ok bool) {
	calls, ok = new(storage.Calls), len(x.Peers) < maxNamedPeers
	minutes := func(list []index.MinuteStats) []storage.MinuteCount {
		ok = ok && sumsFit(list)
		return counted(list)
	}
	for _, e := range x.Edges {
		calls.Edges = append(calls.Edges, storage.EdgeMinutes{Client: e.Client, Server: e.Server, Kind: e.Kind, Minutes: minutes(e.Minutes)})
	}
	for _, c := range x.Callers {
		calls.Edges[c.Edge].Callers = minutes(c.Minutes)
	}
	for _, p := range x.Peers {
		calls.Peers = append(calls.Peers, storage.PeerMinutes{Service: p.Service, Kind: p.Kind, Names: p.Names, Minutes: minutes(p.Minutes)})
	}
	return calls, ok
}
