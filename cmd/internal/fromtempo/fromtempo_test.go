package fromtempo

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// FuzzConvert reads anything. Every setting says where it is from, and every note is in one
// line.
func FuzzConvert(f *testing.F) {
	for _, doc := range []string{
		"storage: {trace: {backend: s3, s3: {bucket: '${A}$${B}', endpoint: \"a\\n# b\", access_key: ~}}}",
		"{target: ingester, memberlist: {join_members: [a, '[::1]', dnssrv+b, 7]}, 1: 2, distributor: {receivers: {otlp: 1, zipkin: {endpoint: ':1'}}}}",
		"compactor: {compaction: {block_retention: 99999999999y}}\noverrides: {block_retention: 1w, defaults: {ingestion: [1]}}",
		"overrides: {acme: {ingestion_rate_limit_bytes: 1e9}, lab: {global: {max_bytes_per_trace: 5}}, '*': }",
		"a: &a [*a]", "server: &s {log_level: info}\ninternal_server: {<<: *s}", "? [target]\n: b", "\x00", "",
	} {
		f.Add([]byte(doc))
	}
	f.Fuzz(func(t *testing.T, doc []byte) {
		var all []*Result
		if r, err := Convert(doc); err == nil {
			all = append(all, r)
		}
		if tenants, err := Tenants(doc); err == nil {
			for _, r := range tenants {
				all = append(all, r)
			}
		}
		for _, r := range all {
			for key, s := range r.Settings {
				if key == "" || s.From == "" {
					t.Errorf("%q: %s is %+v", doc, key, s)
				}
			}
			if i := slices.IndexFunc(r.Notes, func(n Note) bool { return n.Text == "" || strings.Contains(n.Text, "\n") }); i >= 0 {
				t.Errorf("%q: note %+v", doc, r.Notes[i])
			}
		}
	})
}

func TestSpan(t *testing.T) {
	for in, want := range map[string]time.Duration{"336h": 336 * time.Hour, "336h0m0s": 336 * time.Hour, "2w": 336 * time.Hour, "1d": 24 * time.Hour, "1000000000": time.Second, "0": 0} {
		if got, ok := parseDuration(in); !ok || got != want {
			t.Errorf("%s: %s, %t", in, got, ok)
		}
	}
	for _, in := range []string{"", "soon", "-1h", "-5", "d", "9999999y", "1x"} {
		if got, ok := parseDuration(in); ok {
			t.Errorf("%q is %s", in, got)
		}
	}
}

// Clew refuses kms without a key, which would cost the converted configuration its bucket.
func TestKMSWithoutKey(t *testing.T) {
	got, err := Convert([]byte("storage: {trace: {backend: s3, s3: {bucket: traces, prefix: tempo, sse: {type: SSE-KMS}}}}"))
	if err != nil {
		t.Fatal(err)
	}
	_, encrypts := got.Settings["storage.s3.encryption"]
	if encrypts || !slices.ContainsFunc(got.Notes, func(n Note) bool { return strings.Contains(n.Text, "storage.s3.kms_key_id") }) {
		t.Errorf("got %+v", got)
	}
}

// Without an endpoint, Clew would use the dual-stack host, which a VPC endpoint or a firewall may not pass.
func TestAmazonEndpointIsKept(t *testing.T) {
	for host, region := range map[string]string{"s3.eu-west-1.amazonaws.com": "eu-west-1", "s3-eu-west-1.amazonaws.com": "eu-west-1", "s3.amazonaws.com": ""} {
		got, err := Convert([]byte("storage: {trace: {backend: s3, s3: {bucket: traces, endpoint: " + host + "}}}"))
		if err != nil {
			t.Fatal(err)
		}
		if got.Settings["storage.s3.endpoint"].Text != "https://"+host || got.Settings["storage.s3.region"].Text != region {
			t.Errorf("%s: got %+v", host, got.Settings)
		}
	}
	got, err := Convert([]byte("storage: {trace: {backend: s3, s3: {bucket: my.traces, endpoint: s3-eu-west-1.amazonaws.com}}}"))
	if err != nil || got.Settings["storage.s3.endpoint"].Text != "https://s3.eu-west-1.amazonaws.com" {
		t.Errorf("a bucket with a dot: got %+v, %v", got, err)
	}
}
