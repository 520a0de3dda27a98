package stores

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"uuid"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/storagetest/nometadata"
)

func TestMain(m *testing.M) {
	nometadata.Install()
	os.Exit(m.Run())
}

// grant issues a token in the format of Azure and Google, and credentials in that of Amazon.
func grant(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprint(w, `{"access_token": "issued", "token_type": "Bearer", "expires_in": 3600,
		"AccessKeyId": "issued", "SecretAccessKey": "secret", "Expiration": "2100-01-01T00:00:00Z"}`)
}

// managedIdentity makes a configuration from mock use the identity of the machine, for which h is the metadata
// service.
func managedIdentity(t *testing.T, c *Config, h http.HandlerFunc) {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	for _, name := range []string{"AZURE_STORAGE_KEY", "AZURE_CLIENT_SECRET", "AZURE_CLIENT_CERTIFICATE_PATH", "GOOGLE_APPLICATION_CREDENTIALS",
		"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SHARED_CREDENTIALS_FILE"} {
		t.Setenv(name, "")
	}
	t.Setenv("HOME", t.TempDir()) // without a login of gcloud or aws
	t.Setenv("IDENTITY_ENDPOINT", server.URL+"/token")
	t.Setenv("GCE_METADATA_HOST", server.Listener.Addr().String())
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", server.URL+"/token")
	c.Azure.AccountKey, c.Azure.ClientID = "", uuid.New().String() // the SDK caches tokens by this ID, for the whole process
	c.GCS.Anonymous = false
	c.S3.AccessKeyID, c.S3.SecretAccessKey = "", ""
}

// missingIfAuthorized is an empty bucket that needs what grant issues.
func missingIfAuthorized(w http.ResponseWriter, r *http.Request) {
	if !strings.Contains(r.Header.Get("Authorization"), "issued") {
		refuse(403, "")(w, r)
		return
	}
	w.Header().Set("X-Ms-Error-Code", "BlobNotFound")
	w.WriteHeader(http.StatusNotFound)
}

func TestManagedIdentityRetries(t *testing.T) {
	for status, retried := range map[int]bool{404: true, 410: true, 429: true, 500: true, 400: false, 403: false} {
		cfg, _ := mock(t, "azure", missingIfAuthorized)
		cfg.Azure.Client.MaxAttempts = 2
		var requests atomic.Int64
		failures := int64(1)
		if status == 404 || status == 410 { // an update of the service outlasts max_attempts
			failures = 3
		}
		managedIdentity(t, cfg, func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) <= failures {
				w.WriteHeader(status)
				return
			}
			grant(w, r)
		})
		_, err := openMock(t, cfg).Stat(t.Context(), "x")
		if errors.Is(err, backend.ErrNotFound) != retried || (requests.Load() > 1) != retried {
			t.Errorf("status %d: %v after %d requests", status, err, requests.Load())
		}
	}
}

func TestIdentitiesHonourRetryAfter(t *testing.T) {
	for _, kind := range []string{"s3", "azure", "gcs"} {
		t.Run(kind, func(t *testing.T) {
			cfg, _ := mock(t, kind, missingIfAuthorized)
			service := &throttle{status: http.StatusTooManyRequests}
			managedIdentity(t, cfg, func(w http.ResponseWriter, r *http.Request) {
				if !strings.HasSuffix(r.URL.Path, "/token") || !service.refuses(w, r) {
					grant(w, r)
				}
			})
			if _, err := openMock(t, cfg).Stat(t.Context(), "x"); !errors.Is(err, backend.ErrNotFound) {
				t.Error(err)
			}
			service.expectPatience(t)
		})
	}
}
