// Package config is Clew's configuration: its keys and defaults, the flags that select it, and its checks.
// Package conf decodes and prints it.
package config

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/remotewrite"
	"github.com/clewtrace/clew/frontend/ruler"
	"github.com/clewtrace/clew/gateway"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/usage"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Config is the whole configuration. The field comments are the reference documentation: they go into
// docs/configuration.md and the output of clew config.
type Config struct {
	// Target selects the components of this process: all, which needs no other process, or a comma-separated
	// list of distributor, ingester, frontend, querier, compactor and gateway.
	Target string `yaml:"target" notempty:"true"`
	// DataDir is the folder for all data of the process. It is created if it does not exist.
	DataDir string `yaml:"data_dir" notempty:"true" path:"made"`
	// ListenHost is the address that the ports listen on; 0.0.0.0 means all interfaces. Only the gateway's
	// ports authenticate clients. Beside a gateway, unauthenticated_access says which other ports are opened.
	ListenHost string `yaml:"listen_host" notempty:"true"`
	// UnauthenticatedAccess is what other machines may use without a login, in a process that runs a gateway
	// and has no tls: none (only probes and metrics), ingest (also the receivers of spans) or all. auto means
	// ingest if the gateway lets nobody send spans. Otherwise Clew asks for a choice before it opens a receiver.
	UnauthenticatedAccess string `yaml:"unauthenticated_access" oneof:"auto none ingest all"`
	// AllowedHosts are the host names under which browsers may reach Clew, such as clew.example.com or
	// *.example.com. IP addresses, localhost and the host of ruler.external_url need no entry. Other clients, and
	// browsers at the gateway, may use any name.
	AllowedHosts []string `yaml:"allowed_hosts"`
	// Multitenancy requires every request to name its tenant in the header X-Scope-OrgID. Without it there is
	// one tenant, and the header is ignored.
	Multitenancy bool `yaml:"multitenancy"`
	// LogLevel is the lowest level that is logged. PUT /log_level changes it at runtime.
	LogLevel string `yaml:"log_level" oneof:"debug info warn error"`
	// MemoryLimitBytes is the soft limit of the Go heap, like GOMEMLIMIT. 0 means GOMEMLIMIT if that is set,
	// otherwise 90 % of the cgroup's memory limit, otherwise half of the machine's memory. Memory budgets that
	// are not set are derived from it.
	MemoryLimitBytes setting.Bytes `yaml:"memory_limit_bytes" min:"0" needsunit:"1MiB"`
	// ShutdownDelay is how long a process that serves clients keeps working after a stop signal, if another
	// process can replace it. /ready answers 503 during that time, so that load balancers can remove it.
	ShutdownDelay time.Duration `yaml:"shutdown_delay" min:"0s" max:"10m"`
	// Ports are the ports to listen on. All but two are TCP. 0 picks a free port; -1, where it is allowed,
	// disables the port.
	Ports Ports `yaml:"ports"`
	// SelfTracing configures the spans that Clew produces about its own work.
	SelfTracing SelfTracing `yaml:"self_tracing"`
	// Limits are the per-tenant limits.
	Limits limits.Config `yaml:"limits"`
	// Distributor receives spans.
	Distributor distributor.Config `yaml:"distributor"`
	// Ingester writes spans to the WAL and builds blocks.
	Ingester ingester.Config `yaml:"ingester"`
	// Gateway authenticates and authorizes clients. It is enabled if tenants_file is set.
	Gateway gateway.Config `yaml:"gateway"`
	// TLS secures the connections between the components of a cluster.
	TLS TLS `yaml:"tls"`
	// Ring connects the processes of a cluster.
	Ring ring.Config `yaml:"ring"`
	// Storage says where blocks are stored and how they are cached.
	Storage stores.Config `yaml:"storage"`
	// Compactor merges blocks and enforces retention.
	Compactor compactor.Config `yaml:"compactor"`
	// Deletion lets clients delete traces.
	Deletion deletion.Config `yaml:"deletion"`
	// Archive limits the traces that users keep beyond their retention.
	Archive archive.Config `yaml:"archive"`
	// Usage configures the Usage page.
	Usage usage.Config `yaml:"usage"`
	// Querier runs queries over blocks and live spans.
	Querier querier.Config `yaml:"querier"`
	// Frontend serves the query APIs.
	Frontend frontend.Config `yaml:"frontend"`
	// RemoteWrite sends span metrics to Prometheus-compatible receivers.
	RemoteWrite remotewrite.Config `yaml:"remote_write"`
	// Ruler evaluates rules and SLOs, and sends their alerts. It runs in frontends.
	Ruler ruler.Config `yaml:"ruler"`
	// Findings detects incidents in the background, to keep them and to send them. It runs in frontends.
	Findings incidents.Config `yaml:"findings"`
	// UI is the web app on the Jaeger port.
	UI UI `yaml:"ui"`

	origins conf.Origins        // the sources of the values that are not defaults
	doubts  map[string][]string // by key: why its value was replaced by a safe one
	aliases tenant.Aliases
}

