package main

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/cmd/internal/commands/configure"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// agreement compares --verify-config with a start that has none of its checks before it, so that each part
// finds what it can find itself.
type agreement struct {
	server  *s3test.Server
	tenants string
	starts  int
}

func newAgreement(t *testing.T) *agreement {
	return &agreement{server: s3test.Start(t), tenants: file(t, "tenants: [{name: a, id: a, tokens: [{subject: s, sha256: "+strings.Repeat("ab", 32)+"}]}]")}
}

// config returns a configuration of a target that works, with some keys changed.
func (a *agreement) config(t *testing.T, target string, sets ...string) (*config.Config, error) {
	a.starts++
	all := []string{"target=" + target, "data_dir=" + t.TempDir(), "shutdown_delay=0s", "ingester.log.min_free_bytes=0", "multitenancy=true"}
	for _, f := range setting.Fields(new(config.Ports)) {
		all = append(all, "ports."+f.Key+"=0")
	}
	roles, err := config.ParseTarget(target)
	if err != nil {
		t.Fatal(err)
	}
	switch target {
	case "gateway":
		all = append(all, "gateway.upstreams.tempo=127.0.0.1:1")
		fallthrough
	case "all":
		all = append(all, "gateway.tenants_file="+a.tenants, "gateway.rbac_file="+file(t, "roles: []"))
	default:
		all = append(all, "ring.enabled=true", "ring.port=0", "storage.cluster_id=test")
		if roles&config.BlockRoles != 0 {
			all = append(all, a.bucket()...)
		}
	}
	var o config.Flags
	cmd := configure.NewCommand()
	o.Sets = append(all, sets...)
	return o.Load(cmd.Flags())
}

func (a *agreement) bucket() []string {
	c := a.server.Config()
	return []string{"storage.backend=s3", fmt.Sprint("storage.prefix=p", a.starts), "storage.s3.endpoint=" + c.Endpoint, "storage.s3.bucket=" + c.Bucket,
		"storage.s3.region=" + c.Region, "storage.s3.access_key_id=" + c.AccessKeyID, "storage.s3.secret_access_key=" + string(c.SecretAccessKey)}
}

// check fails unless both accept a configuration or both refuse it. It returns the error of --verify-config.
func (a *agreement) check(t *testing.T, target string, sets ...string) error {
	t.Helper()
	c, err := a.config(t, target, sets...)
	if err != nil {
		return err // neither gets further
	}
	verified := c.ValidateFiles()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	up := false
	started := run(ctx, c, io.Discard, func(*process) { up = true; stop() })
	if up != (verified == nil) {
		t.Errorf("%s with %.100q:\n--verify-config: %v\nstart: %v", target, sets, verified, started)
	}
	return verified
}

var everyTarget = []string{"all", "distributor", "ingester", "frontend", "querier", "compactor", "gateway"}

func TestVerifyConfigAgreesWithStart(t *testing.T) {
	effort.Require(t, effort.Full)
	a, broken := newAgreement(t), file(t, "{")
	targets, rules := file(t, "targets: []"), file(t, "groups: []")
	for _, target := range everyTarget {
		if err := a.check(t, target); err != nil {
			t.Fatalf("%s: %v", target, err)
		}
	}
	for _, c := range []struct {
		refusing, accepting string
		key                 string // that the error names
		sets                []string
	}{
		{"frontend", "distributor", "remote_write.file", []string{"remote_write.file=" + targets}},
		{"frontend", "distributor", "ruler.path", []string{"multitenancy=false", "ruler.path=" + rules}},
		{"", "frontend", "", append(a.bucket(), "remote_write.file="+targets)},
		{"all", "querier", "remote_write.interval", []string{"remote_write.interval=7s"}},
		{"ingester", "querier", "recover_from_wal", []string{"ingester.recover_from_wal=[a/b]"}},
		{"compactor", "frontend", "data_dir", []string{"data_dir=" + filepath.Join(broken, "data")}},
		{"gateway", "", "listen_host", []string{"listen_host=127.0.0.1:3200"}},
		{"querier", "", "listen_host", []string{"listen_host=[::1]"}},
		{"gateway", "frontend", "gateway.listen_host", []string{"gateway.listen_host=http://localhost"}},
		{"distributor", "gateway", "ring.advertise_host", []string{"ring.advertise_host=127.0.0.1:7946"}},
		{"frontend", "", "ring.advertise_host", []string{"listen_host=::"}},
		{"frontend", "", "storage.cluster_id", []string{"storage.cluster_id=" + strings.Repeat("x", 256)}},
		{"querier", "distributor", "self_tracing.endpoint", []string{"self_tracing.endpoint=%zz"}},
		{"querier", "", "storage.s3.endpoint", []string{"storage.s3.endpoint=http://-bad-:9000"}},
		{"distributor", "frontend", "distributor.forward_file", []string{"distributor.forward_file=" + broken}},
		{"frontend", "ingester", "ui.path", []string{"ui.path=" + t.TempDir()}},
		{"querier", "compactor", "limits.file", []string{"limits.file=" + broken}},
		{"gateway", "distributor", "gateway.tenants_file", []string{"gateway.tenants_file=" + broken}},
	} {
		if c.refusing != "" {
			if err := a.check(t, c.refusing, c.sets...); err == nil || !strings.Contains(err.Error(), c.key) {
				t.Errorf("%s with %q: %v, want an error about %s", c.refusing, c.sets, err, c.key)
			}
		}
		if c.accepting != "" {
			if err := a.check(t, c.accepting, c.sets...); err != nil {
				t.Errorf("%s with %q: %v", c.accepting, c.sets, err)
			}
		}
	}
}

// TestVerifyConfigAgreesOnEveryKey gives each key odd values, for every target. It takes minutes.
// No value is a valid address, so nothing is contacted.
func TestVerifyConfigAgreesOnEveryKey(t *testing.T) {
	effort.Require(t, effort.Soak)
	a, defaults := newAgreement(t), config.Default()
	t.Chdir(t.TempDir())
	texts := []string{"%zz {", "/{a b}", "\x00", "\xff", strings.Repeat("x", 70_000)}
	for _, target := range everyTarget {
		for _, f := range setting.Fields(&defaults) {
			var values []string
			switch kind := f.Value.Kind(); {
			// These name something on the machine or in the bucket, which --verify-config does not look at.
			case f.Section || strings.HasPrefix(f.Key, "ports.") || slices.Contains([]string{"data_dir", "memory_limit_bytes", "ring.port", "storage.prefix"}, f.Key) || strings.HasPrefix(f.Key, "storage.s3."):
			case kind == reflect.String:
				values = texts
			case kind == reflect.Slice:
				for _, text := range texts {
					values = append(values, fmt.Sprintf("[%q]", text))
				}
			case kind == reflect.Map:
				values = []string{`{"%zz {": "1h"}`}
			case kind == reflect.Bool:
				values = []string{fmt.Sprint(!f.Value.Bool())}
			default:
				values = []string{"0", "1", "0s", "1ns"}
			}
			for _, value := range values {
				_ = a.check(t, target, f.Key+"="+value)
			}
		}
	}
}
