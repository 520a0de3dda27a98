package gcs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"cloud.google.com/go/compute/metadata"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
	"google.golang.org/api/storage/v1"

	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// readCredentials returns the content and the type of a file of credentials.
func readCredentials(name string) ([]byte, google.CredentialsType, error) {
	raw, err := os.ReadFile(name)
	if err != nil {
		return nil, "", err
	}
	raw = bom.Decode(raw)
	var file struct{ Type google.CredentialsType }
	if json.Unmarshal(raw, &file) != nil || file.Type == "" {
		return nil, "", fmt.Errorf("%s: want the JSON file of a service account's key, or of workload identity federation", name)
	}
	return raw, file.Type, nil
}

// authorizer is an http.RoundTripper that adds an access token to each request.
type authorizer struct {
	next   http.RoundTripper
	file   string
	tokens *http.Client

	mu     sync.Mutex
	source oauth2.TokenSource // nil until the credentials were found
	token  *oauth2.Token
	fetch  *fetch // the request for a token that is running
}

// fetch is one request for a token, which all waiting requests share.
type fetch struct {
	done  chan struct{}
	token *oauth2.Token
	err   error
}

func newAuthorizer(next http.RoundTripper, file string, tokens http.RoundTripper, timeout time.Duration) *authorizer {
	return &authorizer{next: next, file: file, tokens: &http.Client{Transport: bucket.Holding{Next: tokens}, Timeout: timeout}}
}

// RoundTrip implements http.RoundTripper.
func (a *authorizer) RoundTrip(r *http.Request) (*http.Response, error) {
	token, err := a.currentToken(r.Context())
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	r = r.Clone(r.Context())
	token.SetAuthHeader(r)
	return a.next.RoundTrip(r)
}

// currentToken returns when ctx ends, unlike an oauth2.TokenSource.
func (a *authorizer) currentToken(ctx context.Context) (*oauth2.Token, error) {
	a.mu.Lock()
	if token := a.token; token.Valid() {
		a.mu.Unlock()
		return token, nil
	}
	f := a.fetch
	if f == nil {
		f = &fetch{done: make(chan struct{})}
		a.fetch = f
		go a.run(f)
	}
	a.mu.Unlock()
	select {
	case <-f.done:
		return f.token, f.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (a *authorizer) run(f *fetch) {
	f.token, f.err = a.newToken()
	a.mu.Lock()
	a.token, a.fetch = f.token, nil
	a.mu.Unlock()
	close(f.done)
}

// newToken runs in one goroutine at a time.
func (a *authorizer) newToken() (*oauth2.Token, error) {
	if a.source == nil {
		found, err := a.find(context.WithValue(context.Background(), oauth2.HTTPClient, a.tokens))
		if err != nil {
			return nil, bucket.WithKind(err, kindCredentials)
		}
		a.source = found.TokenSource
		if found.JSON == nil { // no file was found
			a.source = oauth2.ReuseTokenSourceWithExpiry(nil, machine{metadata.NewClient(a.tokens)}, renewBefore)
		}
	}
	token, err := a.source.Token()
	var refused *oauth2.RetrieveError
	switch {
	case err == nil:
		return token, nil
	case errors.As(err, &refused) && refused.Response.StatusCode < http.StatusInternalServerError && refused.Response.StatusCode != http.StatusTooManyRequests:
		return nil, bucket.WithKind(bucket.OneLine(err), kindCredentials)
	}
	return nil, bucket.WithKind(bucket.OneLine(err), kindNoToken)
}

func (a *authorizer) find(ctx context.Context) (*google.Credentials, error) {
	if a.file == "" {
		return google.FindDefaultCredentials(ctx, storage.DevstorageReadWriteScope)
	}
	raw, kind, err := readCredentials(a.file)
	if err != nil {
		return nil, err
	}
	return google.CredentialsFromJSONWithType(ctx, raw, kind, storage.DevstorageReadWriteScope)
}

// renewBefore is how long before its end a machine's token is renewed. The metadata service returns the old one
// until about four minutes are left.
const renewBefore = 3 * time.Minute

// machine gets the tokens of the pod or machine from the metadata service. google.ComputeTokenSource takes no
// HTTP client, and so would ignore Retry-After.
type machine struct{ service *metadata.Client }

// Token implements oauth2.TokenSource.
func (m machine) Token() (*oauth2.Token, error) {
	answer, err := m.service.GetWithContext(context.Background(), "instance/service-accounts/default/token?scopes="+url.QueryEscape(storage.DevstorageReadWriteScope))
	if err != nil {
		return nil, err
	}
	var token oauth2.Token
	if json.Unmarshal([]byte(answer), &token) != nil || token.AccessToken == "" || token.ExpiresIn <= 0 {
		return nil, errors.New("the response of the metadata service has no token")
	}
	token.Expiry = time.Now().Add(time.Duration(token.ExpiresIn) * time.Second)
	return &token, nil
}