// Ports are the ports that a process opens.
type Ports struct {
	// OTLPGRPC receives spans over OTLP with gRPC.
	OTLPGRPC int `yaml:"otlp_grpc" min:"0" max:"65535"`
	// OTLPHTTP receives spans over OTLP/HTTP.
	OTLPHTTP int `yaml:"otlp_http" min:"0" max:"65535"`
	// JaegerHTTP receives spans from Jaeger clients, as Thrift over HTTP.
	JaegerHTTP int `yaml:"jaeger_http" min:"-1" max:"65535"`
	// JaegerGRPC receives spans from Jaeger clients over gRPC.
	JaegerGRPC int `yaml:"jaeger_grpc" min:"-1" max:"65535"`
	// JaegerCompact receives spans from Jaeger clients, as Thrift compact over UDP.
	JaegerCompact int `yaml:"jaeger_compact" min:"-1" max:"65535"`
	// JaegerBinary receives spans from Jaeger clients, as Thrift binary over UDP.
	JaegerBinary int `yaml:"jaeger_binary" min:"-1" max:"65535"`
	// Zipkin receives spans from Zipkin clients, and serves Zipkin's query API.
	Zipkin int `yaml:"zipkin" min:"-1" max:"65535"`
	// SamplingHTTP serves Jaeger's remote sampling strategies over HTTP.
	SamplingHTTP int `yaml:"sampling_http" min:"-1" max:"65535"`
	// SamplingGRPC serves Jaeger's remote sampling strategies over gRPC.
	SamplingGRPC int `yaml:"sampling_grpc" min:"-1" max:"65535"`
	// Jaeger serves Jaeger's query API.
	Jaeger int `yaml:"jaeger" min:"0" max:"65535"`
	// JaegerQueryGRPC serves Jaeger's query API over gRPC.
	JaegerQueryGRPC int `yaml:"jaeger_query_grpc" min:"-1" max:"65535"`
	// JaegerStorage serves a Jaeger that uses Clew as its remote storage: queries, and spans over OTLP, on one
	// gRPC port. It is disabled by default. Jaeger's own storage server uses port 17271.
	JaegerStorage int `yaml:"jaeger_storage" min:"-1" max:"65535"`
	// Tempo serves Tempo's API, /status, /metrics and the other operational endpoints.
	Tempo int `yaml:"tempo" min:"0" max:"65535"`
	// TempoGRPC serves Tempo's streaming API over gRPC. The port of Tempo's HTTP API serves it too.
	TempoGRPC int `yaml:"tempo_grpc" min:"0" max:"65535"`
	// Metrics serves only /metrics and /ready, so that a firewall can admit scrapers and probes and nothing else.
	// It is disabled by default.
	Metrics int `yaml:"metrics" min:"-1" max:"65535"`
	// Internal serves the other processes of the cluster over gRPC. It is open only in a ring. Do not expose
	// it to clients: a caller can read the spans of any tenant.
	Internal int `yaml:"internal" min:"0" max:"65535"`
	// Gateway serves authenticated clients under /api/traces/v1/{tenant}: OTLP/HTTP, the UI and all query
	// APIs.
	Gateway int `yaml:"gateway" min:"0" max:"65535"`
	// GatewayGRPC receives spans from authenticated clients over OTLP with gRPC.
	GatewayGRPC int `yaml:"gateway_grpc" min:"0" max:"65535"`
	// GatewayInternal serves /metrics, /ready and /status of a gateway, without authentication.
	GatewayInternal int `yaml:"gateway_internal" min:"0" max:"65535"`
}

// UI configures the web app on the Jaeger port.
type UI struct {
	// BasePath is the URL prefix of the Jaeger port, such as /clew, if a proxy forwards that prefix. Proxies
	// that strip the prefix need no setting.
	BasePath string `yaml:"base_path" notempty:"true"`
	// Path is the folder of a stock Jaeger UI build (index.html and static/) to serve instead of Clew's own
	// UI. Empty: Clew's own UI.
	Path string `yaml:"path" path:"file"`
	// ConfigFile is the configuration of that Jaeger UI: a .json file, or a .js file with a function UIConfig.
	// It is reloaded when it changes.
	ConfigFile string `yaml:"config_file" path:"file"`
}

// SelfTracing configures the spans that Clew produces about its own work.
type SelfTracing struct {
	// Enabled makes Clew trace itself.
	Enabled bool `yaml:"enabled"`
	// Tenant gets the spans when multitenancy is on.
	Tenant string `yaml:"tenant"`
	// Endpoint is the OTLP gRPC host:port that receives the spans of a process without a distributor. Empty:
	// such a process is not traced.
	Endpoint string `yaml:"endpoint"`
	// PushRatio is the share of pushes that are traced. Queries always are.
	PushRatio float64 `yaml:"push_ratio" min:"0" max:"1"`
}

