package config

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"

	"github.com/hashicorp/memberlist"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/distributor/forward"
	"github.com/clewtrace/clew/distributor/sampling"
	"github.com/clewtrace/clew/frontend/remotewrite"
	"github.com/clewtrace/clew/internal/cluster/certs"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// ValidateFiles is the second half of the checks, after Validate: the files that the configuration names, and
// what each role of the target needs. A start and --verify-config both run it, so they refuse the same
// configurations, except for CheckSizeLimits. A part that can fail on its configuration alone needs a row here.
//
// It changes nothing and uses no network. It does not check the machine or the stored data, because
// configurations are often verified elsewhere.
func (c *Config) ValidateFiles() error {
	discard := slog.New(slog.DiscardHandler)
	var errs []error
	for _, check := range []struct {
		of  ring.Roles
		run func() error
	}{
		{AllRoles, c.checkHosts},
		{AllRoles, c.checkClusterID},
		{AllRoles, c.checkRing},
		{AllRoles, c.checkSelfTracing},
		{AllRoles, func() error { return c.checkCerts(discard) }},
		{BlockRoles, c.checkDataDir},
		{BlockRoles | LimitedRoles, c.checkBucket},
		{LimitedRoles, func() error { _, err := limits.New(c.Limits, limits.Options{}); return err }},
		{ring.Ingester, func() error { return inSection("ingester.", c.Ingester.Validate()) }},
		{ring.Distributor, func() error { _, err := sampling.New(c.Distributor.SamplingFile, discard); return err }},
		{ring.Distributor, func() error { return c.checkForwarding(discard) }},
		{ring.Distributor, c.checkListsApply},
		{ring.Frontend, func() error { _, err := c.WebApp(http.NotFoundHandler(), "", discard); return err }},
		{ring.Frontend, func() error { _, err := c.checkRuleFiles(); return err }},
		{ring.Frontend, c.checkRemoteWriteFiles},
		{ring.Compactor | ring.Frontend, c.checkRetentionRules},
		{ring.Frontend, c.checkDuties},
		{ring.Gateway, c.GatewayConfig().CheckFiles},
		{ring.Gateway, c.checkUnauthenticatedAccess},
	} {
		if c.Roles()&check.of != 0 {
			errs = append(errs, check.run())
		}
	}
	return errors.Join(errs...)
}

// CheckSizeLimits is not for a start. A server ignores these limits, and raises an alert.
func (c *Config) CheckSizeLimits() error {
	var errs []error
	for _, v := range c.Compactor.IgnoredLimits() {
		errs = append(errs, c.keyError("compactor."+v.Key, "%s", v.Problem))
	}
	return errors.Join(errs...)
}

func inSection(prefix string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s%w", prefix, err)
}

// keyError returns an error about a key, with where its value comes from.
func (c *Config) keyError(key, format string, args ...any) error {
	return c.Named(key, fmt.Errorf(key+": "+format, args...))
}

var hostName = regexp.MustCompile(`^([\w][\w-]{0,62}\.)*[\w][\w-]{0,62}\.?$`)

// checkHosts refuses what can be neither an IP address nor a host name. It resolves nothing.
func (c *Config) checkHosts() error {
	var errs []error
	for _, h := range []struct {
		key, host string
		used      bool
	}{
		{"listen_host", c.ListenHost, true},
		{"gateway.listen_host", c.Gateway.ListenHost, c.hasGateway()},
		{"ring.advertise_host", c.Ring.AdvertiseHost, c.Ring.Enabled},
	} {
		_, err := netip.ParseAddr(h.host)
		if h.used && h.host != "" && err != nil && (!hostName.MatchString(h.host) || onlyDigits.MatchString(h.host)) {
			errs = append(errs, c.keyError(h.key, "%.80q is not an IP address or a host name: write it without a scheme, a port or brackets", h.host))
		}
	}
	return errors.Join(errs...)
}

// onlyDigits matches a mistyped IPv4 address. Some resolvers accept short forms, such as 0 and 127.1.
var onlyDigits = regexp.MustCompile(`^\d+(\.\d+){3,}$`)

// checkClusterID refuses an ID that does not fit into gossip packets, or into the header of a WAL segment.
func (c *Config) checkClusterID() error {
	most := math.MaxInt
	if c.Ring.Enabled {
		most = memberlist.LabelMaxSize
	} else if c.Roles()&ring.Ingester != 0 {
		most = math.MaxUint16
	}
	if n := len(c.Storage.ClusterID); n > most {
		return c.keyError("storage.cluster_id", "has %d bytes: want at most %d", n, most)
	}
	return nil
}

