package remotewrite

// Config says where metrics out of spans are sent.
type Config struct {
	// File lists the receivers of Prometheus's remote write that get metrics out of spans. It is
	// read again when it changes. Empty: nothing is sent.
	File string `yaml:"file" path:"file"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{} }
