package deletion

import "time"

// Config configures deletion. Give it to all processes.
type Config struct {
	// Enabled lets clients delete traces, with clew delete, the HTTP API and Tempo's SubmitRedaction. Only
	// the gateway checks who they are: anyone who can reach the ports of a frontend can then delete.
	Enabled bool `yaml:"enabled"`
	// Deadline is the time after a request within which the data must be removed from all files and objects.
	// A deletion that takes longer stays open and raises an alert.
	Deadline time.Duration `yaml:"deadline" min:"1m" max:"720h"`
	// MaxTraces limits the traces that one query may match. A deletion that matches more fails and deletes
	// nothing. Until the retention has passed, each deleted trace takes 19 bytes in the store, and 3 bytes in
	// the memory of queriers and compactors.
	MaxTraces int `yaml:"max_traces" min:"1" max:"1000000000"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Deadline: 24 * time.Hour, MaxTraces: 30_000_000} }
