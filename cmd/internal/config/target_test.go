package config

import (
	"strings"
	"testing"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/internal/cluster/ring"
)

func TestTarget(t *testing.T) {
	for in, want := range map[string]ring.Roles{"all": AllRoles, "compactor": ring.Compactor, "distributor, ingester": ring.Distributor | ring.Ingester, "querier,all": AllRoles} {
		if got, err := ParseTarget(in); err != nil || got != want {
			t.Errorf("%q: %s, %v", in, got, err)
		}
	}
	for _, in := range []string{"", "ingesters", "ingester,", "ingester querier"} {
		if _, err := ParseTarget(in); err == nil || !strings.Contains(err.Error(), "compactor") {
			t.Errorf("%q: %v", in, err)
		}
	}
}

// TestTargetNeeds covers targets whose required settings are missing.
func TestTargetNeeds(t *testing.T) {
	for _, c := range []struct {
		target string
		change func(*Config)
		want   string // in the error; empty: there is none
	}{
		{"all", func(*Config) {}, ""},
		{"ingestor", func(*Config) {}, "target: \"ingestor\" is not a target: want all, or any of distributor, ingester"},
		{"compactor", func(*Config) {}, "set ring.enabled=true"},
		{"compactor", func(c *Config) { c.Ring.Enabled = true }, "storage.cluster_id"},
		{"compactor", func(c *Config) { c.Ring.Enabled, c.Storage.ClusterID = true, "lab" }, "set storage.backend=s3"},
		{"compactor", func(c *Config) {
			c.Ring.Enabled, c.Storage.ClusterID, c.Storage.Backend, c.Storage.S3.Bucket = true, "lab", "s3", "bucket"
		}, ""},
	} {
		conf := new(Default())
		conf.Target = c.target
		c.change(conf)
		err := conf.Validate()
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", c.target, err, c.want)
		}
	}
	c := Default()
	c.Target, c.origins = "x", conf.Origins{"target": "--target"}
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "(--target)") {
		t.Errorf("does not say where the value comes from: %v", err)
	}
}
