package gateway

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/gateway/access"
	"github.com/clewtrace/clew/internal/setting"
)

// Config of the gateway.
type Config struct {
	// TenantsFile is the path of a tenants.yaml in Observatorium's format, which lists the tenants and how
	// their users authenticate. It is reloaded when it changes. Empty disables the gateway, and with it
	// all authentication.
	TenantsFile string `yaml:"tenants_file" path:"file"`
	// RBACFile is the path of an rbac.yaml in Observatorium's format, which says who may read and write
	// each tenant's spans. It is reloaded when it changes. A user without a role has no access, unless the
	// tenant uses an authorization hook.
	RBACFile string `yaml:"rbac_file" path:"file"`
	// SingleTenant tells a separate gateway that the other processes run without multitenancy. It then
	// accepts only one tenant, with the ID single-tenant. A gateway in their process does not need it.
	SingleTenant bool `yaml:"single_tenant"`
	// QueryRBAC restricts the readers of a tenant that OpenShift authorizes to the projects that they can
	// see. Spans of other namespaces are redacted. The namespaces of roles and of an authorization hook
	// always apply. With this setting, a hook's answer that names no namespace redacts all spans.
	QueryRBAC bool `yaml:"query_rbac"`
	// ListenHost is the address that the gateway's ports listen on. Empty means the top-level listen_host.
	ListenHost string `yaml:"listen_host"`
	// BasePath is the path prefix under which a proxy exposes the gateway, such as /clew. The proxy may
	// keep or strip the prefix. Empty means no prefix.
	BasePath string `yaml:"base_path"`
	// MaxBodyBytes limits the size of a request body before decompression. If it is not set, it is raised
	// to match distributor.max_request_bytes and frontend.max_upload_bytes. Over gRPC, a separate gateway always
	// allows distributor.max_request_bytes.
	MaxBodyBytes setting.Bytes `yaml:"max_body_bytes" min:"1KiB" max:"1GiB"`
	// TLS encrypts the client-facing ports. Without it, put a proxy that encrypts in front of the gateway.
	TLS TLSConfig `yaml:"tls"`
	// Peers lists the internal ports (ports.gateway_internal) of all gateway replicas, as host:port. A
	// host may resolve to several addresses. The peers choose one gateway to renew each browser session.
	// If it is empty, each gateway renews sessions itself, which logs users out when there are several
	// gateways and refresh tokens are single-use.
	Peers []string `yaml:"peers"`
	// Upstreams are the components to which a standalone gateway forwards authorized requests.
	Upstreams UpstreamsConfig `yaml:"upstreams"`
}

// TLSConfig configures TLS on the client-facing ports.
type TLSConfig struct {
	// CertFile is the PEM file with the certificate and its chain. It is reloaded when it changes. Empty
	// disables TLS.
	CertFile string `yaml:"cert_file" path:"file"`
	// KeyFile is the file with the certificate's private key.
	KeyFile string `yaml:"key_file" path:"file"`
	// MinVersion is the oldest TLS version that clients may use.
	MinVersion string `yaml:"min_version" oneof:"1.2 1.3"`
}

// UpstreamsConfig holds the host:port addresses of the other components. A host may resolve to several
// addresses. Components in the same process need no address.
type UpstreamsConfig struct {
	// OTLPGRPC is the address of the distributors' otlp_grpc port.
	OTLPGRPC string `yaml:"otlp_grpc"`
	// OTLPHTTP is the address of the distributors' otlp_http port.
	OTLPHTTP string `yaml:"otlp_http"`
	// Jaeger is the address of the frontends' jaeger port.
	Jaeger string `yaml:"jaeger"`
	// Tempo is the address of the frontends' tempo port.
	Tempo string `yaml:"tempo"`
}

// DefaultConfig returns a configuration with the gateway disabled.
func DefaultConfig() Config {
	return Config{MaxBodyBytes: 64 << 20, TLS: TLSConfig{MinVersion: "1.2"}}
}

// Enabled reports whether there is a gateway.
func (c *Config) Enabled() bool { return c.TenantsFile != "" }

// access returns the configuration of package access.
func (c *Config) access() access.Config {
	return access.Config{TenantsFile: c.TenantsFile, RBACFile: c.RBACFile, SingleTenant: c.SingleTenant, QueryRBAC: c.QueryRBAC, BasePath: c.base()}
}

// CheckFiles validates the configured files and reports errors by key. It makes no requests, and skips
// settings that work only inside a pod.
func (c *Config) CheckFiles() error {
	if !c.Enabled() {
		return nil
	}
	_, err := c.TLS.ServerTLS(slog.New(slog.DiscardHandler))
	files := c.access()
	return errors.Join(err, files.Check())
}

// base is BasePath without a slash at its end.
func (c *Config) base() string { return strings.TrimRight(c.BasePath, "/") }

var basePathPattern = regexp.MustCompile(`^(/[A-Za-z0-9._~-]*[A-Za-z0-9_~-][A-Za-z0-9._~-]*)*$`) // no part is . or ..

// basePathProblem returns what is wrong with BasePath; empty: nothing.
func (c *Config) basePathProblem() string {
	base := c.base()
	if !basePathPattern.MatchString(base) {
		return fmt.Sprintf("%.80q is not a path of letters, digits and -._~ that begins with a slash", c.BasePath)
	}
	for _, own := range []string{tenantPrefix, "/oidc/", "/openshift/", "/password/"} {
		if base != "" && (strings.HasPrefix(own, base+"/") || strings.HasPrefix(base+"/", own)) {
			return fmt.Sprintf("%.80q conflicts with the gateway's own path %s", c.BasePath, own)
		}
	}
	return ""
}

// Check reports invalid values that the struct tags do not catch.
func (c *Config) Check() (out []*setting.Violation) {
	wrong := func(key, problem string) { out = append(out, &setting.Violation{Key: key, Problem: problem}) }
	if (c.TLS.CertFile == "") != (c.TLS.KeyFile == "") {
		wrong("tls.cert_file", "must be set together with tls.key_file")
	}
	if problem := c.basePathProblem(); problem != "" {
		wrong("base_path", problem)
	}
	for key, addr := range map[string]string{"otlp_grpc": c.Upstreams.OTLPGRPC, "otlp_http": c.Upstreams.OTLPHTTP, "jaeger": c.Upstreams.Jaeger, "tempo": c.Upstreams.Tempo} {
		if _, _, err := net.SplitHostPort(addr); addr != "" && err != nil {
			wrong("upstreams."+key, fmt.Sprintf("%.80q is not host:port", addr))
		}
	}
	for _, addr := range c.Peers {
		host, port, err := net.SplitHostPort(addr)
		if n, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || n == 0 || host == "" {
			wrong("peers", fmt.Sprintf("%.80q is not host:port, such as gateways.example:8081", addr))
		}
	}
	return out
}

// Validate reports every value that cannot work, by its key.
func (c *Config) Validate() error {
	var errs []error
	for _, v := range append(setting.CheckAll(c), c.Check()...) {
		errs = append(errs, v)
	}
	return errors.Join(errs...)
}
