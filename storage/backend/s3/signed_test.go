package s3_test

import (
	"encoding/base64"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/storagetest/nometadata"
)

// surroundings are the variables that TestMain takes away.
var surroundings = map[string]string{}

// TestMain removes credentials and proxies from the environment.
func TestMain(m *testing.M) {
	for _, e := range os.Environ() {
		if name, value, _ := strings.Cut(e, "="); strings.HasPrefix(name, "AWS_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY") {
			surroundings[name] = value
			os.Unsetenv(name)
		}
	}
	os.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	os.Setenv("AWS_CONFIG_FILE", os.DevNull)
	nometadata.Install()
	os.Exit(m.Run())
}

// TestCredentials checks which credentials sign the requests. The test server does not support roles.
func TestCredentials(t *testing.T) {
	for name, c := range map[string]struct {
		env  map[string]string // URL and FILE stand for the recorder and a file
		file string
		key  string
	}{
		"environment": {env: map[string]string{"AWS_ACCESS_KEY_ID": "ENV", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": "token"}, key: "ENV"},
		"file": {env: map[string]string{"AWS_SHARED_CREDENTIALS_FILE": "FILE", "AWS_PROFILE": "clew"}, key: "FROMFILE",
			file: "[clew]\naws_access_key_id = FROMFILE\naws_secret_access_key = secret\naws_session_token = token\n"},
		"instance":     {env: map[string]string{"AWS_EC2_METADATA_SERVICE_ENDPOINT": "URL"}, key: "ROLE1"},
		"pod":          {env: map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": "URL/pod", "AWS_CONTAINER_AUTHORIZATION_TOKEN": "pod token"}, key: "ROLE1"},
		"pod identity": {env: map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": "URL/pod", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": "FILE"}, file: "pod token", key: "ROLE1"},
		"web identity": {env: map[string]string{"AWS_WEB_IDENTITY_TOKEN_FILE": "FILE", "AWS_ROLE_ARN": "arn", "AWS_ENDPOINT_URL_STS": "URL"}, file: "jwt", key: "ROLE1"},
	} {
		t.Run(name, func(t *testing.T) {
			r := record(t)
			for k, v := range c.env {
				t.Setenv(k, strings.NewReplacer("URL", r.URL, "FILE", write(t, c.file)).Replace(v))
			}
			cfg := s3.DefaultConfig()
			cfg.Bucket, cfg.Endpoint, cfg.Region = "bucket", r.URL, "eu-north-1"
			s := open(t, cfg, "")
			r.fail = strings.HasPrefix(c.key, "ROLE") // the role's have expired: there are new ones
			if _, _, err := s.Read(t.Context(), "x", ""); err != nil {
				t.Fatal(err)
			}
			keys := []string{c.key}
			if c.key == "ROLE1" {
				keys = append(keys, "ROLE2")
			}
			if len(r.got) != len(keys) {
				t.Fatalf("%d requests, want %d", len(r.got), len(keys))
			}
			for i, req := range r.got {
				if auth := req.Header.Get("Authorization"); !strings.Contains(auth, "Credential="+keys[i]+"/") || !strings.Contains(auth, "/eu-north-1/s3/") || req.Header.Get("X-Amz-Security-Token") != "token" {
					t.Errorf("request %d is signed with %s, want %s", i, auth, keys[i])
				}
			}
		})
	}
	t.Run("none", func(t *testing.T) {
		r, gone := record(t), record(t)
		gone.Close()
		t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", gone.URL)
		cfg := s3.DefaultConfig()
		cfg.Bucket, cfg.Endpoint = "bucket", r.URL
		if _, _, err := open(t, cfg, "").Read(t.Context(), "x", ""); err == nil || !strings.Contains(err.Error(), "storage.s3.access_key_id") || len(r.got) > 0 {
			t.Errorf("without credentials: %v after %d requests", err, len(r.got))
		}
	})
}

// TestEncryption checks the encryption headers of each request. The test server does not encrypt.
func TestEncryption(t *testing.T) {
	const algorithm, kms, customer = "X-Amz-Server-Side-Encryption", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", "X-Amz-Server-Side-Encryption-Customer-Key"
	key := base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 32)))
	for name, c := range map[string]struct {
		spoil func(*s3.Config)
		// want is what the requests that make an object say, and all what everyone does
		// that touches one.
		want, all map[string]string
	}{
		"none": {spoil: func(*s3.Config) {}, all: map[string]string{algorithm: "", customer: ""}},
		"s3":   {spoil: func(c *s3.Config) { c.Encryption = "s3" }, want: map[string]string{algorithm: "AES256"}},
		"kms": {spoil: func(c *s3.Config) { c.Encryption, c.KMSKeyID = "kms", "alias/clew" },
			want: map[string]string{algorithm: "aws:kms", kms: "alias/clew"}},
		"customer": {spoil: func(c *s3.Config) { c.Encryption, c.EncryptionKey = "customer", setting.Secret(key) },
			all: map[string]string{customer: key}},
	} {
		t.Run(name, func(t *testing.T) {
			r := record(t)
			cfg := s3.DefaultConfig()
			cfg.Bucket, cfg.Endpoint, cfg.Region, cfg.CAFile = "bucket", r.tls.URL, "eu-north-1", r.authority(t)
			cfg.AccessKeyID, cfg.SecretAccessKey, cfg.PartBytes = "key", "secret", 5<<20
			c.spoil(&cfg)
			s := open(t, cfg, "")
			w, err := s.Create(t.Context(), "large")
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.Copy(w, io.LimitReader(zeros{}, 6<<20)); err != nil {
				t.Fatal(err)
			}
			if err := w.Commit(); err != nil {
				t.Fatal(err)
			}
			_, err1 := s.Swap(t.Context(), "small", []byte("x"), "")
			_, err2 := s.Stat(t.Context(), "small")
			_, err3 := s.ReadRange(t.Context(), "small", 0, 1)
			if err1 != nil || err2 != nil || err3 != nil {
				t.Fatal(err1, err2, err3)
			}
			seen := map[string]bool{}
			for _, req := range r.got {
				op := s3.Operation(req)
				seen[op] = true
				for h, want := range c.all {
					if got := req.Header.Get(h); got != want {
						t.Errorf("%s: %s is %q, want %q", op, h, got, want)
					}
				}
				for h, want := range c.want {
					if got := req.Header.Get(h); (op == "put" || op == "upload_begin") && got != want {
						t.Errorf("%s: %s is %q, want %q", op, h, got, want)
					}
				}
				if sum := req.Header.Get("X-Amz-Content-Sha256"); !strings.Contains(req.Header.Get("Authorization"), "Signature=") || (op == "put" || op == "upload_part") && len(sum) != 64 {
					t.Errorf("%s: the signature does not cover the bytes: %q", op, sum)
				}
			}
			for _, op := range []string{"put", "get", "head", "upload_begin", "upload_part", "upload_end"} {
				if !seen[op] {
					t.Errorf("no %s was sent", op)
				}
			}
		})
	}
}

