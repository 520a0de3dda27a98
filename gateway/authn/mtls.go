package authn

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/gateway/tenants"
)

// certificates authenticates by the authority of a client's certificate.
type certificates struct{ pool *x509.CertPool }

// MTLS authenticates client certificates signed by a tenant's CA. The subject is the certificate's first
// email address, URI, DNS name or IP address. Its organizational units are the groups.
func MTLS(cfg tenants.MTLS) (Authenticator, error) {
	pool, err := certPool(cfg.CA, cfg.CAPath)
	if err == nil && pool == nil {
		err = errors.New("ca or caPath is missing: it names the CA that signs client certificates")
	}
	if err != nil {
		return nil, fmt.Errorf("mTLS: %w", err)
	}
	return certificates{pool}, nil
}

// Authenticate implements Authenticator.
func (c certificates) Authenticate(_ context.Context, from *Credentials) (*Caller, error) {
	if len(from.Certificates) == 0 {
		return nil, ErrNone
	}
	own, between := from.Certificates[0], x509.NewCertPool()
	for _, cert := range from.Certificates[1:] {
		between.AddCert(cert)
	}
	if _, err := own.Verify(x509.VerifyOptions{Roots: c.pool, Intermediates: between, CurrentTime: now(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
		return nil, refuse("mtls", "the certificate is not signed by this tenant's CA, or is expired or not yet valid")
	}
	name := ""
	switch {
	case len(own.EmailAddresses) > 0:
		name = own.EmailAddresses[0]
	case len(own.URIs) > 0:
		name = own.URIs[0].String()
	case len(own.DNSNames) > 0:
		name = own.DNSNames[0]
	case len(own.IPAddresses) > 0:
		name = own.IPAddresses[0].String()
	default:
		return nil, refuse("mtls", "the certificate has no subject alternative name to identify the caller")
	}
	return &Caller{Subject: name, Groups: own.Subject.OrganizationalUnit, By: "mtls"}, nil
}
