package stores

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
)

// operations sends each kind of request.
var operations = map[string]func(*testing.T, Bucket) error{
	"read": func(t *testing.T, b Bucket) error {
		_, _, err := b.Read(t.Context(), "x", "")
		return err
	},
	"stat": func(t *testing.T, b Bucket) error {
		_, err := b.Stat(t.Context(), "x")
		return err
	},
	"put":    func(t *testing.T, b Bucket) error { return b.Put(t.Context(), "x", []byte("x")) },
	"delete": func(t *testing.T, b Bucket) error { return b.Delete(t.Context(), "x") },
	"list": func(t *testing.T, b Bucket) error {
		return b.List(t.Context(), "", func(backend.Object) error { return nil })
	},
	"swap": func(t *testing.T, b Bucket) error {
		_, err := b.Swap(t.Context(), "x", []byte("x"), "1")
		return err
	},
	"upload": func(t *testing.T, b Bucket) error {
		w, err := b.Create(t.Context(), "x")
		if err != nil {
			return err
		}
		defer w.Abort()
		if _, err := w.Write(make([]byte, 1<<20+1)); err != nil {
			return err
		}
		return w.Commit()
	},
}

const signature = "c2Vj+cm/V0="

// azureLogins are the ways to authenticate, for a configuration from mock.
var azureLogins = map[string]func(*testing.T, *Config){
	"key": func(*testing.T, *Config) {},
	"signature": func(_ *testing.T, c *Config) {
		a := &c.Azure
		a.ConnectionString = setting.Secret("BlobEndpoint=" + a.Endpoint + ";SharedAccessSignature=sig=" + url.QueryEscape(signature))
		a.AccountName, a.AccountKey, a.Endpoint = "", "", ""
	},
	"identity": func(t *testing.T, c *Config) { managedIdentity(t, c, grant) },
}

func azureError(w http.ResponseWriter, r *http.Request, status int, code, details string) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("X-Ms-Error-Code", code)
	w.WriteHeader(status)
	fmt.Fprintf(w, "\ufeff<?xml version=\"1.0\" encoding=\"utf-8\"?><Error><Code>%s</Code><Message>It is wrong.\nRequestId:7\nTime:2026-01-02T03:04:05Z</Message>%s</Error>", code, details)
}

func TestAzureVersionAndMessage(t *testing.T) {
	for login, set := range azureLogins {
		cfg, _ := mock(t, "azure", func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Values("X-Ms-Version"); !slices.Equal(got, []string{"2023-11-03"}) {
				t.Errorf("%s: %s asks for the versions %q", login, r.Method, got)
			}
			azureError(w, r, 400, "InvalidHeaderValue", "<HeaderName>x-ms-version</HeaderName><HeaderValue>2023-11-03</HeaderValue>")
		})
		set(t, cfg)
		b := openMock(t, cfg)
		for name, do := range operations {
			want := "status 400 (InvalidHeaderValue): It is wrong; HeaderName: x-ms-version; HeaderValue: 2023-11-03"
			if name == "stat" { // its response has no body
				want = "status 400 (InvalidHeaderValue)"
			}
			if err := do(t, b); !strings.HasSuffix(fmt.Sprint(err), want) {
				t.Errorf("%s, %s: %v", login, name, err)
			}
		}
	}
}

func TestAzureErrorsHaveNoSecrets(t *testing.T) {
	for answer, h := range map[string]http.HandlerFunc{
		"quotes": func(w http.ResponseWriter, r *http.Request) {
			_, sent, _ := strings.Cut(r.Header.Get("Authorization"), " ")
			sig := r.URL.Query().Get("sig")
			azureError(w, r, 403, "AuthenticationFailed", fmt.Sprintf("<AuthenticationErrorDetail>[%s%s] is refused. Server used following string to sign: 'GET\n\nx-ms-date'</AuthenticationErrorDetail>"+
				"<QueryParameterValue>%s</QueryParameterValue>", strings.TrimPrefix(sent, "shop:"), sig, url.QueryEscape(sig)))
		},
		"redirects": func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			http.Redirect(w, r, "/moved?"+r.URL.RawQuery, http.StatusFound)
		},
		"hangs up": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		for login, set := range azureLogins {
			cfg, _ := mock(t, "azure", h)
			cfg.Azure.Client.MaxAttempts = 1
			set(t, cfg)
			b := openMock(t, cfg)
			for name, do := range operations {
				text := fmt.Sprint(do(t, b))
				explained := answer != "quotes" || name == "stat" || strings.Contains(text, "AuthenticationErrorDetail: [<secret>] is refused")
				if !explained || text == "<nil>" || strings.Contains(text, "c2Vj") || strings.Contains(text, "x-ms-date") {
					t.Errorf("the server %s; %s, %s: %s", answer, login, name, text)
				}
			}
		}
	}
}
