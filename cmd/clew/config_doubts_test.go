package main

import (
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/setting"
)

// removingSetting governs the removal or replacement of data. The other fields say what a server makes of
// the values 0, 6 and 6m: the value in effect, "refused", or "doubted as" the value in effect.
type removingSetting struct{ key, zero, noUnit, months string }

const (
	refused   = "refused"
	sixMonths = "doubted as 4392h"
)

// In all of them, 0 is documented: it means "forever" or "no limit", or turns the feature off.
var removingSettings = []removingSetting{
	{"compactor.retention", "0s", refused, sixMonths},
	{"compactor.tenant_retention", "0s", refused, sixMonths},
	{"compactor.rollup_retention", "0s", refused, sixMonths},
	{"compactor.tenant_rollup_retention", "0s", refused, sixMonths},
	{"compactor.retention_rules_delay", "0s", refused, "doubted as 24h"},
	{"compactor.min_retention", "0s", refused, "doubted as 1h"},
	{"compactor.grace", refused, refused, refused},
	{"limits.findings.retention", "0s", refused, sixMonths},
	{"findings.max_bytes", refused, refused, refused},
	{"ruler.history.retention", refused, refused, sixMonths},
	{"ruler.history.max_alerts", "0", "6", refused},
	{"limits.ingest.max_attribute_bytes", "0", "doubted as 0", "6000000"},
	// A heap limit of a few bytes stalls the process.
	{"memory_limit_bytes", "0", "doubted as 0", "6000000"},
	// These remove nothing that is stored. The client is told what they refuse.
	{"limits.ingest.max_span_age", "0s", refused, "6m"},
	{"limits.ingest.max_span_ahead", "0s", refused, "6m"},
	{"archive.max_traces", "0", "6", refused},
	{"archive.max_bytes", refused, "6", "6000000"},
	{"limits.ingest.drop_attributes", refused, refused, refused},
	{"limits.ingest.hash_attributes", refused, refused, refused},
	{"limits.ingest.keep_attributes", refused, refused, refused},
}

func loadWith(args ...string) (*config.Config, error) {
	var o config.Flags
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	o.Register(f)
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	return o.Load(f)
}

func fieldOf(c *config.Config, key string) setting.Field {
	fields := setting.Fields(c)
	return fields[slices.IndexFunc(fields, func(f setting.Field) bool { return f.Key == key })]
}

// asElement puts a value into the list or map that a field takes, if it takes one.
func asElement(f setting.Field, value string) string {
	switch f.Value.Kind() {
	case reflect.Map:
		return "{acme: " + value + "}"
	case reflect.Slice:
		return "[" + value + "]"
	}
	return value
}

// fileWithKey returns a configuration file with one key.
func fileWithKey(key, value string) string {
	return "{" + strings.ReplaceAll(key, ".", ": {") + ": " + value + strings.Repeat("}", 1+strings.Count(key, "."))
}

// outcome says what a server makes of some flags, in the terms of removingSetting.
func outcome(t *testing.T, key string, args ...string) string {
	t.Helper()
	c, err := loadWith(args...)
	if err != nil {
		if !strings.Contains(err.Error(), key) {
			t.Errorf("%v: the error does not name %s: %v", args, key, err)
		}
		return refused
	}
	value := strings.Trim(strings.TrimPrefix(conf.Text(fieldOf(c, key).Value), "{acme: "), "{}")
	if err = errors.Join(c.Doubtful()...); err == nil {
		return value
	}
	if text := err.Error(); !strings.Contains(text, key) || !strings.Contains(text, "Until then, a server") {
		t.Errorf("%v: %v", args, err)
	}
	return "doubted as " + value
}

