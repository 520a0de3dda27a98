package authn

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/peerdial"
)

// Peers are the gateways behind one load balancer, this one included. Requests of one browser reach
// several of them at once, but an issuer may accept a refresh token only once, and revoke the session if
// it is used again (RFC 9700, 4.14.2). So one gateway renews a session for all. It is chosen by
// rendezvous hashing over the addresses that DNS has at the moment.
type Peers struct {
	addresses []string
	scheme    string
	client    *http.Client
	log       *slog.Logger
	logLimit  loglimit.Limiter
}

// NewPeers returns the Peers for the host:port addresses of the gateways' internal ports, or nil if there
// are none. A host may resolve to several IP addresses. secure is nil for plaintext connections.
func NewPeers(addresses []string, secure *tls.Config, log *slog.Logger) *Peers {
	if len(addresses) == 0 {
		return nil
	}
	p := &Peers{addresses: addresses, scheme: "http://", log: log, client: &http.Client{
		Timeout: peerTimeout, CheckRedirect: kube.NoRedirect,
		Transport: &http.Transport{TLSClientConfig: secure, DialContext: dialPeer, IdleConnTimeout: time.Minute},
	}}
	if secure != nil {
		p.scheme = "https://"
	}
	return p
}

const (
	// peerTimeout is longer than a renewal can take, which makes up to four requests.
	peerTimeout = 5 * callTimeout
	dialTimeout = 2 * time.Second
	// maxPeerMessage is enough for a session that is made of the largest answers of an issuer.
	maxPeerMessage = 4 * maxAnswer
)

// errNoPeer is the error if no gateway has answered.
var errNoPeer = errors.New("no gateway of gateway.peers renews sessions")

// renew asks the highest-ranked gateway to renew a session and returns its response. If that gateway is
// unavailable, it tries the next.
func (p *Peers) renew(ctx context.Context, path string, of [sha256.Size]byte, sealed string) (string, error) {
	all, err := p.ranked(ctx, of)
	if err != nil {
		return "", err
	}
	for _, at := range all {
		answer, err := p.post(ctx, p.scheme+at+path, sealed)
		if _, ok := errors.AsType[*peerError](err); !ok {
			return answer, err
		}
		if p.logLimit.Allow(at) {
			p.log.Warn("peer gateway failed to renew a session; trying the next peer", "address", at, "err", err)
		}
	}
	return "", errNoPeer
}

// find returns the response of the first gateway that has what sealed asks for, or "".
func (p *Peers) find(ctx context.Context, path, sealed string) string {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	all, _ := p.ranked(ctx, [sha256.Size]byte{}) // a renewal reports the error
	answers := make(chan string, len(all))
	for _, at := range all {
		go func() {
			answer, _ := p.post(ctx, p.scheme+at+path, sealed) // most gateways do not have it
			answers <- answer
		}()
	}
	for range all {
		if answer := <-answers; answer != "" {
			return answer
		}
	}
	return ""
}

// ranked returns the addresses of all gateways in rendezvous hash order for a session. Every gateway
// computes the same order, and most sessions keep their first choice when a gateway joins or leaves.
func (p *Peers) ranked(ctx context.Context, of [sha256.Size]byte) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var all []string
	for _, a := range p.addresses {
		host, port, err := net.SplitHostPort(a)
		if err != nil {
			return nil, err
		}
		ips, err := net.DefaultResolver.LookupHost(ctx, host)
		var no *net.DNSError
		if errors.As(err, &no) && no.IsNotFound { // a headless service without ready pods
			continue
		}
		if err != nil {
			return nil, &unavailable{fmt.Errorf("gateway.peers: %w", err)}
		}
		for _, ip := range ips {
			all = append(all, net.JoinHostPort(ip, port))
		}
	}
	rank := func(at string) [sha256.Size]byte { return sha256.Sum256(append(of[:], at...)) }
	slices.SortFunc(all, func(a, b string) int {
		ra, rb := rank(a), rank(b)
		return cmp.Or(bytes.Compare(ra[:], rb[:]), strings.Compare(a, b))
	})
	return slices.Compact(all), nil
}

// peerError is the error of a gateway that has not tried to renew the session.
type peerError struct{ error }

func (p *Peers) post(ctx context.Context, url, sealed string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(sealed))
	if err != nil {
		return "", err
	}
	resp, err := p.client.Do(req)
	if err != nil {
		return "", &peerError{err}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxPeerMessage))
	if err != nil {
		return "", &peerError{err}
	}
	switch resp.StatusCode {
	case http.StatusOK:
		return string(body), nil
	case http.StatusUnauthorized:
		return "", errNotRenewed
	case http.StatusBadGateway:
		return "", &unavailable{fmt.Errorf("another gateway: %s", bytes.TrimSpace(body))}
	}
	return "", &peerError{fmt.Errorf("%s: %.200q", resp.Status, body)}
}

// ServeRenewal implements Renewer.
func (b *browserLogin) ServeRenewal(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxPeerMessage))
	var old session
	if err != nil || b.sessions.openText(string(body), &old) != nil || old.Refresh == "" {
		http.Error(w, "no session of this tenant: do all gateways have the same tenants.yaml?", http.StatusBadRequest)
		return
	}
	next, err := b.renewDirectly(r.Context(), &old)
	var gone *unavailable
	switch {
	case errors.As(err, &gone):
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	case err != nil:
		http.Error(w, err.Error(), http.StatusUnauthorized)
		return
	}
	text, err := b.sessions.sealText(next)
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnauthorized)
		return
	}
	_, _ = io.WriteString(w, text) // the gateway that asked may be gone
}

func dialPeer(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return peerdial.Dial(ctx, network, address)
}