func (c *Config) checkRing() error {
	if !c.Ring.Enabled {
		return nil
	}
	if ip := net.ParseIP(c.ListenHost); c.Ring.AdvertiseHost == "" && ip.IsUnspecified() && ip.To4() == nil {
		return c.keyError("ring.advertise_host", "set the address at which other members reach this one, because listen_host %s is not a usable address", c.ListenHost)
	}
	return nil
}

func (c *Config) checkSelfTracing() error {
	t := &c.SelfTracing
	if !t.Enabled || t.Endpoint == "" || c.Roles()&ring.Distributor != 0 {
		return nil
	}
	conn, err := grpc.NewClient(t.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials())) // which does not connect
	if err != nil {
		return c.keyError("self_tracing.endpoint", "want host:port: %w", err)
	}
	return conn.Close()
}

func (c *Config) checkCerts(log *slog.Logger) error {
	if !c.TLS.Enabled() {
		return nil
	}
	_, err := certs.Open(certs.Files{Cert: c.TLS.CertFile, Key: c.TLS.KeyFile, CA: c.TLS.CAFile}, log)
	return inSection("tls: ", err)
}

// checkDataDir refuses a data directory that is a file or lies below one.
func (c *Config) checkDataDir() error {
	for dir := filepath.Clean(c.DataDir); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if st, err := os.Stat(dir); err == nil && st.IsDir() {
			break
		} else if err == nil {
			return c.keyError("data_dir", "%s is not a folder", dir)
		}
	}
	return nil
}

// checkBucket builds the client of the bucket, which sends no request.
func (c *Config) checkBucket() error {
	if err := c.Storage.CheckFiles(); err != nil || !c.Storage.Shared() {
		return err
	}
	bucket, err := stores.OpenReadOnly(&c.Storage, c.DataDir)
	if err != nil {
		return inSection("storage."+c.Storage.Backend+".", err)
	}
	return bucket.Close()
}

// checkForwarding builds the clients of the backends that get copies of spans. They connect on first use.
func (c *Config) checkForwarding(log *slog.Logger) error {
	if c.Distributor.ForwardFile == "" {
		return nil
	}
	targets, err := forward.Read(c.Distributor.ForwardFile, c.Multitenancy)
	if err == nil {
		var f *forward.Forwarder
		if f, err = forward.New(targets, forward.Options{Multitenancy: c.Multitenancy, Logger: log}); err == nil {
			f.Close(0)
			return nil
		}
	}
	return c.keyError("distributor.forward_file", "%w", err)
}

// checkDuties refuses remote write, rules and notifications on a frontend without a store.
func (c *Config) checkDuties() error {
	var errs []error
	for _, d := range [][2]string{{"remote_write.file", c.RemoteWrite.File}, {"ruler.path", c.Ruler.Path}, {"ruler.receivers_file", c.Ruler.ReceiversFile}} {
		if d[1] != "" && c.Roles()&BlockRoles == 0 && !c.Storage.Shared() {
			errs = append(errs, c.NeedsBucket(d[0]))
		}
	}
	if c.Limits.Findings.Notify && c.Roles()&BlockRoles == 0 && !c.Storage.Shared() {
		errs = append(errs, c.NeedsBucket("limits.findings.notify"))
	}
	return errors.Join(errs...)
}

// NeedsBucket returns the error for a feature that a frontend cannot run without a bucket.
func (c *Config) NeedsBucket(key string) error {
	return c.keyError(key, "the frontend stores this feature's state in the cluster's bucket: set %s", stores.BucketSettings())
}

// checkRemoteWriteFiles checks the settings of remote write and reads the targets file.
func (c *Config) checkRemoteWriteFiles() error {
	if err := c.RemoteWrite.Check(); err != nil {
		return c.Named("remote_write.interval", err)
	}
	if c.RemoteWrite.File == "" {
		return nil
	}
	if _, err := remotewrite.Read(c.RemoteWrite.File, c.Multitenancy); err != nil {
		return c.Named("remote_write.file", fmt.Errorf("remote_write.file: %w", err))
	}
	return nil
}

// checkRetentionRules reads the file of retention rules.
func (c *Config) checkRetentionRules() error {
	if _, err := retentionfile.Open(c.Compactor.RetentionRulesFile, nil); err != nil {
		return c.Named("compactor.retention_rules_file", fmt.Errorf("compactor.retention_rules_file: %w", err))
	}
	return nil
}