// Default returns the default configuration.
func Default() Config {
	return Config{
		Target: "all", DataDir: "clew-data", ListenHost: "127.0.0.1", UnauthenticatedAccess: "auto", LogLevel: "info", ShutdownDelay: 3 * time.Second,
		Ports:       Ports{OTLPGRPC: 4317, OTLPHTTP: 4318, JaegerHTTP: 14268, JaegerGRPC: 14250, JaegerCompact: 6831, JaegerBinary: 6832, Zipkin: 9411, SamplingHTTP: 5778, SamplingGRPC: 5779, Jaeger: 16686, JaegerQueryGRPC: 16685, JaegerStorage: -1, Tempo: 3200, TempoGRPC: 9095, Metrics: -1, Internal: 9096, Gateway: 8080, GatewayGRPC: 8090, GatewayInternal: 8081},
		SelfTracing: SelfTracing{Enabled: true, Tenant: "clew", PushRatio: 0.01},
		Limits:      limits.DefaultConfig(),
		Distributor: distributor.DefaultConfig(),
		Ingester:    ingester.DefaultConfig(),
		Gateway:     gateway.DefaultConfig(),
		Ring:        ring.DefaultConfig(),
		Querier:     querier.DefaultConfig(),
		Storage:     stores.DefaultConfig(),
		Compactor:   compactor.DefaultConfig(),
		Deletion:    deletion.DefaultConfig(),
		Archive:     archive.DefaultConfig(),
		Usage:       usage.DefaultConfig(),
		Frontend:    frontend.DefaultConfig(),
		RemoteWrite: remotewrite.DefaultConfig(),
		Ruler:       ruler.DefaultConfig(),
		Findings:    incidents.DefaultConfig(),
		UI:          UI{BasePath: "/"},
		origins:     conf.Origins{},
	}
}

// Validate reports every invalid value, with its key and its limit.
func (c *Config) Validate() error {
	var errs []error
	for _, v := range setting.CheckAll(c) {
		errs = append(errs, c.Named(v.Key, v))
	}
	errs = append(errs, c.checkTarget()...)
	errs = append(errs, c.checkPorts()...)
	errs = append(errs, c.checkAllowedHosts()...)
	if _, err := tenant.Parse(c.SelfTracing.Tenant); err != nil {
		errs = append(errs, c.Named("self_tracing.tenant", fmt.Errorf("self_tracing.tenant: %w", err)))
	}
	if to := c.Distributor.PacketTenant; to != "" {
		if _, err := tenant.Parse(to); err != nil {
			errs = append(errs, c.Named("distributor.packet_tenant", fmt.Errorf("distributor.packet_tenant: %w", err)))
		}
	}
	for _, v := range c.Storage.Check() {
		v.Key = "storage." + v.Key
		errs = append(errs, c.Named(v.Key, v))
	}
	for _, v := range c.Ring.Check() {
		v.Key = "ring." + v.Key
		errs = append(errs, c.Named(v.Key, v))
	}
	if c.Ring.Enabled && c.Storage.ClusterID == "" {
		errs = append(errs, c.Named("ring.enabled", errors.New("ring.enabled: a ring needs storage.cluster_id, the same for all of its members")))
	}
	for _, v := range c.Limits.Check() {
		v.Key = "limits." + v.Key
		errs = append(errs, c.Named(v.Key, v))
	}
	for _, v := range c.Compactor.Check() {
		v.Key = "compactor." + v.Key
		errs = append(errs, c.Named(v.Key, v))
	}
	for _, v := range c.Ruler.Check() {
		v.Key = "ruler." + v.Key
		errs = append(errs, c.Named(v.Key, v))
	}
	for _, v := range c.Frontend.Check() {
		v.Key = "frontend." + v.Key
		errs = append(errs, c.Named(v.Key, v))
	}
	if least := c.Frontend.QueryTimeout + compactor.MinGrace; c.Compactor.Grace < least {
		errs = append(errs, c.Named("compactor.grace", fmt.Errorf("compactor.grace: %s is below %s: frontend.query_timeout and 10 minutes", c.Compactor.Grace, least)))
	}
	if !strings.HasPrefix(c.UI.BasePath, "/") {
		errs = append(errs, c.Named("ui.base_path", fmt.Errorf("ui.base_path: %q does not begin with a slash", c.UI.BasePath)))
	}
	if c.UI.ConfigFile != "" && c.UI.Path == "" {
		errs = append(errs, c.Named("ui.config_file", errors.New("ui.config_file: applies only to a stock Jaeger UI: set ui.path too")))
	}
	// A request becomes one WAL record, which must be readable again.
	if most := c.Ingester.MaxPortionBytes; c.Distributor.MaxRequestBytes > most {
		errs = append(errs, c.Named("distributor.max_request_bytes", fmt.Errorf("distributor.max_request_bytes: %s is above ingester.max_portion_bytes (%s)", c.Distributor.MaxRequestBytes, most)))
	}
	return errors.Join(errs...)
}

// Named adds the source of a key's value to an error.
func (c *Config) Named(key string, err error) error {
	if from := c.origins[key]; from != "" {
		return fmt.Errorf("%w (%s)", err, from)
	}
	return err
}

// Origin returns where the value of a key comes from, or "" for a default.
func (c *Config) Origin(key string) string { return c.origins[key] }

// SetOrigin records where the value of a key comes from.
func (c *Config) SetOrigin(key, from string) { c.origins[key] = from }
