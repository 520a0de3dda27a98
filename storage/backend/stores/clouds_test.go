package stores

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
)

// These tests use mock servers for what the emulators in integration/system cannot show.

// mock starts a server with TLS, and returns a configuration whose buckets are on it. S3 and Azure have
// keys, and Google no credentials.
func mock(t *testing.T, kind string, h http.HandlerFunc) (*Config, *atomic.Int64) {
	var requests atomic.Int64
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		w.Header().Set("X-Ms-Request-Id", "1")
		h(w, r)
	}))
	t.Cleanup(server.Close)
	c := DefaultConfig()
	c.Backend = kind
	c.Azure.Client.CAFile = writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	c.Azure.Client.MaxAttempts, c.Azure.Client.HedgeAfter, c.Azure.Client.PartBytes = 3, 0, 1<<20
	c.Azure.Container, c.Azure.AccountName, c.Azure.AccountKey, c.Azure.Endpoint = "traces", "shop", "c2VjcmV0", server.URL
	c.GCS.Client, c.GCS.Bucket, c.GCS.Endpoint, c.GCS.Anonymous = c.Azure.Client, "traces", server.URL, true
	c.S3.Bucket, c.S3.Region, c.S3.Endpoint, c.S3.CAFile = "traces", "eu-north-1", server.URL, c.Azure.Client.CAFile
	c.S3.AccessKeyID, c.S3.SecretAccessKey, c.S3.HedgeAfter = "shop", "secret", 0
	return &c, &requests
}

func writeFile(t *testing.T, content []byte) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func openMock(t *testing.T, c *Config) Bucket {
	t.Helper()
	b, err := c.kind().open(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b
}

// refuse answers as a provider does. Azure has a code in a header, and Google a message.
func refuse(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("X-Ms-Error-Code", code)
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error": {"code": %d, "message": %q}}`, status, code)
	}
}

func TestCloudErrors(t *testing.T) {
	page := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Del("X-Ms-Request-Id")
			w.WriteHeader(status)
			fmt.Fprint(w, "<html><body>Sign in</body></html>")
		}
	}
	for _, c := range []struct {
		kinds    string
		server   http.HandlerFunc
		requests int64
		want     string
	}{
		{"azure", refuse(404, "ContainerNotFound"), 1, "correct storage.azure.container"},
		{"azure", refuse(403, "AuthenticationFailed"), 1, "check storage.azure.account_name and the key"},
		{"azure", refuse(403, "AuthorizationFailure"), 1, "network settings"},
		{"azure", refuse(403, "AuthorizationPermissionMismatch"), 1, "lack permission"},
		{"azure", refuse(409, "BlobArchived"), 1, "(BlobArchived)"},
		{"azure", refuse(503, "ServerBusy"), 3, "storage.azure.client.max_connections"},
		{"azure", refuse(500, "OperationTimedOut"), 3, "storage.azure.client.response_timeout"},
		{"gcs", refuse(404, "The specified bucket does not exist."), 1, "correct storage.gcs.bucket"},
		{"gcs", refuse(401, "Invalid Credentials"), 1, "storage.gcs.credentials_file"},
		{"gcs", refuse(403, "does not have storage.objects.get access"), 1, "lack permission"},
		{"gcs", refuse(429, "rate limit"), 3, "storage.gcs.client.max_connections"},
		{"azure gcs", refuse(502, ""), 3, "internal error"},
		{"azure gcs", page(404), 1, ".endpoint and the proxy"},
		{"azure gcs", page(200), 1, ".endpoint"},
		{"azure gcs", http.RedirectHandler("/login", http.StatusFound).ServeHTTP, 1, "redirects to /login"},
		{"azure gcs", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "the whole object") }, 1, "ignores the Range header"},
		{"azure gcs", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "4")
			w.WriteHeader(http.StatusPartialContent)
			fmt.Fprint(w, "ab")
		}, 3, "after 2 of 4 bytes"},
	} {
		for kind := range strings.FieldsSeq(c.kinds) {
			cfg, requests := mock(t, kind, c.server)
			_, err := openMock(t, cfg).ReadRange(t.Context(), "acme/x", 1, 4)
			if err == nil || errors.Is(err, backend.ErrNotFound) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") ||
				requests.Load() != c.requests || cfg.kind().temporary(err) != (c.requests > 1) {
				t.Errorf("%s: %v after %d requests; want %q after %d", kind, err, requests.Load(), c.want, c.requests)
			}
		}
	}
}