func TestSlipsInSettingsThatRemoveData(t *testing.T) {
	t.Setenv("EMPTY", "")
	for _, s := range removingSettings {
		field := fieldOf(new(config.Config), s.key)
		for value, want := range map[string]string{"0": s.zero, "6": s.noUnit, "6m": s.months, `"${UNSET_IN_THIS_TEST:-6m}"`: s.months, "-6m": refused,
			"null": refused, `""`: refused, `"${EMPTY}"`: refused, `"${UNSET_IN_THIS_TEST}"`: refused} {
			element := asElement(field, value)
			if got := outcome(t, s.key, "--config", file(t, fileWithKey(s.key, element))); got != want {
				t.Errorf("%s: %s in a file is %s, want %s", s.key, element, got, want)
			}
			if element == value {
				element = strings.Trim(value, `"`) // --set takes a single value literally
			}
			if strings.Contains(value, "$") { // and expands nothing
				continue
			}
			if got := outcome(t, s.key, "--set", s.key+"="+element); got != want {
				t.Errorf("--set %s=%s is %s, want %s", s.key, element, got, want)
			}
		}
	}
}

func TestMultiplesOfFiveAreMinutes(t *testing.T) {
	for _, s := range removingSettings {
		if !strings.Contains(s.key, "retention") {
			continue
		}
		for _, value := range []string{"5m", "10m", "15m", "30m", "35m", "1m", "3m", "12m", "13m", "36m", "2.5m"} {
			round := slices.Contains([]string{"5m", "10m", "15m", "30m", "35m"}, value)
			wantMinutes := round && !strings.Contains(s.key, "rollup")
			got := outcome(t, s.key, "--set", s.key+"="+asElement(fieldOf(new(config.Config), s.key), value))
			if wantMinutes && got != value || !wantMinutes && !strings.HasPrefix(got, "doubted") {
				t.Errorf("%s: %s is %s", s.key, value, got)
			}
		}
	}
}

func TestEveryRetentionSettingIsTested(t *testing.T) {
	// The limits by size have their own tests, and package retentionfile tests the rules. keep_events only
	// adds to what is kept.
	elsewhere := regexp.MustCompile(`retention_(bytes|disk_percent|rules_file)$|keep_events$`)
	removes := regexp.MustCompile(`retention|grace|history\.|expir|ttl|(drop|keep)_`)
	for _, f := range setting.Fields(new(config.Config)) {
		listed := slices.ContainsFunc(removingSettings, func(s removingSetting) bool { return s.key == f.Key })
		if (removes.MatchString(f.Key) || f.MayBeDoubted()) && !listed && !elsewhere.MatchString(f.Key) {
			t.Errorf("add %s to removingSettings", f.Key)
		}
	}
}

func TestSlipsInFlags(t *testing.T) {
	const retention, byTenant = "compactor.retention", "compactor.tenant_retention"
	settings := file(t, "compactor: {retention: 6m, tenant_retention: {acme: 90d}}")
	for _, c := range []struct {
		key, want string
		args      []string
	}{
		{retention, "doubted as 0s", []string{"--config", ""}},
		{retention, "24h", []string{"--config", "", "--set", retention + "=1d"}},
		{retention, "24h", []string{"--config", settings, "--set", retention + "=1d"}},
		{retention, "6m", []string{"--set", retention + "=6m0s"}},
		{retention, "45m", []string{"--set", retention + "=45m"}},
		{byTenant, "doubted as 2160h", []string{"--config", settings, "--set", retention + "=1d", "--set", byTenant + "="}},
		{byTenant, "", []string{"--config", settings, "--set", retention + "=1d", "--set", byTenant + "={}"}},
		{"ruler.history.retention", "doubted as 8784h", []string{"--set", "ruler.history.retention=24m"}},
	} {
		if got := outcome(t, c.key, c.args...); got != c.want {
			t.Errorf("%q: %s, want %s", c.args, got, c.want)
		}
	}
}

func TestMemoryLimitWithoutUnit(t *testing.T) {
	for value, want := range map[string]string{"2": "as in 2GiB", "2048": "or 2048MiB", "2GiB": "", "2147483648": ""} {
		_, err := clew(t, "run", "--verify-config", "--set", "memory_limit_bytes="+value)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", value, err, want)
		}
	}
}

func TestEveryBadSettingIsReported(t *testing.T) {
	_, err := loadWith("--config", file(t, "shutdown_delay: soon"), "--set", "compactor.retention=14", "--set", "no_such_key=1", "--set", "multitenancy=maybe")
	for _, key := range []string{"line 1: shutdown_delay", "compactor.retention: ", "no_such_key", "multitenancy: "} {
		if err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%q is not in %v", key, err)
		}
	}
}

