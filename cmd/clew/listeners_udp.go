package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"syscall"

	"github.com/clewtrace/clew/distributor"
)

// packetSocket adapts a UDP connection to the socket interface.
type packetSocket struct{ *net.UDPConn }

func (s packetSocket) Addr() net.Addr { return s.LocalAddr() }

// openPackets opens a UDP port for Jaeger's packets.
func (p *process) openPackets(name, key string, port int, packets func(*net.UDPConn) *distributor.UDPReceiver) error {
	host := p.c.PortHost(key)
	at := net.JoinHostPort(host, strconv.Itoa(port))
	addr, err := net.ResolveUDPAddr("udp", at)
	if err != nil {
		return fmt.Errorf("%s: %s: %w", name, at, err)
	}
	conn, err := net.ListenUDP("udp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		return inUse(name, port, host, key)
	}
	if err != nil {
		return fmt.Errorf("%s: listen on %s (key %s): %w", name, at, key, err)
	}
	from, done := packets(conn), make(chan struct{})
	p.listeners = append(p.listeners, &listener{
		name: name, key: key, socket: packetSocket{conn},
		serve: func() error {
			defer close(done)
			if err := from.Serve(); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		},
		stop: func(ctx context.Context) {
			conn.Close()
			select {
			case <-done:
			case <-ctx.Done():
			}
		},
	})
	return nil
}
