package otlpclients

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/bearertokenauthextension"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/exporter/otlpexporter"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/oauth"

	"github.com/clewtrace/clew/gateway"
	"github.com/clewtrace/clew/internal/cluster/certs/certstest"
)

// newIssuer is an OpenID issuer that gives tokens to a client with the right secret.
func newIssuer(t *testing.T) *httptest.Server {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signs, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: key, KeyID: "k"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	answer := func(path string, with func(*http.Request) any) {
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(with(r))
		})
	}
	answer("/.well-known/openid-configuration", func(*http.Request) any {
		return map[string]any{"issuer": s.URL, "jwks_uri": s.URL + "/keys", "token_endpoint": s.URL + "/token", "authorization_endpoint": s.URL + "/auth", "id_token_signing_alg_values_supported": []string{"ES256"}}
	})
	answer("/keys", func(*http.Request) any {
		return jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k", Algorithm: "ES256"}}}
	})
	answer("/token", func(r *http.Request) any {
		if id, secret, _ := r.BasicAuth(); id != "clew" || secret != "hush" || r.FormValue("grant_type") != "client_credentials" {
			return map[string]any{"error": "invalid_client"}
		}
		claims, _ := json.Marshal(map[string]any{"iss": s.URL, "aud": "clew", "sub": "collector", "exp": time.Now().Add(time.Hour).Unix()})
		token, err := signs.Sign(claims)
		if err != nil {
			return map[string]any{"error": err.Error()}
		}
		compact, _ := token.CompactSerialize()
		return map[string]any{"access_token": compact, "token_type": "Bearer", "expires_in": 3600}
	})
	return s
}

// clientCredentials logs in as the Collector's extension oauth2client does, with the same
// library.
type clientCredentials struct {
	component.StartFunc
	component.ShutdownFunc
	clientcredentials.Config
}

func (c *clientCredentials) RoundTripper(base http.RoundTripper) (http.RoundTripper, error) {
	return &oauth2.Transport{Source: c.TokenSource(context.Background()), Base: base}, nil
}

func (c *clientCredentials) PerRPCCredentials() (credentials.PerRPCCredentials, error) {
	return oauth.TokenSource{TokenSource: c.TokenSource(context.Background())}, nil
}

// host has an extension that exporters ask how to log in.
type host struct {
	component.Host
	login component.Component
}

var loginID = component.MustNewID("login")

func (h host) GetExtensions() map[component.ID]component.Component {
	return map[component.ID]component.Component{loginID: h.login}
}

func bearer(t *testing.T, token string) component.Component {
	t.Helper()
	f := bearertokenauthextension.NewFactory()
	cfg := f.CreateDefaultConfig()
	if err := confmap.NewFromStringMap(map[string]any{"token": token}).Unmarshal(cfg); err != nil {
		t.Fatal(err)
	}
	e, err := f.Create(t.Context(), extension.Settings{ID: component.NewID(f.Type()), TelemetrySettings: componenttest.NewNopTelemetrySettings()}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Start(t.Context(), componenttest.NewNopHost()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Shutdown(context.Background()) })
	return e
}