// A conditional write that the server may still apply must not be sent again, by Clew or by an SDK. One that
// was throttled is sent again a second later.
func TestCloudSwapIsSentOnce(t *testing.T) {
	for _, kind := range []string{"azure", "gcs"} {
		for name, h := range map[string]http.HandlerFunc{"500": refuse(500, "InternalError"), "408": refuse(408, "")} {
			cfg, requests := mock(t, kind, h)
			if _, err := openMock(t, cfg).Swap(t.Context(), "root", []byte("x"), "1"); err == nil || errors.Is(err, backend.ErrConflict) || requests.Load() != 1 {
				t.Errorf("%s, %s: %v after %d requests", kind, name, err, requests.Load())
			}
		}
	}
	var refused atomic.Int64
	cfg, _ := mock(t, "gcs", func(w http.ResponseWriter, r *http.Request) {
		if now := time.Now().UnixNano(); refused.CompareAndSwap(0, now) || now-refused.Load() < 1e9 {
			refuse(429, "exceeded the rate limit for object mutation operations")(w, r)
			return
		}
		fmt.Fprint(w, `{"generation": "2"}`)
	})
	cfg.GCS.Client.MaxAttempts = 2
	if tag, err := openMock(t, cfg).Swap(t.Context(), "root", []byte("x"), "1"); err != nil || tag != "2" {
		t.Errorf("after a 429: tag %q, %v", tag, err)
	}
}

// An upload survives a failure of each of its requests, and an aborted one is never completed.
func TestCloudUploads(t *testing.T) {
	data := bytes.Repeat([]byte("x"), 2<<20+5)
	for _, kind := range []string{"azure", "gcs"} {
		var seen, stored, completed atomic.Int64
		cfg, _ := mock(t, kind, func(w http.ResponseWriter, r *http.Request) {
			if n := seen.Add(1); n == 1 || n == 3 {
				refuse(503, "ServerBusy")(w, r)
				return
			}
			n, _ := io.Copy(io.Discard, r.Body)
			switch q := r.URL.Query(); {
			case q.Get("comp") == "block":
				stored.Add(n)
				w.WriteHeader(http.StatusCreated)
			case q.Get("comp") == "blocklist":
				completed.Add(1)
				w.WriteHeader(http.StatusCreated)
			case !q.Has("upload_id"):
				w.Header().Set("Location", "https://"+r.Host+"/upload?upload_id=1")
			case strings.HasSuffix(r.Header.Get("Content-Range"), "/*"):
				stored.Add(n)
				w.Header().Set("X-Http-Status-Code-Override", "308")
			default:
				stored.Add(n)
				completed.Add(1)
				fmt.Fprint(w, `{"generation": "1"}`)
			}
		})
		b := openMock(t, cfg)
		for _, commit := range []bool{true, false} {
			w, err := b.Create(t.Context(), "block")
			if err == nil {
				_, err = w.Write(data)
			}
			if err == nil && commit {
				if err = w.Commit(); stored.Load() != int64(len(data)) {
					t.Errorf("%s: %d of %d bytes were stored", kind, stored.Load(), len(data))
				}
			}
			if w.Abort(); err != nil || completed.Load() != 1 {
				t.Errorf("%s: %v; %d uploads were completed", kind, err, completed.Load())
			}
		}
	}
}

