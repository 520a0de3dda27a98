package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/gateway"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/remotewrite"
	"github.com/clewtrace/clew/ruler"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

//go:generate go test -count=1 -run "^(TestReference|TestReasons|TestMetrics)$" . -update

// config is everything that can be configured. The comments of the fields are
// the reference: they go to docs/configuration.md and into what clew config
// prints.
type config struct {
	// Target is what this process does: all, which needs no other process, or parts of a
	// cluster with commas between them: distributor, ingester, frontend, querier,
	// compactor, gateway.
	Target string `yaml:"target" notempty:"true"`
	// DataDir is the folder of all data of the process; it is made if it does
	// not exist.
	DataDir string `yaml:"data_dir" notempty:"true" path:"made"`
	// ListenHost is the address that every port is opened on; 0.0.0.0 is all of
	// them. Only the ports of the gateway have a login.
	ListenHost string `yaml:"listen_host" notempty:"true"`
	// Multitenancy makes every request name its tenant, in the header
	// X-Scope-OrgID. Without it there is one tenant, and the header is ignored.
	Multitenancy bool `yaml:"multitenancy"`
	// LogLevel is the least severe level that is logged. It can be changed while
	// Clew runs: PUT /log_level.
	LogLevel string `yaml:"log_level" oneof:"debug info warn error"`
	// MemoryLimitBytes is the soft limit of the Go heap, as in GOMEMLIMIT. 0
	// stands for GOMEMLIMIT if that is set, else for 90 % of the memory limit of
	// the process's cgroup, else for half of the machine's memory. Budgets that have no
	// value of their own follow it.
	MemoryLimitBytes setting.Bytes `yaml:"memory_limit_bytes" min:"0"`
	// ShutdownDelay is how long a process that clients send to goes on working after it was
	// told to stop, if another one can take its place. /ready is 503 meanwhile: give load
	// balancers the time to see that.
	ShutdownDelay time.Duration `yaml:"shutdown_delay" min:"0s" max:"10m"`
	// Ports are the ports, TCP but for two. 0 takes any free one; -1, where it is allowed,
	// leaves the port closed.
	Ports portsConfig `yaml:"ports"`
	// SelfTracing is about the spans that Clew makes of its own work.
	SelfTracing selfTracingConfig `yaml:"self_tracing"`
	// Limits says what each tenant may do.
	Limits limits.Config `yaml:"limits"`
	// Distributor is what receives spans.
	Distributor distributor.Config `yaml:"distributor"`
	// Ingester is what makes spans durable and cuts them into blocks.
	Ingester ingester.Config `yaml:"ingester"`
	// Gateway lets in clients that have to log in. It is there if it has a
	// tenants_file.
	Gateway gateway.Config `yaml:"gateway"`
	// TLS is that between the components of a cluster.
	TLS tlsConfig `yaml:"tls"`
	// Ring joins the processes of a cluster.
	Ring ring.Config `yaml:"ring"`
	// Storage is about blocks, where they are kept and how they are read.
	Storage stores.Config `yaml:"storage"`
	// Compactor is what merges blocks and deletes old ones.
	Compactor compactor.Config `yaml:"compactor"`
	// Querier is what finds spans for queries.
	Querier querier.Config `yaml:"querier"`
	// Frontend is what answers queries.
	Frontend frontend.Config `yaml:"frontend"`
	// RemoteWrite sends metrics out of spans to Prometheus and its kin.
	RemoteWrite remotewrite.Config `yaml:"remote_write"`
	// Ruler evaluates rules and objectives, and sends their alerts. Frontends do that.
	Ruler ruler.Config `yaml:"ruler"`
	// UI is the web app on the Jaeger port.
	UI uiConfig `yaml:"ui"`

	origins conf.Origins // where values come from that are not the default
}

