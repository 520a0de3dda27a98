package ring

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/clewtrace/clew/internal/setting"
)

// Config configures the ring.
type Config struct {
	// Enabled makes the process a member of the ring. A single process needs no ring.
	Enabled bool `yaml:"enabled"`
	// Name is the name of this process. It must be unique in the ring and stay the same across restarts.
	// The default is the name stored in the ingester's data directory, or else the host name. An ingester
	// refuses to start under a name that differs from the stored one.
	Name string `yaml:"name"`
	// Zone is the failure domain of this process, such as a data centre. The replicas of a span are in
	// different zones. If it is empty, the process is a zone of its own.
	Zone string `yaml:"zone"`
	// Port is the TCP and UDP port for gossip. 0 selects any free port.
	Port int `yaml:"port" min:"0" max:"65535"`
	// AdvertiseHost is the host at which other members reach this one. The default is listen_host. If that
	// is 0.0.0.0, it is the address from which this machine reaches the members in join, or else a private address.
	AdvertiseHost string `yaml:"advertise_host"`
	// Join lists members to contact in order to join the ring, as host:port. A host may resolve to several
	// addresses. Leave it empty on the first member.
	Join []string `yaml:"join"`
	// Keys are the gossip encryption keys, each 16, 24 or 32 bytes in base64. The first key encrypts, and
	// all keys decrypt.
	Keys []setting.Secret `yaml:"keys"`
	// ReplicationFactor is the number of ingesters that get each span.
	ReplicationFactor int `yaml:"replication_factor" min:"1" max:"7"`
	// ForgetAfter is how long an unreachable member stays in the ring.
	ForgetAfter time.Duration `yaml:"forget_after" min:"10s"`
}

// DefaultConfig returns the defaults, in which the ring is disabled.
func DefaultConfig() Config {
	return Config{Port: 7946, ReplicationFactor: 3, ForgetAfter: 10 * time.Minute}
}

// Validate reports every invalid value and names its key.
func (c *Config) Validate() error {
	var errs []error
	for _, v := range append(setting.CheckAll(c), c.Check()...) {
		errs = append(errs, v)
	}
	return errors.Join(errs...)
}

// Check reports values that are within their ranges but still invalid.
func (c *Config) Check() (out []*setting.Violation) {
	wrong := func(key, format string, args ...any) {
		out = append(out, &setting.Violation{Key: key, Problem: fmt.Sprintf(format, args...)})
	}
	for _, f := range []struct{ key, value string }{{"name", c.Name}, {"zone", c.Zone}} {
		if !wellFormed(f.value) {
			wrong(f.key, "%.80q is not printable text of at most %d bytes", f.value, maxText)
		}
	}
	for _, addr := range c.Join {
		host, port, err := net.SplitHostPort(addr)
		if n, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || n == 0 || host == "" {
			wrong("join", "%.80q is not host:port, such as ingester-0.example:7946", addr)
		}
	}
	for i, k := range c.Keys {
		if _, err := decodeKey(k); err != nil {
			wrong("keys", "key %d is %v: make one with openssl rand -base64 32", i+1, err)
		}
	}
	return out
}

// MemberName returns Name, or the host name if Name is empty.
func (c *Config) MemberName() (string, error) {
	if c.Name != "" {
		return c.Name, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("find the name of the host, for the ring: %w (set ring.name)", err)
	}
	return host, nil
}

// decodeKey decodes a key. Its errors never include the key.
func decodeKey(k setting.Secret) ([]byte, error) {
	b, err := base64.StdEncoding.DecodeString(string(k))
	if err != nil {
		return nil, errors.New("not in base64")
	}
	if len(b) != 16 && len(b) != 24 && len(b) != 32 {
		return nil, fmt.Errorf("%d bytes long, not 16, 24 or 32", len(b))
	}
	return b, nil
}
