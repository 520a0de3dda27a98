package authn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// keys caches an issuer's JSON Web Key Set (RFC 7517). It is fetched again when a token is signed with an
// unknown key.
type keys struct{ cached[[]jose.JSONWebKey] }

// signatures lists the accepted algorithms, all asymmetric. HMAC and none are excluded because parties
// other than the issuer could create such tokens.
var signatures = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512, jose.PS256, jose.PS384, jose.PS512, jose.EdDSA}

// unavailableKey is the context key of an *error through which VerifySignature reports a failure to fetch
// the keys. This is needed because its caller, go-oidc, does not wrap errors.
type unavailableKey struct{}

// VerifySignature implements oidc.KeySet.
func (k *keys) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	jws, err := jose.ParseSignedCompact(token, signatures)
	if err != nil {
		return nil, fmt.Errorf("no signed token: %w", err)
	}
	known, _ := k.get()
	if payload := verify(jws, known); payload != nil {
		return payload, nil
	}
	known, err = k.refresh(ctx, now())
	if payload := verify(jws, known); payload != nil {
		return payload, nil
	}
	if err != nil {
		if left, ok := ctx.Value(unavailableKey{}).(*error); ok {
			*left = err
		}
		return nil, err
	}
	return nil, errors.New("signed with an unknown key")
}

// verify returns the payload if one of the keys has signed it, else nil.
func verify(jws *jose.JSONWebSignature, known *[]jose.JSONWebKey) []byte {
	if known == nil {
		return nil
	}
	for i := range *known {
		k := &(*known)[i]
		if id := jws.Signatures[0].Header.KeyID; id != "" && id != k.KeyID {
			continue
		}
		if payload, err := jws.Verify(k); err == nil {
			return payload
		}
	}
	return nil
}

// fetchKeys reads a key set, without the keys of unknown types (RFC 7517, 5).
func fetchKeys(ctx context.Context, client *http.Client, url string) (*[]jose.JSONWebKey, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("read the keys of the issuer: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("read the keys of the issuer: %s answers %s", url, resp.Status)
	}
	var set struct{ Keys []json.RawMessage }
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&set); err != nil {
		return nil, fmt.Errorf("read the keys of the issuer from %s: %w", url, err)
	}
	var known []jose.JSONWebKey
	for _, raw := range set.Keys {
		var k jose.JSONWebKey
		if err = json.Unmarshal(raw, &k); err == nil {
			known = append(known, k)
		}
	}
	if known == nil {
		return nil, fmt.Errorf("read the keys of the issuer from %s: none of %d can be used: %w", url, len(set.Keys), err)
	}
	return &known, nil
}

// Limits of requests to identity providers.
const (
	callTimeout = 5 * time.Second
	maxAnswer   = 1 << 20
)
