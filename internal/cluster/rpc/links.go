package rpc

import (
	"maps"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/keepalive"
)

// Links tells which peers this process reaches. It keeps a connection to each, which carries only keepalives, so it
// knows that of a peer that it has stopped calling too. It is not safe for concurrent use.
type Links struct {
	net   *Net
	conns map[string]*grpc.ClientConn // by address
}

// Links returns a Links without connections. The caller must close it.
func (n *Net) Links() *Links { return &Links{net: n, conns: map[string]*grpc.ClientConn{}} }

// Broken returns those of some addresses to which the last attempt to connect has failed, and closes the connections
// to all that are not listed. It does not wait. Call it every second: a peer that drops all packets is then broken
// within 20 s.
func (l *Links) Broken(addresses []string) (broken []string) {
	maps.DeleteFunc(l.conns, func(address string, conn *grpc.ClientConn) bool {
		gone := !slices.Contains(addresses, address)
		if gone {
			_ = conn.Close()
		}
		return gone
	})
	for _, address := range addresses {
		conn := l.conns[address]
		if conn == nil {
			var err error
			conn, err = l.net.dial(address, grpc.WithIdleTimeout(0), grpc.WithReadBufferSize(0), grpc.WithWriteBufferSize(0),
				grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: ping, Timeout: connectTimeout, PermitWithoutStream: true}))
			if err != nil {
				broken = append(broken, address)
				continue
			}
			l.conns[address] = conn
		}
		conn.Connect() // without calls, gRPC does not replace a connection that has ended
		if conn.GetState() == connectivity.TransientFailure {
			broken = append(broken, address)
		}
	}
	return broken
}

// Close closes all connections.
func (l *Links) Close() { l.Broken(nil) }
