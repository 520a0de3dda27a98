package traffic

import (
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/internal/loadgen/drive"
	"github.com/clewtrace/clew/internal/setting"
)

// targetFlags say where spans are sent, and how.
type targetFlags struct {
	server sharedflags.Server
	target drive.Target
}

const otlpHelp = "host:port or URL that receives OTLP (default localhost:4317, or :4318 over HTTP)"

func (o *targetFlags) register(f *pflag.FlagSet, urlHelp string) {
	o.server.Timeout = 30 * time.Second
	o.server.Register(f, urlHelp)
	f.StringVar(&o.target.Protocol, "protocol", drive.GRPC, "grpc, http/protobuf or http/json")
	f.StringVar(&o.target.Compression, "compression", "none", "none, gzip, zstd or snappy")
	o.target.RetryFor = time.Minute
	f.Var(setting.Duration{To: &o.target.RetryFor}, "retry-for", "how long to retry a refused request")
}

// complete validates the flags and copies them into the target.
func (o *targetFlags) complete(endpoint string) error {
	header, err := o.server.Header()
	if err != nil {
		return err
	}
	o.target.Endpoint, o.target.Timeout, o.target.Headers = endpoint, o.server.Timeout, map[string]string{}
	for key := range header {
		o.target.Headers[strings.ToLower(key)] = header.Get(key) // as gRPC wants them
	}
	if o.server.HasTLSFlags() {
		o.target.TLS, err = o.server.TLS()
		if err != nil {
			return err
		}
	}
	return o.target.Validate()
}