// Both providers may return an empty page although more follow.
func TestCloudPages(t *testing.T) {
	for kind, pages := range map[string][]string{
		"azure": {
			`<EnumerationResults><Blobs><Blob><Name>t.~/a</Name></Blob></Blobs><NextMarker>1</NextMarker></EnumerationResults>`,
			`<EnumerationResults><Blobs/><NextMarker>2</NextMarker></EnumerationResults>`,
			`<EnumerationResults><Blobs><Blob><Name>t.~/b</Name></Blob></Blobs><NextMarker/></EnumerationResults>`},
		"gcs": {
			`{"kind": "storage#objects", "items": [{"name": "t./", "timeCreated": "2026-01-02T03:04:05Z"}, {"name": "t./a", "timeCreated": "2026-01-02T03:04:05Z"}], "nextPageToken": "1"}`,
			`{"kind": "storage#objects", "nextPageToken": "2"}`,
			`{"kind": "storage#objects", "items": [{"name": "t./b", "timeCreated": "2026-01-02T03:04:05.678Z"}]}`},
	} {
		cfg, _ := mock(t, kind, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", map[string]string{"azure": "application/xml", "gcs": "application/json"}[kind])
			fmt.Fprint(w, pages[slices.Index([]string{"", "1", "2"}, r.URL.Query().Get("marker")+r.URL.Query().Get("pageToken"))])
		})
		var keys []string
		if err := openMock(t, cfg).List(t.Context(), "t./", func(o backend.Object) error { keys = append(keys, o.Key); return nil }); err != nil || !slices.Equal(keys, []string{"t./a", "t./b"}) {
			t.Errorf("%s: %q, %v", kind, keys, err)
		}
	}
}

func TestCloudKeepsDeleted(t *testing.T) {
	for _, c := range []struct{ kind, answer, want string }{
		{"azure", `<StorageServiceProperties><DeleteRetentionPolicy><Enabled>true</Enabled><Days>7</Days></DeleteRetentionPolicy></StorageServiceProperties>`, "soft delete for 7 days"},
		{"azure", `<StorageServiceProperties><DeleteRetentionPolicy><Enabled>false</Enabled></DeleteRetentionPolicy></StorageServiceProperties>`, ""},
		{"gcs", `{"softDeletePolicy": {"retentionDurationSeconds": "604800"}, "versioning": {"enabled": true}}`, "soft delete for 7 days and versioning"},
		{"gcs", `{"softDeletePolicy": {"retentionDurationSeconds": "0"}}`, ""},
	} {
		cfg, _ := mock(t, c.kind, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, c.answer) })
		if got, err := openMock(t, cfg).(backend.Retaining).KeepsDeleted(t.Context()); got != c.want || err != nil {
			t.Errorf("%s: %q, %v; want %q", c.kind, got, err, c.want)
		}
	}
}

