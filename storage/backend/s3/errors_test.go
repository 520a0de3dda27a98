package s3

import (
	"errors"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/clewtrace/clew/internal/setting"
)

// TestErrorsInside covers the per-key errors that DeleteObjects returns in a response with status 200.
func TestErrorsInside(t *testing.T) {
	for code, passes := range map[string]bool{"InternalError": true, "ServiceUnavailable": true, "SlowDown": true, "AccessDenied": false, "SomethingNew": false} {
		for _, status := range []int{0, 200} {
			if k := kindOf(minio.ErrorResponse{Code: code, StatusCode: status}); k.Temporary != passes {
				t.Errorf("%s in an answer of status %d is %s, passes %v", code, status, k.Name, k.Temporary)
			}
		}
	}
}

// TestNoSuchHost checks the error for a failed DNS lookup, without making a lookup.
func TestNoSuchHost(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Bucket, cfg.Endpoint = "bucket", "http://s3.example"
	s, err := Open(cfg, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	lookup := &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Err: "no such host", Name: "s3.example", IsNotFound: true}}
	err = s.failed("read", "x", &url.Error{Op: "Get", URL: "http://s3.example/bucket/x", Err: lookup})
	if !IsTemporary(err) || !strings.Contains(err.Error(), "no such host: check that the server is running, and that storage.s3.endpoint") {
		t.Errorf("got %v", err)
	}
}

func TestBucketNames(t *testing.T) {
	for name, want := range map[string]string{
		"clew-traces":              "",
		"clew.traces.2":            "",
		"":                         "must not be empty",
		"s3://clew-traces/folder":  "want only the bucket name, clew-traces",
		"clew traces":              "is not the name of a bucket",
		"ab":                       "is not the name of a bucket",
		"clew-traces/folder":       "is not the name of a bucket",
		"https://clew.example.com": "want only the bucket name",
	} {
		c := DefaultConfig()
		c.Bucket = name
		err := c.Validate()
		var v *setting.Violation
		if (err == nil) != (want == "") || err != nil && (!errors.As(err, &v) || v.Key != "bucket" || !strings.Contains(v.Problem, want)) {
			t.Errorf("%q: %v, want %q", name, err, want)
		}
	}
}

// For aws:kms without a key ID, Amazon takes its own key, whatever the bucket's default is.
func TestKMSNeedsAKey(t *testing.T) {
	c := DefaultConfig()
	c.Bucket = "traces"
	c.Encryption = "kms"
	var v *setting.Violation
	if err := c.Validate(); !errors.As(err, &v) || v.Key != "kms_key_id" || !strings.Contains(v.Problem, "encryption: none") {
		t.Errorf("without a key: %v", err)
	}
	c.KMSKeyID = "alias/aws/s3"
	if err := c.Validate(); err != nil {
		t.Errorf("with Amazon's key: %v", err)
	}
}
