package distributor

import (
	"time"

	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/distributor/usagetracker"
	"github.com/clewtrace/clew/internal/setting"
)

// Config configures the receivers.
type Config struct {
	// MaxRequestBytes limits the size of one request, both compressed and decompressed. If it is not set,
	// its default is lowered to fit max_in_flight_bytes, forward_queue_bytes and
	// ingester.max_portion_bytes. If it is set, their defaults are raised to match it.
	MaxRequestBytes setting.Bytes `yaml:"max_request_bytes" min:"1KiB" max:"512MiB"`
	// MaxInFlightBytes limits the total size of requests that are being received or are waiting for
	// ingesters. Above the limit, a request waits up to PushTimeout and is then refused with a retryable
	// error. Waiting requests that were already read may use the same amount of memory again. The default
	// is lowered to a sixteenth of the memory limit. Log records get a tenth as much in addition.
	MaxInFlightBytes setting.Bytes `yaml:"max_in_flight_bytes" min:"max_request_bytes"`
	// PushTimeout is the timeout for one push to the ingesters.
	PushTimeout time.Duration `yaml:"push_timeout" min:"1ms"`
	// CORSAllowedOrigins lists the browser origins that may send OTLP over HTTP. * matches any sequence of
	// characters. An empty list allows none.
	CORSAllowedOrigins []string `yaml:"cors_allowed_origins"`
	// PacketTenant is the tenant for spans that Jaeger clients send over UDP, because those packets name
	// no tenant. With multitenancy, the UDP ports stay closed unless it is set.
	PacketTenant string `yaml:"packet_tenant"`
	// SamplingFile holds the sampling strategies that are served to Jaeger clients, in the static
	// strategies format of Jaeger's collector. It is reloaded when it changes. If it is not set, clients
	// keep every trace.
	SamplingFile string `yaml:"sampling_file" path:"file"`
	// ForwardFile lists backends that receive copies of accepted spans over OTLP. It is reloaded when it
	// changes.
	ForwardFile string `yaml:"forward_file" path:"file"`
	// ForwardQueueBytes limits the forwarding queue for each backend and tenant. Spans that do not fit are
	// not forwarded.
	ForwardQueueBytes setting.Bytes `yaml:"forward_queue_bytes" min:"max_request_bytes"`
	// UsageMetrics limits the series of /usage_metrics.
	UsageMetrics usagetracker.Config `yaml:"usage_metrics"`
	// Replication configures how spans are replicated to ingesters.
	Replication replicate.Config `yaml:"replication"`
}

// DefaultConfig allows 64 MiB per request, as OTLP recommends, 128 MiB in flight, and 10 s per push.
func DefaultConfig() Config {
	return Config{MaxRequestBytes: 64 << 20, MaxInFlightBytes: 128 << 20, PushTimeout: 10 * time.Second, ForwardQueueBytes: 64 << 20, UsageMetrics: usagetracker.DefaultConfig(), Replication: replicate.DefaultConfig()}
}

// Validate reports the first invalid value and names its key.
func (c *Config) Validate() error { return setting.Check(c) }