func TestPrintedConfigurationIsNotDoubted(t *testing.T) {
	for _, format := range []string{"yaml", "json"} {
		text, err := clew(t, "config", "--output", format, "--set", "compactor.retention=360s", "--set", "compactor.rollup_retention=1800s", "--set", "compactor.tenant_retention={a: 60s}", "--set", "limits.ingest.max_attribute_bytes=8B")
		if err != nil {
			t.Fatal(err)
		}
		c, err := loadWith("--config", file(t, text))
		if err != nil || c.Doubtful() != nil || c.Compactor.Retention != 6*time.Minute || c.Limits.Ingest.MaxAttributeBytes != 8 {
			t.Errorf("%s: %v, %v", format, err, c)
		}
	}
}

func TestRollupRetentionWithoutEffect(t *testing.T) {
	if _, err := clew(t, "run", "--verify-config", "--set", "compactor.rollup_retention=13m"); err == nil || !strings.Contains(err.Error(), "for months write 396d") {
		t.Errorf("13m: %v", err)
	}
	for set, warns := range map[string]bool{"rollup_retention=60m": true, "tenant_rollup_retention={a: 13d}": true, "rollup_retention=15d": false, "rollup_retention=0": false} {
		out, err := clew(t, "run", "--verify-config", "--set", "compactor."+set)
		if err != nil || strings.Contains(out, "has no effect") != warns {
			t.Errorf("%s: %v\n%s", set, err, out)
		}
	}
}

// TestServerStartsWithDoubtfulSettings has what --verify-config refuses, and an earlier release accepted.
func TestServerStartsWithDoubtfulSettings(t *testing.T) {
	args := []string{"--set", "compactor.rollup_retention=13m", "--set", "limits.file=" + file(t, "acme: {findings: {retention: 6m}}"),
		"--set", "compactor.retention_rules_file=" + file(t, "rules: [{query: '{} | order by duration limit 5', retention: 1h}]"),
		"--set", "compactor.retention_bytes=500"}
	causes := []string{"for months write 396d", "for months write 183d", "has limit 5", "such as 500GiB"}
	_, refusal := clew(t, append([]string{"run", "--verify-config"}, args...)...)
	c, err := loadWith(args...)
	if err == nil {
		err = c.ValidateFiles()
	}
	if err != nil || refusal == nil {
		t.Fatalf("start: %v; --verify-config: %v", err, refusal)
	}
	c.DataDir, c.Ports, c.Ingester.Log.MinFreeBytes = t.TempDir(), config.Ports{}, 0
	log := runFor(t, c, func(addr map[string]string) {
		_, metrics := fetch(t, "http://"+addr["ports.tempo"]+"/metrics")
		for _, want := range []string{"clew_storage_doubtful_settings 2\n", "clew_compactor_retention_rules_invalid 1\n", "clew_compactor_ignored_size_limits 1\n"} {
			if !strings.Contains(metrics, want) {
				t.Errorf("no %s", want)
			}
		}
	})
	for _, cause := range causes {
		if !strings.Contains(refusal.Error(), cause) || !strings.Contains(log, cause) {
			t.Errorf("%q is missing:\n%v\n%s", cause, refusal, log)
		}
	}
}

func TestSlipsInTempoRetention(t *testing.T) {
	for value, want := range map[string]string{"14": "has no unit", `"1209600"`: "has no unit", "6m": "for months write 183d", "-1h": "is not a duration",
		"0": "", "null": "", `""`: "", "6m0s": ": 6m0s", "30m": ": 30m", "1y": ": 8760h"} {
		for in, args := range map[string][]string{"compactor: {compaction: {block_retention: %}}": {"-"}, "overrides: {acme: {block_retention: %}}": {"-", "--tenants"}} {
			out, _, err := runFromTempo(t, strings.Replace(in, "%", value, 1), args...)
			if err != nil {
				out = err.Error()
			}
			if !strings.Contains(out, want) || want == "" && strings.Contains(out, "retention") { // both have the same default
				t.Errorf("%s with %v: %s, want %q", value, args, out, want)
			}
		}
	}
}
