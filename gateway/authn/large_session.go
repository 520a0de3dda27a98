package authn

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
)

// A stock nginx refuses a response whose head exceeds 4 KiB, and 200 group IDs alone have 7 KiB. So a large session
// leaves its groups, and if need be its tokens, on the gateway's Shelf. Other gateways fetch them from their peers. If
// no gateway has the groups any more, the issuer is asked again. Roles need neither, as long as they name the same
// groups: the cookie keeps those of the user, if they fit.

const (
	// maxSessionBytes limits a session's cookie, so that the head of a response has room for other headers.
	maxSessionBytes = 3000
	// maxCallbackBytes limits the cookie together with the address that a login returns to.
	maxCallbackBytes = 3400
	// minSessionBytes is the room that a cookie has beside any address.
	minSessionBytes = 1000
)

// shelved says which parts a session has on the Shelf.
type shelved struct {
	// Groups and Tokens are the hashes of the parts, or empty.
	Groups string `json:"g,omitempty"`
	Tokens string `json:"t,omitempty"`
	// Named is the hash of the NamedGroups of which session.Groups has all that the user is in, or empty.
	Named string `json:"n,omitempty"`
}

// NamedGroups are the groups that role bindings name.
type NamedGroups struct {
	sorted []string
	hash   string
}

// NewNamedGroups takes ownership of names, which may repeat.
func NewNamedGroups(names []string) NamedGroups {
	slices.Sort(names)
	names = slices.Compact(names)
	return NamedGroups{names, hashOf(names...)}
}

func (n NamedGroups) lacks(group string) bool {
	_, found := slices.BinarySearch(n.sorted, group)
	return !found
}

// cookies returns the cookies of a session that was just created or renewed. They have at most room bytes, unless the
// user's name alone needs more.
func (b *browserLogin) cookies(whole *session, room int) ([]*http.Cookie, error) {
	s := *whole
	s.Sealed = now().Unix()
	fits := func() bool {
		text, err := b.sessions.sealText(&s)
		return err == nil && len(text) <= room
	}
	if !fits() && s.Shelved.Groups == "" && len(s.Groups) > 0 {
		named := b.opts.NamedGroups()
		s.Shelved.Groups = b.opts.Shelf.put(&part{Groups: s.Groups})
		s.Shelved.Named = named.hash
		s.Groups = slices.DeleteFunc(slices.Clone(s.Groups), named.lacks)
	}
	groups := s.Groups
	s.Groups = nil // the tokens come first, because they can obtain the groups again
	if !fits() {
		s.Shelved.Tokens = b.opts.Shelf.put(&part{Refresh: s.Refresh, Token: s.Token})
		s.Refresh = ""
		s.Token = ""
	}
	s.Groups = groups
	if !fits() {
		s.Groups = nil
		s.Shelved.Named = ""
	}
	return b.sessions.seal(&s, sessionTime)
}

// restoreTokens gives a session its tokens back, unless they are lost.
func (b *browserLogin) restoreTokens(ctx context.Context, s *session) {
	if s.Shelved.Tokens == "" {
		return
	}
	if p := b.findPart(ctx, s.Shelved.Tokens); p != nil {
		s.Refresh = p.Refresh
		s.Token = p.Token
		s.Shelved.Tokens = ""
	}
}

// restoreGroups gives a session its groups back, and reports whether it has those that matter: all, or else those that
// roles name.
func (b *browserLogin) restoreGroups(ctx context.Context, s *session, all bool) bool {
	if s.Shelved.Groups == "" {
		return true
	}
	enough := !all && s.Shelved.Named == b.opts.NamedGroups().hash
	p := b.opts.Shelf.get(s.Shelved.Groups)
	if p == nil && !enough {
		p = b.findPart(ctx, s.Shelved.Groups)
	}
	if p == nil {
		return enough
	}
	s.setGroups(p.Groups)
	return true
}

// setGroups sets all groups of the user.
func (s *session) setGroups(all []string) {
	s.Groups = all
	s.Shelved.Groups = ""
	s.Shelved.Named = ""
}

// findPart returns a part from the Shelf of this gateway or of a peer, or nil.
func (b *browserLogin) findPart(ctx context.Context, hash string) *part {
	if p := b.opts.Shelf.get(hash); p != nil || b.peers == nil {
		return p
	}
	asked, err := b.sessions.sealText(hash)
	if err != nil {
		return nil
	}
	var p part
	if b.sessions.openText(b.peers.find(ctx, RenewalPath+b.kind+"/"+url.PathEscape(b.tenant)+PartPath, asked), &p) != nil {
		return nil
	}
	b.opts.Shelf.put(&p)
	return &p
}

// ServePart implements Renewer.
func (b *browserLogin) ServePart(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, cookieBytes))
	var hash string
	err = errors.Join(err, b.sessions.openText(string(body), &hash))
	p := b.opts.Shelf.get(hash)
	if err != nil || p == nil {
		http.NotFound(w, r)
		return
	}
	text, err := b.sessions.sealText(p)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = io.WriteString(w, text) // the gateway that asked may be gone
}
