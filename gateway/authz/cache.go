package authz

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"sync"
	"time"
)

// cachedAuthorizer caches the decisions of a remote server, because exporters send several requests a
// second.
type cachedAuthorizer struct {
	Authorizer
	mu        sync.Mutex
	decisions map[[sha256.Size]byte]cachedDecision
}

type cachedDecision struct {
	Decision
	at time.Time
}

const (
	decisionTTL  = 10 * time.Second
	maxDecisions = 10_000
)

func newCached(a Authorizer) Authorizer {
	return &cachedAuthorizer{Authorizer: a, decisions: map[[sha256.Size]byte]cachedDecision{}}
}

// Authorize implements Authorizer. The path is not part of the cache key, because it is not sent to the
// server.
func (m *cachedAuthorizer) Authorize(ctx context.Context, r *Request) (Decision, error) {
	what, err := json.Marshal([]any{r.Caller.Subject, r.Caller.Groups, r.Caller.Token, r.Permission, r.Tenant, r.TenantID})
	if err != nil {
		return Decision{}, err
	}
	key := sha256.Sum256(what)
	m.mu.Lock()
	d, ok := m.decisions[key]
	m.mu.Unlock()
	if ok && time.Since(d.at) < decisionTTL {
		return d.Decision, nil
	}
	got, err := m.Authorizer.Authorize(ctx, r)
	if err != nil {
		return Decision{}, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.decisions) >= maxDecisions {
		clear(m.decisions)
	}
	m.decisions[key] = cachedDecision{got, time.Now()}
	return got, nil
}
