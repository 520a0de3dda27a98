package read

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
)

// maxNamedPeers is the number of peers from which a block may have dropped some peer names. See FORMAT.md.
const maxNamedPeers = 1 << 14

// Calls returns the edges, callers and peers of a block of format 3. ok is false for other blocks. Queries
// do not use them, because they lack what the semantic conventions need.
func (p *Part) Calls(ctx context.Context) (calls *storage.Calls, ok bool, err error) {
	if ok, err := p.hasFormat3Section(ctx, index.SectionPeers); !ok {
		return nil, false, err
	}
	want := index.Sections(index.SectionCallers, index.SectionPeers, index.SectionMorePeers, index.SectionNames)
	x, _, err := p.b.DecodeSections(ctx, want)
	if err != nil {
		return nil, false, p.b.IndexError(err)
	}
	if x.MorePeers.AllRenamed || !x.Named(index.ScopeSpan, storage.NewerPeerService) {
		calls, ok = callsOf(x)
	}
	return calls, ok, nil
}

func callsOf(x *index.Index) (calls *storage.Calls, ok bool) {
	calls, ok = new(storage.Calls), len(x.Peers) < maxNamedPeers
	minutes := func(list []index.MinuteStats) []storage.MinuteCount {
		ok = ok && sumsFit(list)
		return copyRollup(list)
	}
	for _, e := range x.Edges {
		calls.Edges = append(calls.Edges, storage.EdgeMinutes{Client: e.Client, Server: e.Server, Kind: e.Kind, Minutes: minutes(e.Minutes)})
	}
	for _, c := range x.Callers {
		calls.Edges[c.Edge].Callers = minutes(c.Minutes)
	}
	if x.MorePeers.AllQueued {
		calls.Edges = slices.DeleteFunc(calls.Edges, func(e storage.EdgeMinutes) bool { return e.Kind == kindConsumer })
	}
	for _, p := range slices.Concat(x.Peers, x.MorePeers.Renamed, x.MorePeers.Queued) {
		calls.Peers = append(calls.Peers, storage.PeerMinutes{Service: p.Service, Kind: p.Kind, Names: p.Names, Minutes: minutes(p.Minutes)})
	}
	if !ok || !takeOutRenamed(calls.Peers[:len(x.Peers)], calls.Peers[len(x.Peers):][:len(x.MorePeers.Renamed)]) {
		return nil, false
	}
	return calls, true
}

const kindConsumer = 5 // as OTLP numbers it

// takeOutRenamed subtracts from peers the spans that are counted under another name in renamed. It returns
// false if peers does not contain them.
func takeOutRenamed(peers, renamed []storage.PeerMinutes) bool {
	for _, p := range renamed {
		p.Names[storage.PeerService] = ""
		at, found := slices.BinarySearchFunc(peers, p, func(a, b storage.PeerMinutes) int {
			return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Kind, b.Kind), slices.Compare(a.Names[:], b.Names[:]))
		})
		if !found || !subtract(peers[at].Minutes, p.Minutes) {
			return false
		}
	}
	return true
}
