package remotewrite

import (
	"fmt"
	"time"
)

// Config says where metrics out of spans are sent, and when.
type Config struct {
	// File lists the receivers of Prometheus's remote write that get metrics out of spans. It is
	// read again when it changes. Empty: nothing is sent.
	File string `yaml:"file" path:"file"`
	// Interval is the time between the samples of a series: a minute, or a whole part of one. Spans
	// are counted by the minute all the same.
	Interval time.Duration `yaml:"interval" min:"1s" max:"1m"`
	// Delay is how long after its end a minute is counted. Spans that come later are in later samples.
	Delay time.Duration `yaml:"delay" min:"0s" max:"30m"`
	// MaxLateness is how long after its start a span may come and still be counted; at most half
	// of the tenant's retention.
	MaxLateness time.Duration `yaml:"max_lateness" min:"10m" max:"720h"`
	// MaxBacklog is how far back samples are made up for after a receiver was away. The spans of
	// earlier minutes are all in the first of them.
	MaxBacklog time.Duration `yaml:"max_backlog" min:"1m" max:"720h"`
	// MaxWait is how long samples wait while some spans cannot be read. Then they go without
	// these, which are counted when they can be.
	MaxWait time.Duration `yaml:"max_wait" min:"0s" max:"24h"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{Interval: time.Minute, Delay: 30 * time.Second, MaxLateness: 72 * time.Hour, MaxBacklog: 3 * time.Hour, MaxWait: 10 * time.Minute}
}

// Check reports a value that is within its limits and cannot work.
func (c *Config) Check() error {
	if c.Interval <= 0 || c.Interval%time.Second != 0 || time.Minute%c.Interval != 0 {
		return fmt.Errorf("remote_write.interval: a minute is no multiple of %s in whole seconds: take 1m, 30s or 15s", c.Interval)
	}
	return nil
}
