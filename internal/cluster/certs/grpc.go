package certs

import (
	"crypto/tls"
	"net"

	"google.golang.org/grpc/credentials"
)

// member holds the TLS credentials of a process that is both a server and a client of its peers.
type member struct {
	credentials.TransportCredentials // as a client
	server                           credentials.TransportCredentials
}

// Member returns gRPC credentials for mutual TLS between processes that trust the same CAs. name has the
// same meaning as for Client.
func (k *Reloader) Member(name string) credentials.TransportCredentials {
	return &member{credentials.NewTLS(k.Client(name)), credentials.NewTLS(k.Server(tls.VersionTLS12, tls.RequireAndVerifyClientCert))}
}

// ServerHandshake implements credentials.TransportCredentials.
func (m *member) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return m.server.ServerHandshake(c)
}

// Clone implements credentials.TransportCredentials.
func (m *member) Clone() credentials.TransportCredentials {
	return &member{m.TransportCredentials.Clone(), m.server.Clone()}
}
