package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/httphead"
)

// listener is one port and what it serves.
type listener struct {
	name, key string
	socket    socket
	serve     func() error
	// stop refuses new requests and waits for the running ones until ctx ends.
	stop func(ctx context.Context)
}

// socket is what a listener listens on.
type socket interface {
	Addr() net.Addr
	Close() error
}

// portNumbers returns the ports that are open. They differ from the configuration where that has 0.
func (p *process) portNumbers() config.OpenPorts {
	open := config.OpenPorts{}
	for _, l := range p.listeners {
		_, open[l.key], _ = net.SplitHostPort(l.socket.Addr().String()) // a socket's address has a port
	}
	return open
}

// listen opens a TCP port. If the port is in use, the error names the key to change.
func listen(host string, port int, name, key string) (net.Listener, error) {
	addr := net.JoinHostPort(host, strconv.Itoa(port))
	l, err := net.Listen("tcp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, inUse(name, port, host, key)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: listen on %s (key %s): %w", name, addr, key, err)
	}
	return l, nil
}

func inUse(name string, port int, host, key string) error {
	return fmt.Errorf("%s: port %d on %s is in use by another program: stop that one, or choose another port with --set %s=PORT", name, port, host, key)
}

// openHTTP opens a port for an HTTP handler. It uses TLS if certificates are configured and the port is
// not on loopback.
func (p *process) openHTTP(name, key string, port int, h http.Handler) error {
	l, err := listen(p.c.PortHost(key), port, name, key)
	if err == nil {
		h = p.closeOnShutdown(p.guards.protect(key, p.guardTenants(h)))
		secure := p.secure(tls.VerifyClientCertIfGiven)
		if secure != nil {
			h = requireClientCert(h)
		}
		p.listeners = append(p.listeners, newHTTPListener(l, name, key, h, secure, headLimit(p.c)))
	}
	return err
}

// openGRPC is like openHTTP, for a gRPC server.
func (p *process) openGRPC(name, key string, port int, s *grpc.Server) error {
	return p.openGRPCBeside(name, key, port, s, func(string) string {
		return fmt.Sprintf("this port (%s) accepts only gRPC: %s", key, name)
	})
}

// openGRPCBeside is like openGRPC, with a custom error for HTTP/1 requests. toHTTP1 returns the message
// for a path.
func (p *process) openGRPCBeside(name, key string, port int, s *grpc.Server, toHTTP1 func(path string) string) error {
	l, err := listen(p.c.PortHost(key), port, name, key)
	if err == nil {
		if secure := p.secure(tls.RequireAndVerifyClientCert); secure != nil {
			l = tls.NewListener(l, secure)
		}
		p.listeners = append(p.listeners, newGRPCListener(httphead.AnswerHTTP1(l, toHTTP1), name, key, s))
	}
	return err
}

// newHTTPServer returns a server with timeouts for headers, bodies and idle connections.
func newHTTPServer(h http.Handler, secure *tls.Config, limit httphead.Limit) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	protocols.SetHTTP2(true)
	return &http.Server{
		Handler: limit.Handler(h), Protocols: protocols, TLSConfig: secure.Clone(), ConnState: httphead.Track,
		ReadHeaderTimeout: httphead.Timeout, ReadTimeout: 2 * time.Minute, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: limit.Bytes() + httphead.HTTP2Allowance,
	}
}

// newHTTPListener serves a handler, with TLS unless secure is nil.
func newHTTPListener(l net.Listener, name, key string, h http.Handler, secure *tls.Config, limit httphead.Limit) *listener {
	s := newHTTPServer(h, secure, limit)
	return &listener{
		name: name, key: key, socket: l,
		serve: func() error {
			if err := s.Serve(limit.Listener(l, secure)); !errors.Is(err, http.ErrServerClosed) {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		},
		stop: func(ctx context.Context) {
			if s.Shutdown(ctx) != nil {
				s.Close()
			}
		},
	}
}

func newGRPCListener(l net.Listener, name, key string, s *grpc.Server) *listener {
	return &listener{
		name: name, key: key, socket: l,
		serve: func() error {
			if err := s.Serve(l); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		},
		stop: func(ctx context.Context) {
			done := make(chan struct{})
			go func() { s.GracefulStop(); close(done) }()
			select {
			case <-done:
			case <-ctx.Done():
				s.Stop()
				<-done
			}
		},
	}
}

func headLimit(c *config.Config) httphead.Limit {
	return httphead.Limit(min(c.Frontend.MaxURLBytes, 1<<30))
}
