package remotewrite

import (
	"fmt"
	"time"
)

// Config says where and when span metrics are sent.
type Config struct {
	// File lists the Prometheus remote write receivers that get span metrics. It is reloaded when it changes.
	// Empty: nothing is sent.
	File string `yaml:"file" path:"file"`
	// Interval is the time between two samples of a series. It must divide a minute. Spans are still counted
	// by the minute.
	Interval time.Duration `yaml:"interval" min:"1s" max:"1m"`
	// Delay is how long Clew waits after a minute has ended before it counts that minute. Spans that arrive
	// later are added to later samples.
	Delay time.Duration `yaml:"delay" min:"0s" max:"30m"`
	// MaxLateness is how long after its start a span may arrive and still be counted. It is capped at half of
	// the tenant's retention, or of its shortest retention rule.
	MaxLateness time.Duration `yaml:"max_lateness" min:"10m" max:"720h"`
	// MaxBacklog is how far back samples are backfilled after a receiver was down. The spans of earlier
	// minutes are all included in the first sample.
	MaxBacklog time.Duration `yaml:"max_backlog" min:"1m" max:"720h"`
	// MaxWait is how long samples wait while some spans cannot be read. Then they are sent without those
	// spans, which are counted once they can be read.
	MaxWait time.Duration `yaml:"max_wait" min:"0s" max:"24h"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{Interval: time.Minute, Delay: 30 * time.Second, MaxLateness: 72 * time.Hour, MaxBacklog: 3 * time.Hour, MaxWait: 10 * time.Minute}
}

// Check reports a value that is within its limits but cannot work.
func (c *Config) Check() error {
	if c.Interval <= 0 || c.Interval%time.Second != 0 || time.Minute%c.Interval != 0 {
		return fmt.Errorf("remote_write.interval: %s does not divide a minute into whole seconds: use 1m, 30s or 15s", c.Interval)
	}
	return nil
}
