package authn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// keys caches an issuer's JSON Web Key Set (RFC 7517). It is fetched again when it has expired, and when a token is
// signed with an unknown key.
type keys struct{ cached[keySet] }

type keySet struct {
	keys    []jose.JSONWebKey
	fetched time.Time
	ttl     time.Duration
}

// maxKeysTTL is how long a withdrawn key stays valid. Issuers allow hours or days.
const maxKeysTTL = time.Minute

func (s *keySet) has(id string) bool {
	return slices.ContainsFunc(s.keys, func(k jose.JSONWebKey) bool { return k.KeyID == id })
}

// current returns the keys, or nil if there are none yet. It fetches expired ones again. While the issuer is
// unavailable, the last keys stay valid and callers do not wait for it.
func (k *keys) current(ctx context.Context) *keySet {
	set, tried := k.get()
	when := now()
	switch {
	case set != nil && when.Sub(set.fetched) < set.ttl:
	case !k.failedWithin(maxKeysTTL, when):
		if fresh, _ := k.refresh(ctx, when); fresh != nil { // a token with an unknown key reports the error
			return fresh
		}
	case when.Sub(tried) >= minRefetch:
		go func() { _, _ = k.refresh(context.WithoutCancel(ctx), when) }() // the next call returns the result
	}
	return set
}

// keyID returns the ID of the key that a token names, or "".
func keyID(token string) string {
	jws, err := jose.ParseSignedCompact(token, signatures)
	if err != nil {
		return ""
	}
	return jws.Signatures[0].Header.KeyID
}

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
	if payload := verify(jws, k.current(ctx)); payload != nil {
		return payload, nil
	}
	known, err := k.refresh(ctx, now())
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
func verify(jws *jose.JSONWebSignature, known *keySet) []byte {
	if known == nil {
		return nil
	}
	for i := range known.keys {
		k := &known.keys[i]
		if id := jws.Signatures[0].Header.KeyID; id != "" && id != k.KeyID {
			continue
		}
		if payload, err := jws.Verify(k); err == nil {
			return payload
		}
	}
	return nil
}

// fetchKeys reads a key set, without the keys of unknown types (RFC 7517, 5). If none is left, it returns the empty
// set with an error.
func fetchKeys(ctx context.Context, client *http.Client, url string) (*keySet, error) {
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
	if set.Keys == nil {
		return nil, fmt.Errorf("read the keys of the issuer from %s: the answer is no key set", url)
	}
	known := &keySet{fetched: now(), ttl: keysTTL(resp.Header)}
	for _, raw := range set.Keys {
		var k jose.JSONWebKey
		if err = json.Unmarshal(raw, &k); err == nil {
			known.keys = append(known.keys, k)
		}
	}
	if known.keys == nil {
		return known, errors.Join(fmt.Errorf("read the keys of the issuer from %s: none of %d can be used", url, len(set.Keys)), err)
	}
	return known, nil
}

// keysTTL returns the max-age of a response, between minRefetch and maxKeysTTL.
func keysTTL(h http.Header) time.Duration {
	for directive := range strings.SplitSeq(strings.Join(h.Values("Cache-Control"), ","), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(directive), "=")
		age, err := time.ParseDuration(strings.Trim(value, `"`) + "s")
		if err == nil && strings.EqualFold(name, "max-age") {
			return min(max(age, minRefetch), maxKeysTTL)
		}
	}
	return maxKeysTTL
}

// Limits of requests to identity providers.
const (
	callTimeout = 5 * time.Second
	maxAnswer   = 1 << 20
)
