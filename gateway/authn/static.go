package authn

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"net/http"
	"sync"

	"golang.org/x/crypto/bcrypt"

	"github.com/clewtrace/clew/gateway/tenants"
)

// tokens holds the hashes of the static tokens in tenants.yaml.
type tokens []knownToken

type knownToken struct {
	hash   [sha256.Size]byte
	caller Caller
}

// Tokens authenticates by a list of tokens.
func Tokens(list []tenants.Token) (Authenticator, error) {
	var out tokens
	for i, t := range list {
		hash, err := hex.DecodeString(t.SHA256)
		if err != nil || len(hash) != sha256.Size {
			return nil, fmt.Errorf("tokens[%d].sha256: is not the hash of a token: make one with clew hash token", i)
		}
		out = append(out, knownToken{[sha256.Size]byte(hash), Caller{Subject: t.Subject, Groups: t.Groups, By: "token"}})
	}
	return out, nil
}

// Authenticate implements Authenticator. It does not refuse an unlisted token, because another method may
// accept it.
func (l tokens) Authenticate(_ context.Context, c *Credentials) (*Caller, error) {
	token := c.Bearer()
	if token == "" {
		return nil, ErrNone
	}
	hash := sha256.Sum256([]byte(token))
	found := -1
	for i := range l { // compare all entries, to prevent timing attacks
		if subtle.ConstantTimeCompare(hash[:], l[i].hash[:]) == 1 {
			found = i
		}
	}
	if found < 0 {
		return nil, ErrNone
	}
	caller := l[found].caller
	caller.Token = token
	return &caller, nil
}

// users checks passwords. bcrypt deliberately takes about 100 ms, so verified passwords are cached as
// keyed hashes.
type users struct {
	byName      map[string]*tenants.User
	dummy       []byte // a hash that is compared for unknown users, against timing attacks
	key         [32]byte
	comparisons chan struct{} // bounds how many passwords are compared at a time

	mu       sync.Mutex
	verified map[[sha256.Size]byte]struct{}
}

func newUsers(list []tenants.User) (*users, error) {
	u := &users{byName: map[string]*tenants.User{}, comparisons: make(chan struct{}, 2), verified: map[[sha256.Size]byte]struct{}{}}
	for i := range list {
		if _, err := bcrypt.Cost([]byte(list[i].Bcrypt)); err != nil {
			return nil, fmt.Errorf("users[%d].bcrypt: is not the hash of a password: make one with clew hash password", i)
		}
		if u.byName[list[i].Name] != nil {
			return nil, fmt.Errorf("users[%d]: %q appears twice", i, list[i].Name)
		}
		u.byName[list[i].Name] = &list[i]
		u.dummy = []byte(list[i].Bcrypt)
	}
	_, _ = rand.Read(u.key[:]) // never fails
	return u, nil
}

// Authenticate implements Authenticator, for programs.
func (u *users) Authenticate(ctx context.Context, c *Credentials) (*Caller, error) {
	name, password, ok := (&http.Request{Header: c.Header}).BasicAuth()
	if !ok {
		return nil, ErrNone
	}
	user, err := u.check(ctx, name, password)
	if err != nil {
		return nil, err
	}
	return &Caller{Subject: user.Name, Groups: user.Groups, By: "basic"}, nil
}

// check returns the user of a name if the password is right.
func (u *users) check(ctx context.Context, name, password string) (*tenants.User, error) {
	user, hash := u.byName[name], u.dummy
	if user != nil {
		hash = []byte(user.Bcrypt)
	}
	mac := hmac.New(sha256.New, u.key[:])
	fmt.Fprintf(mac, "%d %s%s", len(name), name, password)
	sum := [sha256.Size]byte(mac.Sum(nil))
	u.mu.Lock()
	_, right := u.verified[sum]
	u.mu.Unlock()
	if right {
		return user, nil
	}
	select {
	case u.comparisons <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	err := bcrypt.CompareHashAndPassword(hash, []byte(password))
	<-u.comparisons
	if err != nil || user == nil {
		return nil, refuse("basic", "wrong user or password")
	}
	u.mu.Lock()
	u.verified[sum] = struct{}{} // at most one for each user, as each has one password
	u.mu.Unlock()
	return user, nil
}