// TestLogins sends spans and a log record through a gateway with the Collector's exporters, which log in with a
// token, by OAuth2 and with a certificate. With a wrong one nothing arrives.
func TestLogins(t *testing.T) {
	ca, others := certstest.New(t), certstest.New(t)
	certificate, key, authority := ca.Write(t, t.TempDir(), ca.Issue(t, x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}))
	pair := func(by *certstest.Authority) map[string]any {
		cert, key, _ := by.Write(t, t.TempDir(), by.Issue(t, x509.Certificate{DNSNames: []string{"collector"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}))
		return map[string]any{"cert_file": cert, "key_file": key}
	}
	issuer := newIssuer(t)
	cfg := gateway.DefaultConfig()
	dir := t.TempDir()
	cfg.TenantsFile, cfg.RBACFile = filepath.Join(dir, "tenants.yaml"), filepath.Join(dir, "rbac.yaml")
	cfg.TLS.CertFile, cfg.TLS.KeyFile = certificate, key
	for file, text := range map[string]string{
		cfg.TenantsFile: fmt.Sprintf("tenants:\n- name: shop\n  id: acme\n  tokens: [{subject: collector, sha256: %x}]\n  oidc: {clientID: clew, clientSecret: hush, issuerURL: '%s'}\n  mTLS: {caPath: '%s'}\n",
			sha256.Sum256([]byte("open-sesame")), issuer.URL, authority),
		cfg.RBACFile: "roles:\n- {name: w, resources: [traces], tenants: [shop], permissions: [write]}\nroleBindings:\n- {name: w, roles: [w], subjects: [{kind: user, name: collector}]}\n",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	secret := func(s string) *clientCredentials {
		return &clientCredentials{Config: clientcredentials.Config{ClientID: "clew", ClientSecret: s, TokenURL: issuer.URL + "/token", AuthStyle: oauth2.AuthStyleInHeader}}
	}
	for name, way := range map[string]struct {
		login component.Component
		tls   map[string]any
		let   bool
	}{
		"token":             {login: bearer(t, "open-sesame"), let: true},
		"wrong token":       {login: bearer(t, "open-barley")},
		"OAuth2":            {login: secret("hush"), let: true},
		"wrong secret":      {login: secret("loud")},
		"certificate":       {tls: pair(ca), let: true},
		"wrong certificate": {tls: pair(others)},
		"nothing":           {},
	} {
		for _, f := range []exporter.Factory{otlpexporter.NewFactory(), otlphttpexporter.NewFactory()} {
			t.Run(name+" "+f.Type().String(), func(t *testing.T) {
				d, got := taken(t)
				log := slog.New(slog.DiscardHandler)
				g, err := gateway.New(cfg, gateway.Options{Logger: log, Upstreams: &gateway.Upstreams{OTLPHTTP: d.NewHTTPHandler()}})
				if err != nil {
					t.Fatal(err)
				}
				secure, err := cfg.TLS.ServerTLS(log)
				if err != nil {
					t.Fatal(err)
				}
				l, err := net.Listen("tcp", "127.0.0.1:0")
				if err != nil {
					t.Fatal(err)
				}
				endpoint := l.Addr().String()
				if f.Type() == otlpexporter.NewFactory().Type() {
					s := grpc.NewServer(append(d.GRPCOptions(), grpc.Creds(credentials.NewTLS(secure)))...)
					d.RegisterOTLP(s, g.AuthorizeExport)
					go s.Serve(l)
					defer s.Stop()
				} else {
					s := &http.Server{Handler: g, TLSConfig: secure}
					go s.ServeTLS(l, "", "")
					defer s.Close()
					endpoint = "https://" + endpoint + "/api/traces/v1/shop"
				}
				tls := map[string]any{"ca_file": authority}
				maps.Copy(tls, way.tls)
				settings := map[string]any{"endpoint": endpoint, "timeout": "1m", "tls": tls, "headers": map[string]any{"X-Scope-OrgID": "shop"},
					"sending_queue": map[string]any{"enabled": false}, "retry_on_failure": map[string]any{"enabled": false}}
				if way.login != nil {
					settings["auth"] = map[string]any{"authenticator": loginID.String()}
				}
				c := f.CreateDefaultConfig()
				if err := confmap.NewFromStringMap(settings).Unmarshal(c); err != nil {
					t.Fatal(err)
				}
				e, err := f.CreateTraces(t.Context(), exporter.Settings{ID: component.NewID(f.Type()), TelemetrySettings: componenttest.NewNopTelemetrySettings()}, c)
				if err != nil {
					t.Fatal(err)
				}
				if err := e.Start(t.Context(), host{componenttest.NewNopHost(), way.login}); err != nil {
					t.Fatal(err)
				}
				err = e.ConsumeTraces(t.Context(), traces())
				if (err == nil) != way.let || (len(got.names()) > 0) != way.let {
					t.Errorf("%v, %d spans arrived", err, len(got.names()))
				}
				if err := e.Shutdown(context.WithoutCancel(t.Context())); err != nil {
					t.Error(err)
				}
				logs, err := f.CreateLogs(t.Context(), settingsOf(f), c)
				if err != nil {
					t.Fatal(err)
				}
				if err := logs.Start(t.Context(), host{componenttest.NewNopHost(), way.login}); err != nil {
					t.Fatal(err)
				}
				err = logs.ConsumeLogs(t.Context(), warning(pcommon.TraceID{1}, 1))
				if (err == nil) != way.let || got.has("acme~logs") != way.let {
					t.Errorf("a log record: %v; it arrived: %t", err, got.has("acme~logs"))
				}
				if err := logs.Shutdown(context.WithoutCancel(t.Context())); err != nil {
					t.Error(err)
				}
			})
		}
	}
}