// portsConfig are the ports that a process opens.
type portsConfig struct {
	// OTLPGRPC takes spans over OTLP, by gRPC.
	OTLPGRPC int `yaml:"otlp_grpc" min:"0" max:"65535"`
	// OTLPHTTP takes spans over OTLP, by HTTP.
	OTLPHTTP int `yaml:"otlp_http" min:"0" max:"65535"`
	// JaegerHTTP takes spans of Jaeger's clients, in thrift by HTTP.
	JaegerHTTP int `yaml:"jaeger_http" min:"-1" max:"65535"`
	// JaegerGRPC takes spans of Jaeger's clients, by gRPC.
	JaegerGRPC int `yaml:"jaeger_grpc" min:"-1" max:"65535"`
	// JaegerCompact takes spans of Jaeger's clients, in UDP packets in the compact protocol.
	JaegerCompact int `yaml:"jaeger_compact" min:"-1" max:"65535"`
	// JaegerBinary is the same in the binary protocol, by UDP too.
	JaegerBinary int `yaml:"jaeger_binary" min:"-1" max:"65535"`
	// Zipkin takes spans of Zipkin's clients, and answers their queries.
	Zipkin int `yaml:"zipkin" min:"-1" max:"65535"`
	// SamplingHTTP tells clients of Jaeger what to sample, by HTTP.
	SamplingHTTP int `yaml:"sampling_http" min:"-1" max:"65535"`
	// SamplingGRPC tells them by gRPC.
	SamplingGRPC int `yaml:"sampling_grpc" min:"-1" max:"65535"`
	// Jaeger serves Jaeger's query API.
	Jaeger int `yaml:"jaeger" min:"0" max:"65535"`
	// JaegerQueryGRPC serves Jaeger's query API by gRPC.
	JaegerQueryGRPC int `yaml:"jaeger_query_grpc" min:"-1" max:"65535"`
	// Tempo serves Tempo's API, /status, /metrics and what else operators need.
	Tempo int `yaml:"tempo" min:"0" max:"65535"`
	// TempoGRPC serves the streaming part of Tempo's API, by gRPC. The port of Tempo's
	// API has it too.
	TempoGRPC int `yaml:"tempo_grpc" min:"0" max:"65535"`
	// Internal is for the other processes of the cluster, by gRPC. It is opened in a
	// ring only, and is not for clients: who reaches it may say whose spans it asks for.
	Internal int `yaml:"internal" min:"0" max:"65535"`
	// Gateway is for clients that log in: spans over OTLP, the UI and all query APIs,
	// below /api/traces/v1/{tenant}.
	Gateway int `yaml:"gateway" min:"0" max:"65535"`
	// GatewayGRPC takes the spans of clients that log in, over OTLP by gRPC.
	GatewayGRPC int `yaml:"gateway_grpc" min:"0" max:"65535"`
	// GatewayInternal serves /metrics, /ready and /status of a gateway, without a login.
	GatewayInternal int `yaml:"gateway_internal" min:"0" max:"65535"`
}

// uiConfig is about the web app on the Jaeger port.
type uiConfig struct {
	// BasePath is the prefix under which clients see the Jaeger port, such as
	// /clew, if a proxy passes it on. Proxies that take it away need no setting.
	BasePath string `yaml:"base_path" notempty:"true"`
	// Path is the folder of a stock build of the Jaeger UI (index.html and
	// static/) to serve in place of Clew's own. Empty: Clew's own.
	Path string `yaml:"path" path:"file"`
	// ConfigFile is the configuration of that Jaeger UI: .json, or .js with a
	// function UIConfig. It is read again when it changes.
	ConfigFile string `yaml:"config_file" path:"file"`
}

// selfTracingConfig is about the spans that Clew makes of its own work.
type selfTracingConfig struct {
	// Enabled makes Clew trace itself.
	Enabled bool `yaml:"enabled"`
	// Tenant gets the spans when multitenancy is on.
	Tenant string `yaml:"tenant"`
	// Endpoint is the host:port of OTLP gRPC that gets the spans of a process without a
	// distributor. Empty: such a process makes none.
	Endpoint string `yaml:"endpoint"`
	// PushRatio is the share of pushes that are traced. Queries always are.
	PushRatio float64 `yaml:"push_ratio" min:"0" max:"1"`
}

