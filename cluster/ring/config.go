package ring

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/clewtrace/clew/storage/setting"
)

// Config of the ring.
type Config struct {
	// Enabled makes the process a member of the ring. One process alone needs none.
	Enabled bool `yaml:"enabled"`
	// Name is that of this process, unique in the ring, and the same after each
	// restart. Empty: the name stored in an ingester's data directory, or else the
	// name of the host. An ingester refuses to start under another name than the
	// stored one.
	Name string `yaml:"name"`
	// Zone is what fails together with this process, such as a data centre. Replicas
	// of a span are in different zones. Empty: a zone of its own.
	Zone string `yaml:"zone"`
	// Port is for gossip, TCP and UDP. 0 takes any free one.
	Port int `yaml:"port" min:"0" max:"65535"`
	// AdvertiseHost is where the other members reach this one. Empty: listen_host, or
	// the first private address if that is 0.0.0.0.
	AdvertiseHost string `yaml:"advertise_host"`
	// Join are members to ask for the ring, as host:port. A host may stand for
	// several. Empty: this is the first one.
	Join []string `yaml:"join"`
	// Keys encrypt gossip, each 16, 24 or 32 bytes in base64. The first one encrypts;
	// all of them decrypt.
	Keys []setting.Secret `yaml:"keys"`
	// ReplicationFactor is the number of ingesters that get each span.
	ReplicationFactor int `yaml:"replication_factor" min:"1" max:"7"`
	// ForgetAfter is how long a member that is gone keeps its place.
	ForgetAfter time.Duration `yaml:"forget_after" min:"10s"`
}

// DefaultConfig is no ring.
func DefaultConfig() Config {
	return Config{Port: 7946, ReplicationFactor: 3, ForgetAfter: 10 * time.Minute}
}

// Validate reports every value that cannot work, by its key.
func (c *Config) Validate() error {
	var errs []error
	for _, v := range append(setting.CheckAll(c), c.Check()...) {
		errs = append(errs, v)
	}
	return errors.Join(errs...)
}

// Check reports the values that are within their limits and cannot work.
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

// MemberName is Name, or the name of the host.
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

// decodeKey reads a key. Errors do not repeat it.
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
