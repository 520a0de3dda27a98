package main

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/fromtempo"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// runFromTempo runs the command and returns what it printed on each side.
func runFromTempo(t *testing.T, stdin string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	var out, notes bytes.Buffer
	cmd := newRootCommand()
	cmd.SetArgs(append([]string{"config", "from-tempo"}, args...))
	cmd.SetIn(strings.NewReader(stdin))
	cmd.SetOut(&out)
	cmd.SetErr(&notes)
	err = cmd.ExecuteContext(t.Context())
	return out.String(), notes.String(), err
}

// TestFromTempo converts realistic configurations and compares the output with golden files. clew run must
// accept the output, as YAML and as JSON.
func TestFromTempo(t *testing.T) {
	t.Setenv("S3_ACCESS_KEY", "key")
	files, err := filepath.Glob("testdata/tempo/*.yaml")
	if err != nil || len(files) < 5 {
		t.Fatalf("%v, %v", files, err)
	}
	for _, f := range files {
		got, notes, err := runFromTempo(t, "", f)
		if err != nil {
			t.Errorf("%s: %v", f, err)
			continue
		}
		kept := strings.TrimSuffix(f, ".yaml") + ".clew"
		if *update {
			if err := os.WriteFile(kept, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(kept); err != nil || got != string(want) {
			t.Errorf("%s: %v; go test -run TestFromTempo -update keeps what is printed now:\n%s", f, err, got)
		}
		for line := range strings.Lines(notes) {
			if !strings.Contains(got, "# - "+line) {
				t.Errorf("%s: no comment says %s", f, line)
			}
		}
		asJSON, _, err := runFromTempo(t, "", f, "--output", "json")
		if err != nil {
			t.Errorf("%s: %v", f, err)
		}
		var in []string
		for _, text := range []string{got, asJSON} {
			if out, err := clew(t, "run", "--verify-config", "--config", file(t, text)); err != nil || !strings.Contains(out, "configuration is valid") {
				t.Errorf("%s: %v\n%s", f, err, text)
			}
			out, _ := clew(t, "config", "--output", "json", "--config", file(t, text))
			in = append(in, out)
		}
		if in[0] != in[1] {
			t.Errorf("%s: YAML and JSON differ:\n%s\n%s", f, in[0], in[1])
		}
	}
}

// TestFromTempoByKey covers single keys and errors that the sample files lack.
func TestFromTempoByKey(t *testing.T) {
	for in, want := range map[string]string{
		"server: {http_listen_port: 99999}":                                                               "server.http_listen_port: cannot be converted: ports.tempo: 99999 is above the limit of 65535",
		"server:\n  http_listen_port: ${PORT}\n":                                                          "  tempo: ${PORT}\n",
		"server: {http_listen_port: '${PORT:=3200}'}":                                                     "variables are ${NAME} or ${NAME:-default}",
		"compactor: {compaction: {block_retention: 2w}}":                                                  "  retention: 336h\n",
		"overrides: {ingestion_max_attribute_bytes: 5000, max_metrics_duration: 3h}":                      "    max_attribute_bytes: 5000\n",
		"compactor: {compaction: {compacted_block_retention: 1m}}":                                        "compacted_block_retention: cannot be converted: compactor.grace: 1m0s is below 10m30s",
		"{compactor: {compaction: {block_retention: 1h}}, overrides: {block_retention: 2h}}":              "  retention: 2h\n",
		"storage: {trace: {backend: s3}}":                                                                 "storage.trace.backend: cannot be converted: storage.s3.bucket: must not be empty",
		"storage: {trace: {backend: s3, s3: {bucket: bucket, secret_key: hush}}}":                         "storage.trace.backend: cannot be converted: storage.s3.access_key_id: must not be empty",
		"storage: {trace: {backend: s3, s3: {bucket: bucket, hedge_requests_at: 0s, region: eu-west-1}}}": "    region: eu-west-1\n",
		"target: metrics-generator":                                                                       "target: Clew has no such component",
		"target: querier":                                                                                 "target: cannot be converted: target: querier is a part of a cluster",
		"{target: all, multitenancy_enable: true}":                                                        "multitenancy_enable: is not a known key of Tempo 2 or 3",
		"{target: all, \"a\\nb\": {c: hush}}":                                                             `"a\nb": is not a known key`,
		"":                                                                                                "listen_host: 0.0.0.0\n",
	} {
		stdout, notes, err := runFromTempo(t, in, "-")
		if err != nil || !strings.Contains(stdout, want) && !strings.Contains(notes, want) {
			t.Errorf("%s: %v\n%s\nwant %s", in, err, stdout, want)
		}
		if strings.Contains(notes, "hush") {
			t.Errorf("%s: a value is in %s", in, notes)
		}
	}
	for in, want := range map[string]string{
		"spec: {containers: []}": "it has no Tempo keys, only spec",
		"target: [":              "did not find expected",
		"compactor: {compaction: {block_retention: soon}}": `compactor.compaction.block_retention: "soon" is not a duration: Clew would delete blocks after 14 days`,
		"just text":                       "want keys with values",
		"server:\n\tlog_level: info":      "line 2: found a tab",
		"server:\n  log_level:\u00a0info": "line 2: found a no-break space",
		"{target: all, target: a}":        "target appears twice",
	} {
		if _, _, err := runFromTempo(t, in, "-"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", in, err, want)
		}
	}
	if _, _, err := runFromTempo(t, "", filepath.Join(t.TempDir(), "none.yaml")); err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Error(err)
	}
	if _, _, err := runFromTempo(t, "target: all", "-", "--output", "xml"); err == nil {
		t.Error("--output xml accepted")
	}
}

// TestOddTempo checks that unusual values in a Tempo configuration still convert to a valid configuration.
func TestOddTempo(t *testing.T) {
	files, err := filepath.Glob("testdata/tempo/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	seed := testseed.New(t)
	r := rand.New(rand.NewPCG(seed, 0))
	rounds := effort.Size(t, 50, 150)
	for range rounds {
		doc, err := os.ReadFile(files[r.IntN(len(files))])
		if err != nil {
			t.Fatal(err)
		}
		var tree any
		if err := yaml.Unmarshal(doc, &tree); err != nil {
			t.Fatal(err)
		}
		if doc, err = yaml.Marshal(oddValues(r, tree)); err != nil {
			t.Fatal(err)
		}
		out, _, err := runFromTempo(t, string(doc), "-")
		if err != nil {
			continue // nothing of Tempo is left
		}
		valid := config.Default()
		if _, err = conf.Decode(&valid, "converted", []byte(out), func(string) (string, bool) { return "7", true }); err == nil {
			err = valid.Validate()
		}
		if err != nil {
			t.Fatalf("%s\nbecomes\n%s\n%v", doc, out, err)
		}
		if _, _, err := runFromTempo(t, string(doc), "-", "--output", "json"); err != nil {
			t.Fatalf("%s\n%v", out, err)
		}
	}
}

// oddValues replaces some of the values below v.
func oddValues(r *rand.Rand, v any) any {
	odd := []any{"", nil, 0, -1, 1.5, "99999999999999999999", "a\nb # c", "$${X}", "${X:=5}", true, []any{1, "a:b"}, map[string]any{"a": "b"}, "1h", "-5m", "::1", "[::]:70000", "'", "~", "../..", "s3", "all"}
	if r.IntN(15) == 0 {
		return odd[r.IntN(len(odd))]
	}
	switch v := v.(type) {
	case map[string]any:
		for _, k := range slices.Sorted(maps.Keys(v)) {
			v[k] = oddValues(r, v[k])
		}
	case []any:
		for i := range v {
			v[i] = oddValues(r, v[i])
		}
	}
	return v
}

// TestConvertedKeys checks the converted keys against Clew's configuration keys.
func TestConvertedKeys(t *testing.T) {
	d := config.Default()
	keys := map[string]bool{}
	for _, f := range setting.Fields(&d) {
		keys[f.Key] = true
	}
	files, _ := filepath.Glob("testdata/tempo/*.yaml")
	for _, name := range files {
		doc, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		found, err := fromtempo.Convert(doc)
		if err != nil {
			t.Fatal(err)
		}
		for key := range found.Settings {
			if !keys[key] {
				t.Errorf("%s: there is no key %s", name, key)
			}
		}
	}
}

func TestTenantsFromTempo(t *testing.T) {
	const in = `overrides:
  acme: {ingestion: {rate_limit_bytes: 30000000, max_traces_per_user: 5}, compaction: {block_retention: 30d}}
  lab: {ingestion_burst_size_bytes: 1000, max_search_duration: 24h}
  "*": {ingestion: {rate_limit_bytes: 1}}
`
	got, notes, err := runFromTempo(t, in, "--tenants", "-")
	for _, want := range []string{"\nacme:\n  ingest:\n    rate_bytes: 30000000\n", "\nlab:\n  ingest:\n    burst_bytes: 1000\n  query:\n    max_range: 24h\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("%v\n%s\nwant %s", err, got, want)
		}
	}
	for _, want := range []string{"overrides.acme.compaction.block_retention: belongs in the main configuration, or the default retention applies: compactor: {tenant_retention: {acme: 720h}}", "overrides.acme.ingestion.max_traces_per_user: ", "overrides.*: is not a tenant"} {
		if !strings.Contains(notes, want) {
			t.Errorf("%s\nwant %s", notes, want)
		}
	}
	cfg := limits.DefaultConfig()
	cfg.File = file(t, got)
	if _, err := limits.New(cfg, limits.Options{}); err != nil {
		t.Errorf("%v\n%s", err, got)
	}
	if _, _, err := runFromTempo(t, "target: all", "--tenants", "-"); err == nil {
		t.Error("a file without overrides is accepted")
	}
}