func defaultConfig() config {
	return config{
		Target: "all", DataDir: "clew-data", ListenHost: "127.0.0.1", LogLevel: "info", ShutdownDelay: 3 * time.Second,
		Ports:       portsConfig{OTLPGRPC: 4317, OTLPHTTP: 4318, JaegerHTTP: 14268, JaegerGRPC: 14250, JaegerCompact: 6831, JaegerBinary: 6832, Zipkin: 9411, SamplingHTTP: 5778, SamplingGRPC: 5779, Jaeger: 16686, JaegerQueryGRPC: 16685, Tempo: 3200, TempoGRPC: 9095, Internal: 9096, Gateway: 8080, GatewayGRPC: 8090, GatewayInternal: 8081},
		SelfTracing: selfTracingConfig{Enabled: true, Tenant: "clew", PushRatio: 0.01},
		Limits:      limits.DefaultConfig(),
		Distributor: distributor.DefaultConfig(),
		Ingester:    ingester.DefaultConfig(),
		Gateway:     gateway.DefaultConfig(),
		Ring:        ring.DefaultConfig(),
		Querier:     querier.DefaultConfig(),
		Storage:     stores.DefaultConfig(),
		Compactor:   compactor.DefaultConfig(),
		Frontend:    frontend.DefaultConfig(),
		RemoteWrite: remotewrite.DefaultConfig(),
		Ruler:       ruler.DefaultConfig(),
		UI:          uiConfig{BasePath: "/"},
		origins:     conf.Origins{},
	}
}

// validate reports every value that cannot work, by its key, with the limit.
func (c *config) validate() error {
	var errs []error
	for _, v := range setting.CheckAll(c) {
		errs = append(errs, c.named(v.Key, v))
	}
	errs = append(errs, c.checkTarget()...)
	errs = append(errs, c.checkPorts()...)
	if _, err := tenant.Parse(c.SelfTracing.Tenant); err != nil {
		errs = append(errs, c.named("self_tracing.tenant", fmt.Errorf("self_tracing.tenant: %w", err)))
	}
	if to := c.Distributor.PacketTenant; to != "" {
		if _, err := tenant.Parse(to); err != nil {
			errs = append(errs, c.named("distributor.packet_tenant", fmt.Errorf("distributor.packet_tenant: %w", err)))
		}
	}
	for _, v := range c.Storage.Check() {
		v.Key = "storage." + v.Key
		errs = append(errs, c.named(v.Key, v))
	}
	for _, v := range c.Ring.Check() {
		v.Key = "ring." + v.Key
		errs = append(errs, c.named(v.Key, v))
	}
	if c.Ring.Enabled && c.Storage.ClusterID == "" {
		errs = append(errs, c.named("ring.enabled", errors.New("ring.enabled: a ring needs storage.cluster_id, the same for all of its members")))
	}
	for _, v := range c.Limits.Check() {
		v.Key = "limits." + v.Key
		errs = append(errs, c.named(v.Key, v))
	}
	for _, v := range c.Compactor.Check() {
		v.Key = "compactor." + v.Key
		errs = append(errs, c.named(v.Key, v))
	}
	for _, v := range c.Ruler.Check() {
		v.Key = "ruler." + v.Key
		errs = append(errs, c.named(v.Key, v))
	}
	if least := c.Frontend.QueryTimeout + compactor.MinGrace; c.Compactor.Grace < least {
		errs = append(errs, c.named("compactor.grace", fmt.Errorf("compactor.grace: %s is below %s: frontend.query_timeout and 10 minutes", c.Compactor.Grace, least)))
	}
	if !strings.HasPrefix(c.UI.BasePath, "/") {
		errs = append(errs, c.named("ui.base_path", fmt.Errorf("ui.base_path: %q does not begin with a slash", c.UI.BasePath)))
	}
	if c.UI.ConfigFile != "" && c.UI.Path == "" {
		errs = append(errs, c.named("ui.config_file", errors.New("ui.config_file: is for a stock Jaeger UI: set ui.path too")))
	}
	// A request becomes a portion of the log, and must be read back.
	if most := c.Ingester.MaxPortionBytes; c.Distributor.MaxRequestBytes > most {
		errs = append(errs, c.named("distributor.max_request_bytes", fmt.Errorf("distributor.max_request_bytes: %s is above ingester.max_portion_bytes (%s)", c.Distributor.MaxRequestBytes, most)))
	}
	return errors.Join(errs...)
}

// named adds to an error where the value of its key comes from.
func (c *config) named(key string, err error) error {
	if from := c.origins[key]; from != "" {
		return fmt.Errorf("%w (%s)", err, from)
	}
	return err
}
