// Package peergrpc connects to ingesters in other processes. Client implements peer.Peer over gRPC, Server
// serves a peer.Peer, and Directory holds the clients for the ring's ingesters.
//
//	distributor, ingester, querier ─► Directory ─► Client ══ gRPC ══► Server ─► ingester
//
// Each pair of processes uses one stream for pushes. Many pushes are in flight at once, and responses are
// matched by number. Portions that queue up during a send are batched into the next message. If the stream
// breaks, the outcome of the pushes in flight is unknown.
package peergrpc

import (
	"github.com/clewtrace/clew/internal/cluster/portion"
)

// identityKey is the metadata key that names the intended ingester. An ingester that lost its disk has a
// new identity at the same address.
const identityKey = "clew-ingester"

func identityText(id portion.Identity) string { return id.Name + "/" + id.Incarnation.String() }
