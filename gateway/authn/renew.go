package authn

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/oauth2"
	"golang.org/x/sync/singleflight"

	"github.com/clewtrace/clew/internal/loglimit"
)

// renewals holds the state for renewing sessions with refresh tokens.
type renewals struct {
	peers    *Peers                 // nil: this gateway renews all sessions itself
	count    *prometheus.CounterVec // by outcome; may be nil
	logLimit loglimit.Limiter

	viaPeers, direct singleflight.Group // keyed by refresh token; separate groups, because a gateway may be its own peer

	mu         sync.Mutex
	recent     map[[sha256.Size]byte]renewedSession // by the old refresh token
	outage     *unavailable                         // the last error, if the issuer did not answer
	outageSeen time.Time                            // when that was
}

type renewedSession struct {
	*session
	at time.Time
}

const (
	// renewedTTL is how long a renewed session is cached for requests that still carry the old one.
	// Browsers send several requests at a time and cancel some.
	renewedTTL = time.Minute
	maxRenewed = 10_000
	// outageGrace is how long expired sessions stay valid while the issuer cannot be reached.
	outageGrace = time.Hour
)

// errNotRenewed is a peer's error when the issuer refuses to renew a session.
var errNotRenewed = errors.New("the issuer does not renew the session")

// unavailable is the error of an issuer that cannot be reached now.
type unavailable struct{ error }

func (a *unavailable) Unwrap() error { return a.error }

// renew renews a session through the peer that is responsible for it. The error is *unavailable if a retry
// may succeed.
func (b *browserLogin) renew(ctx context.Context, old *session) (*session, error) {
	if b.peers == nil {
		return b.renewDirectly(ctx, old)
	}
	key := sha256.Sum256([]byte(old.Refresh))
	got, err, _ := b.viaPeers.Do(string(key[:]), func() (any, error) {
		ctx := context.WithoutCancel(ctx) // other requests wait for the same renewal
		text, err := b.sessions.sealText(old)
		if err != nil {
			return nil, err
		}
		text, err = b.peers.renew(ctx, RenewalPath+b.kind+"/"+url.PathEscape(b.tenant), key, text)
		if errors.Is(err, errNoPeer) {
			return b.renewDirectly(ctx, old)
		}
		next := new(session)
		if err == nil {
			err = b.sessions.openText(text, next)
		}
		return next, err
	})
	if err != nil {
		return nil, err
	}
	return got.(*session), nil
}

// renewDirectly sends the refresh token to the issuer, unless it has done so in the last minute.
func (b *browserLogin) renewDirectly(ctx context.Context, old *session) (*session, error) {
	key := sha256.Sum256([]byte(old.Refresh))
	got, err, _ := b.direct.Do(string(key[:]), func() (any, error) {
		if s, err := b.recentRenewal(key, old.Refresh); s != nil || err != nil {
			return s, err
		}
		s, err := b.refreshToken(context.WithoutCancel(ctx), old)
		b.recordRenewal(key, s, err)
		return s, err
	})
	if err != nil {
		return nil, err
	}
	return got.(*session), nil
}

// refreshToken gets a new token, and makes a session from it.
func (b *browserLogin) refreshToken(ctx context.Context, old *session) (*session, error) {
	cfg, ctx, err := b.provider.oauthConfig(ctx)
	if err != nil {
		return nil, &unavailable{err}
	}
	t, err := cfg.TokenSource(ctx, &oauth2.Token{RefreshToken: old.Refresh}).Token()
	if err != nil {
		if isTemporary(err) {
			return nil, &unavailable{err}
		}
		return nil, err
	}
	s, err := b.provider.newSession(ctx, t, "", old)
	if errors.As(err, new(*unavailable)) { // keep the new refresh token: the old one may be used up
		same := *old
		same.Refresh, same.Expiry = t.RefreshToken, now().Add(time.Minute)
		s, err = &same, nil
	}
	if err == nil && s.Refresh == "" {
		s.Refresh = old.Refresh
	}
	return s, err
}

// isTemporary reports whether a token request failed for a reason other than an invalid token.
func isTemporary(err error) bool {
	var no *oauth2.RetrieveError
	if !errors.As(err, &no) {
		return errors.As(err, new(*url.Error))
	}
	return isTemporaryStatus(no.Response.StatusCode)
}

// isTemporaryStatus reports whether an error status is not a refusal. OAuth refuses with 400, 401 and 403.
func isTemporaryStatus(code int) bool {
	return code >= 300 && code != http.StatusBadRequest && code != http.StatusUnauthorized && code != http.StatusForbidden
}

// recentRenewal returns the session that a refresh token obtained within renewedTTL, or the error if the
// issuer was unavailable within minRefetch. Otherwise both results are nil.
func (b *browserLogin) recentRenewal(key [sha256.Size]byte, refresh string) (*session, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r, ok := b.recent[key]; ok && now().Sub(r.at) < renewedTTL && (r.Refresh != refresh || now().Before(r.Expiry)) { // a refresh token that is not rotated can be used again after Expiry
		return r.session, nil
	}
	if b.outage != nil && now().Sub(b.outageSeen) < minRefetch {
		return nil, b.outage
	}
	return nil, nil
}

// recordRenewal keeps the result of a renewal for recentRenewal, counts it and logs changes.
func (b *browserLogin) recordRenewal(key [sha256.Size]byte, s *session, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	outcome, was := "renewed", b.outage
	b.outage = nil
	switch {
	case errors.As(err, &b.outage):
		b.outageSeen, outcome = now(), "away"
		if was == nil {
			b.log.Warn("the issuer does not answer: expired sessions stay valid for an hour without renewal", "by", b.kind, "tenant", b.tenant, "err", err)
		}
	case err != nil:
		outcome = "refused"
		if b.logLimit.Allow("refused") {
			b.log.Warn("a session was not renewed, and its user logs in again; if there are several gateways, all of them need gateway.peers", "by", b.kind, "tenant", b.tenant, "err", err)
		}
	default:
		for k, r := range b.recent {
			if now().Sub(r.at) >= renewedTTL {
				delete(b.recent, k)
			}
		}
		if b.recent == nil || len(b.recent) >= maxRenewed {
			b.recent = map[[sha256.Size]byte]renewedSession{}
		}
		b.recent[key] = renewedSession{s, now()}
	}
	if was != nil && b.outage == nil {
		b.log.Info("the issuer answers again", "by", b.kind, "tenant", b.tenant)
	}
	if b.count != nil {
		b.count.WithLabelValues(outcome).Inc()
	}
}
