// Package forward sends copies of accepted spans to other backends over OTLP, for example to the old
// backend during a migration.
package forward

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/reload"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Target is a backend that gets copies.
type Target struct {
	// Name identifies the target in metrics and logs.
	Name string `yaml:"name"`
	// Endpoint is grpc://host:port or grpcs://host:port for OTLP over gRPC, or the whole
	// URL for OTLP over HTTP, such as https://host:4318/v1/traces.
	Endpoint string `yaml:"endpoint"`
	// Tenants lists the tenants whose spans are forwarded. It must be omitted without multitenancy.
	Tenants []tenant.ID `yaml:"tenants"`
	// Headers are sent with every request. With multitenancy, X-Scope-OrgID defaults to the tenant.
	Headers map[string]setting.Secret `yaml:"headers"`
	TLS     TLS                       `yaml:"tls"`
}

// TLS configures TLS for an https or grpcs endpoint.
type TLS struct {
	CAFile   string `yaml:"ca_file"`   // the CA for the target's certificate; empty means the system roots
	CertFile string `yaml:"cert_file"` // the client certificate, whose key is in KeyFile
	KeyFile  string `yaml:"key_file"`
	// ServerName is the name to verify in the certificate. The default is the endpoint's host.
	ServerName string `yaml:"server_name"`

	files string // the files' contents at the last call of config, to detect changes
}

// sameSettings reports whether two targets are equal apart from their tenants.
func (t *Target) sameSettings(as *Target) bool {
	a, b := *t, *as
	a.Tenants, b.Tenants = nil, nil
	return reflect.DeepEqual(a, b)
}

// Read loads a targets file. The error lists every invalid target.
func Read(file string, multitenancy bool) ([]Target, error) {
	doc, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var list struct {
		Targets []Target `yaml:"targets"`
	}
	if err := configfile.Decode(doc, &list, configfile.Environment); err != nil {
		return nil, configfile.In(file, err)
	}
	var errs []error
	seen := map[string]bool{}
	for i := range list.Targets {
		t := &list.Targets[i]
		err := error(nil)
		if !multitenancy {
			if len(t.Tenants) > 0 {
				err = errors.New("has tenants, but multitenancy is off: leave them out, or " + tenant.AdviseMultitenancy)
			}
			t.Tenants = []tenant.ID{tenant.Single}
		}
		if err == nil {
			err = setting.LocateAll(file, &t.TLS.CAFile, &t.TLS.CertFile, &t.TLS.KeyFile)
		}
		if err == nil {
			err = t.check()
		}
		if err == nil && seen[t.Name] {
			err = errors.New("appears twice")
		}
		seen[t.Name] = true
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: target %q: %w", file, t.Name, err))
		}
	}
	return list.Targets, errors.Join(errs...)
}

func (t *Target) check() error {
	if t.Name == "" {
		return errors.New("has no name")
	}
	shown := setting.HideURL(t.Endpoint)
	u, err := url.Parse(t.Endpoint)
	if err != nil { // its text may quote a part of a password
		return fmt.Errorf("endpoint %q is not a valid URL", shown)
	}
	switch u.Scheme {
	case "http", "https":
	case "grpc", "grpcs":
		if u.Port() == "" || u.Path != "" {
			return fmt.Errorf("endpoint %q: want %s://host:port", shown, u.Scheme)
		}
	default:
		return fmt.Errorf("endpoint %q: want a URL that begins with grpc://, grpcs://, http:// or https://", shown)
	}
	if u.Host == "" {
		return fmt.Errorf("endpoint %q has no host", shown)
	}
	if len(t.Tenants) == 0 {
		return errors.New("has no tenants: list the tenants whose spans it receives")
	}
	for _, id := range t.Tenants {
		if _, err := tenant.Parse(string(id)); err != nil {
			return fmt.Errorf("tenant %q: %w", id, err)
		}
	}
	for name, value := range t.Headers {
		trimmed := strings.TrimSpace(string(value)) // a secret often has the line end of the file that it came from
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(trimmed) {
			return errors.New("the name or the value of a header has a character that HTTP does not allow")
		}
		t.Headers[name] = setting.Secret(trimmed)
	}
	slices.Sort(t.Tenants)
	t.Tenants = slices.Compact(t.Tenants)
	_, err = t.TLS.config()
	return err
}

func (c *TLS) config() (*tls.Config, error) {
	out := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.ServerName}
	c.files = ""
	read := func(key, file string) ([]byte, error) {
		pem, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("tls.%s: %w", key, err)
		}
		c.files += string(pem)
		return pem, nil
	}
	if c.CAFile != "" {
		pem, err := read("ca_file", c.CAFile)
		if err != nil {
			return nil, err
		}
		out.RootCAs = x509.NewCertPool()
		if !out.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("tls.ca_file: %s has no certificate", c.CAFile)
		}
	}
	if c.CertFile != "" || c.KeyFile != "" {
		cert, err := read("cert_file", c.CertFile)
		if err != nil {
			return nil, err
		}
		key, err := read("key_file", c.KeyFile)
		if err != nil {
			return nil, err
		}
		pair, err := tls.X509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("tls.cert_file: %w", err)
		}
		out.Certificates = []tls.Certificate{pair}
	}
	return out, nil
}

// Follow reloads the targets file when it or its certificates change, until ctx ends. If the file is
// invalid, the previous targets stay in effect.
func (f *Forwarder) Follow(ctx context.Context, file string, every time.Duration) {
	watcher := reload.Watcher{
		Interval: every,
		Load:     func() error { return f.reload(file) },
		Failed: func(err error) {
			f.o.Logger.Error("cannot reload forwarding targets; the previous ones stay in effect", "err", err)
		},
		Stale: f.m.stale,
	}
	watcher.Run(ctx)
}

func (f *Forwarder) reload(file string) error {
	list, err := Read(file, f.o.Multitenancy)
	if err != nil {
		return err
	}
	changed, err := f.Update(list)
	if changed {
		f.o.Logger.Info("forwarding targets loaded", "targets", len(list))
	}
	return err
}
