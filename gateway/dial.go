package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"

	"github.com/clewtrace/clew/internal/peerdial"
)

// DialOTLP returns the Dial function for package relay. It connects to a random distributor among those
// that the address resolves to, which spreads the connections.
func (c *UpstreamsConfig) DialOTLP(secure *tls.Config) func(context.Context) (net.Conn, error) {
	return func(ctx context.Context) (net.Conn, error) {
		host, port, err := net.SplitHostPort(c.OTLPGRPC)
		if err != nil {
			return nil, fmt.Errorf("gateway.upstreams.otlp_grpc: %w", err)
		}
		hosts, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil {
			return nil, err
		}
		rand.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
		var errs []error
		for _, h := range hosts {
			conn, err := peerdial.Dial(ctx, "tcp", net.JoinHostPort(h, port))
			if err == nil && secure != nil {
				own := secure.Clone()
				own.NextProtos = []string{"h2"}
				t := tls.Client(conn, own)
				if err = t.HandshakeContext(ctx); err != nil {
					conn.Close()
				}
				conn = t
			}
			if err == nil {
				return conn, nil
			}
			errs = append(errs, err)
		}
		return nil, errors.Join(errs...)
	}
}
