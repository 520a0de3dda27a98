// Package peerdial opens TCP connections to other processes of Clew that end when the peer drops all packets.
//
// TCP's keepalive does not run while data is unacknowledged, and the kernel retransmits that for a quarter of an hour.
// Pings of HTTP/2 would not help HTTP/1, and gRPC servers close the connections of clients that ping often.
package peerdial

import (
	"context"
	"net"
	"time"
)

// silence is how long a peer may acknowledge nothing. It also ends a connection whose peer reads nothing for as long,
// so it exceeds the 10 s for which a distributor lets a request wait for memory.
const silence = 12 * time.Second

var dialer = net.Dialer{
	Timeout:         5 * time.Second,
	KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: silence / 3, Interval: silence / 3, Count: 2},
	Control:         limitRetransmission,
}

// Dial is net.Dialer.DialContext.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return dialer.DialContext(ctx, network, address)
}
