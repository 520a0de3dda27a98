package demo

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/config"
)

// settable are the keys and sections that --set may change. None of them can name a store, a ring or a receiver.
var settable = []string{"ports.", "ui.", "listen_host", "allowed_hosts", "log_level", "self_tracing.enabled"}

var settableText = strings.ReplaceAll(strings.Join(settable, ", "), ".,", ".*,")

// config returns the configuration of the demo, except for its folder. It starts from the defaults, and not from
// what the user has set up for a real Clew.
func (d *demo) config() (*config.Config, error) {
	c := config.Default()
	c.ListenHost = cmp.Or(os.Getenv("CLEW_LISTEN_HOST"), c.ListenHost) // a container is unreachable without it
	c.LogLevel = "warn"
	usual := c.Ports
	c.Ports = freePorts()
	if !d.freePorts {
		c.Ports.Jaeger, c.Ports.Tempo = usual.Jaeger, usual.Tempo
		c.Ports.OTLPGRPC, c.Ports.OTLPHTTP = usual.OTLPGRPC, usual.OTLPHTTP
	}
	// These bound a demo that is left running.
	c.MemoryLimitBytes = 1 << 30
	c.Compactor.Retention, c.Compactor.RetentionBytes = 24*time.Hour, 512<<20
	c.Ingester.Log.SegmentBytes = 8 << 20
	c.Compactor.BlockBytes = 16 << 20 // so that each hour stays a block of its own

	for _, assignment := range d.sets {
		key, err := conf.Set(&c, assignment)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(settable, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
			return nil, fmt.Errorf("--set %s: the demo stays away from real data, and takes only %s. Use clew run for other keys", key, settableText)
		}
		c.SetOrigin(key, "--set")
	}
	return &c, c.Validate()
}

// loaderConfig configures the Clew that takes the shop's history. Nobody knows its ports, and it looks for no
// incidents, so half a history is neither seen nor judged.
func loaderConfig(c config.Config) config.Config {
	c.ListenHost, c.Ports = "127.0.0.1", freePorts()
	c.SelfTracing.Enabled = false
	c.Limits.Findings.Retention = 0
	return c
}
