package s3

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func respond(status int, body string) (*http.Response, error) {
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func stsError(code string) transportFunc {
	return func(*http.Request) (*http.Response, error) {
		return respond(http.StatusBadRequest, `<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><Error><Code>`+code+`</Code></Error></ErrorResponse>`)
	}
}

// A fault of STS is not noticed while the credentials are valid, and is a temporary error afterwards.
func TestRoleOutlastsFaults(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("jwt"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", token)
	t.Setenv("AWS_ENDPOINT_URL_STS", "http://sts.invalid")
	for name, fault := range map[string]transportFunc{
		"no identity provider": stsError("IDPCommunicationError"),
		"throttled":            stsError("Throttling"),
		"unavailable":          func(*http.Request) (*http.Response, error) { return respond(http.StatusServiceUnavailable, "") },
		"refused":              func(*http.Request) (*http.Response, error) { return nil, syscall.ECONNREFUSED },
		"silent":               func(r *http.Request) (*http.Response, error) { <-r.Context().Done(); return nil, r.Context().Err() },
	} {
		synctest.Test(t, func(t *testing.T) {
			var down atomic.Bool
			var issued atomic.Int64
			creds := newCredentials(&Config{}, transportFunc(func(r *http.Request) (*http.Response, error) {
				if down.Load() {
					return fault(r)
				}
				return respond(http.StatusOK, fmt.Sprintf(`<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
<AccessKeyId>KEY%d</AccessKeyId><Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
					issued.Add(1), time.Now().Add(time.Hour).Format(time.RFC3339)))
			}))
			expect := func(key string) {
				t.Helper()
				began := time.Now()
				if v, err := creds.GetWithContext(nil); err != nil || v.AccessKeyID != key || time.Since(began) > 0 {
					t.Errorf("%s: got %q after %v, %v; want %s", name, v.AccessKeyID, time.Since(began), err, key)
				}
			}
			expect("KEY1")
			down.Store(true)
			for range 58 {
				time.Sleep(time.Minute)
				expect("KEY1")
			}
			time.Sleep(time.Minute)
			down.Store(false)
			expect("KEY1") // starts the renewal
			synctest.Wait()
			expect("KEY2")
			down.Store(true)
			time.Sleep(time.Hour)
			if _, err := creds.GetWithContext(nil); err == nil || kindOf(err) != kindNoToken {
				t.Errorf("%s: after the expiry: %v", name, err)
			}
		})
	}
	_, err := newCredentials(&Config{}, stsError("InvalidIdentityToken")).GetWithContext(nil)
	if err == nil || kindOf(err) != kindCredentials {
		t.Errorf("a wrong token: %v", err)
	}
}