// TestAddressing checks where requests are sent, including with proxies and a private CA.
func TestAddressing(t *testing.T) {
	for name, c := range map[string]struct {
		endpoint, addressing string
		host, path           string
	}{
		"path":             {"http://s3.example.com", "path", "s3.example.com", "/bucket/some/x"},
		"virtual":          {"http://s3.example.com:9000", "virtual", "bucket.s3.example.com:9000", "/some/x"},
		"auto elsewhere":   {"http://s3.example.com", "auto", "s3.example.com", "/bucket/some/x"},
		"auto, Amazon":     {"http://s3.amazonaws.com", "auto", "bucket.s3.eu-north-1.amazonaws.com", "/some/x"},
		"regional":         {"http://s3.eu-north-1.amazonaws.com", "auto", "bucket.s3.eu-north-1.amazonaws.com", "/some/x"},
		"dual-stack":       {"http://s3.dualstack.eu-north-1.amazonaws.com", "auto", "bucket.s3.dualstack.eu-north-1.amazonaws.com", "/some/x"},
		"new region":       {"http://s3.eu-new-9.amazonaws.com", "path", "s3.eu-new-9.amazonaws.com", "/bucket/some/x"},
		"TLS behind proxy": {"https://example.com", "virtual", "bucket.example.com", "/some/x"},
	} {
		t.Run(name, func(t *testing.T) {
			r := record(t)
			cfg := s3.DefaultConfig()
			cfg.Bucket, cfg.Endpoint, cfg.Region, cfg.Addressing, cfg.CAFile = "bucket", c.endpoint, "eu-north-1", c.addressing, r.authority(t)
			cfg.AccessKeyID, cfg.SecretAccessKey, cfg.ProxyURL = "key", "secret", r.URL
			if _, _, err := open(t, cfg, "some").Read(t.Context(), "x", ""); err != nil {
				t.Fatal(err)
			}
			if got := r.got[0]; got.Host != c.host || got.URL.Path != c.path {
				t.Errorf("asked %s for %s, want %s and %s", got.Host, got.URL.Path, c.host, c.path)
			}
		})
	}
	t.Run("unknown authority", func(t *testing.T) {
		r := record(t)
		cfg := s3.DefaultConfig()
		cfg.Bucket, cfg.Endpoint, cfg.Region, cfg.AccessKeyID, cfg.SecretAccessKey = "bucket", r.tls.URL, "eu-north-1", "key", "secret"
		if _, _, err := open(t, cfg, "").Read(t.Context(), "x", ""); err == nil || !strings.Contains(err.Error(), "storage.s3.ca_file") {
			t.Errorf("got %v", err)
		}
	})
}
