package traffic

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/loadgen/drive"
)

// targetFlags say where spans are sent, and how.
type targetFlags struct {
	target        drive.Target
	tenant        string
	headers       []string
	tls, insecure bool
	ca, cert, key string
}

func (o *targetFlags) register(f *pflag.FlagSet) {
	f.StringVar(&o.target.Endpoint, "endpoint", "", "host:port or URL to send to (default localhost:4317, or :4318 over HTTP)")
	f.StringVar(&o.target.Protocol, "protocol", drive.GRPC, "grpc, http/protobuf or http/json")
	f.StringVar(&o.target.Compression, "compression", "none", "none, gzip, zstd or snappy")
	f.StringVar(&o.tenant, "tenant", "", "tenant, sent as X-Scope-OrgID")
	f.StringArrayVar(&o.headers, "header", nil, "key=value to send with each request; repeatable")
	f.BoolVar(&o.tls, "tls", false, "use TLS (an https:// endpoint does, too)")
	f.StringVar(&o.ca, "ca", "", "file with the certificate of the CA to trust; implies --tls")
	f.StringVar(&o.cert, "cert", "", "file with the client's certificate; implies --tls")
	f.StringVar(&o.key, "key", "", "file with the client's private key; implies --tls")
	f.BoolVar(&o.insecure, "insecure-skip-verify", false, "trust any certificate; implies --tls")
	o.target.Timeout = 30 * time.Second
	f.Var(setting.Duration{To: &o.target.Timeout}, "timeout", "timeout of one attempt")
	o.target.RetryFor = time.Minute
	f.Var(setting.Duration{To: &o.target.RetryFor}, "retry-for", "how long to retry a refused request")
}

// complete validates the flags and copies them into the target.
func (o *targetFlags) complete() error {
	o.target.Headers = make(map[string]string)
	for _, h := range o.headers {
		k, v, ok := strings.Cut(h, "=")
		if !ok || k == "" {
			return fmt.Errorf("--header %s: want key=value", h)
		}
		o.target.Headers[k] = v
	}
	if o.tenant != "" {
		o.target.Headers["x-scope-orgid"] = o.tenant
	}
	if o.tls || o.insecure || o.ca+o.cert+o.key != "" {
		var err error
		if o.target.TLS, err = drive.TLSFiles(o.ca, o.cert, o.key, o.insecure); err != nil {
			return err
		}
	}
	return o.target.Validate()
}