// Each kind of identity gets its token from the mock server, once, and sends it to the bucket.
func TestCloudIdentities(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	googleFile := func(t *testing.T, file map[string]any) string {
		raw, _ := json.Marshal(file)
		return writeFile(t, append([]byte("\xef\xbb\xbf"), raw...))
	}
	entra := func(t *testing.T, c *Config) {
		c.Azure.AccountKey = ""
		t.Setenv("AZURE_AUTHORITY_HOST", c.Azure.Endpoint)
		t.Setenv("AZURE_TENANT_ID", "tenant")
		t.Setenv("AZURE_CLIENT_ID", "client")
	}
	for _, c := range []struct {
		name, kind string
		proof      string // the request for a token contains it
		set        func(*testing.T, *Config)
	}{
		{"workload identity", "azure", "client_assertion=of-the-pod", func(t *testing.T, c *Config) {
			entra(t, c)
			t.Setenv("AZURE_FEDERATED_TOKEN_FILE", writeFile(t, []byte("of-the-pod")))
		}},
		{"service principal", "azure", "client_secret=password", func(t *testing.T, c *Config) {
			entra(t, c)
			t.Setenv("AZURE_CLIENT_SECRET", "password")
		}},
		{"key", "gcs", "assertion=ey", func(t *testing.T, c *Config) {
			c.GCS.CredentialsFile = googleFile(t, map[string]any{"type": "service_account", "client_email": "clew@example.com", "token_uri": c.GCS.Endpoint + "/token",
				"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))})
		}},
		{"workload identity federation", "gcs", "subject_token=of-the-pod", func(t *testing.T, c *Config) {
			raw, _ := json.Marshal(map[string]any{"type": "external_account", "audience": "pool", "subject_token_type": "urn:ietf:params:oauth:token-type:jwt",
				"token_url": c.GCS.Endpoint + "/token", "credential_source": map[string]string{"file": writeFile(t, []byte("of-the-pod"))}})
			t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", writeFile(t, raw))
		}},
	} {
		for _, granted := range []bool{true, false} {
			t.Run(fmt.Sprint(c.name, ", granted ", granted), func(t *testing.T) {
				for _, name := range []string{"AZURE_STORAGE_KEY", "AZURE_FEDERATED_TOKEN_FILE"} {
					t.Setenv(name, "")
				}
				var tokens atomic.Int64
				cfg, _ := mock(t, c.kind, func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Content-Type", "application/json")
					switch body, _ := io.ReadAll(r.Body); {
					case strings.HasSuffix(r.URL.Path, "/openid-configuration"):
						fmt.Fprintf(w, `{"token_endpoint": "https://%s/tenant/token", "authorization_endpoint": "https://%[1]s/tenant/authorize", "issuer": "https://%[1]s/tenant/v2.0"}`, r.Host)
					case strings.HasSuffix(r.URL.Path, "/token") && granted && strings.Contains(string(body), c.proof):
						tokens.Add(1)
						fmt.Fprint(w, `{"access_token": "issued", "token_type": "Bearer", "expires_in": 3600}`)
					case strings.HasSuffix(r.URL.Path, "/token"):
						w.WriteHeader(http.StatusBadRequest)
						fmt.Fprint(w, "{\n\"error\": \"invalid_grant\"\n}")
					case r.Header.Get("Authorization") == "Bearer issued":
						refuse(404, "BlobNotFound")(w, r)
					default:
						refuse(403, "")(w, r)
					}
				})
				cfg.GCS.Anonymous = false
				c.set(t, cfg)
				b := openMock(t, cfg)
				for range 2 {
					_, err := b.Stat(t.Context(), "x")
					if granted && (!errors.Is(err, backend.ErrNotFound) || tokens.Load() != 1) {
						t.Errorf("%v after %d tokens", err, tokens.Load())
					}
					if text := fmt.Sprint(err); !granted && (!strings.Contains(text, "invalid_grant") || !strings.Contains(text, "docs/storage.md") || strings.Contains(text, "\n")) {
						t.Errorf("got %v", err)
					}
				}
			})
		}
	}
}

func TestConnectionStrings(t *testing.T) {
	for text, want := range map[string]string{
		"DefaultEndpointsProtocol=https;AccountName=shop;AccountKey=c2VjcmV0;EndpointSuffix=core.windows.net": "https://shop.blob.core.windows.net",
		"\"accountname = shop; ACCOUNTKEY=c2VjcmU=;\r\nEndpointSuffix=core.chinacloudapi.cn;\"\r\n":           "https://shop.blob.core.chinacloudapi.cn",
		"BlobEndpoint=https://shop.example.com/;SharedAccessSignature=?sv=2026&sig=c2VjcmV0":                  "https://shop.example.com",
		"AccountName=shop": "", "c2VjcmV0": "", "AccountName=shop;AccountKey=c2VjcmV0!": "", "UseDevelopmentStorage=true": "",
	} {
		c := DefaultConfig()
		c.Backend, c.Azure.Container, c.Azure.ConnectionString = "azure", "traces", setting.Secret(text)
		bad := c.Check()
		if got := c.location().Endpoint; got != want || (len(bad) > 0) != (want == "") || strings.Contains(fmt.Sprint(bad), "c2VjcmV0") {
			t.Errorf("%q: endpoint %q, %v", text, got, bad)
		}
	}
}
