// Command oidcprovider is a real OpenID provider with a login page, for tests: that of
// github.com/zitadel/oidc. It prints its issuer when it is ready. Its users are alice, of
// the groups shop and admins, bob, of none, and carol, of 200 with GUIDs; their password is "verysecure".
package main

import (
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"
)

var users = map[string]*storage.User{
	"id-alice": {ID: "id-alice", Username: "alice", Password: "verysecure", FirstName: "Alice", Email: "alice@example.test", EmailVerified: true},
	"id-bob":   {ID: "id-bob", Username: "bob", Password: "verysecure", FirstName: "Bob", Email: "bob@example.test", EmailVerified: true},
	"id-carol": {ID: "id-carol", Username: "carol", Password: "verysecure", FirstName: "Carol", Email: "carol@example.test", EmailVerified: true},
}

var groups = map[string][]string{"id-alice": {"shop", "admins"}, "id-carol": guids(200)}

// guids returns the same IDs in each process. The tests of package logintest repeat them.
func guids(n int) (out []string) {
	for i := range n {
		b := sha256.Sum256([]byte{byte(i)})
		out = append(out, fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16]))
	}
	return out
}

type userStore struct{}

func (userStore) GetUserByID(id string) *storage.User { return users[id] }
func (userStore) ExampleClientID() string             { return storage.ServiceUserID }
func (userStore) GetUserByUsername(name string) *storage.User {
	return users["id-"+name]
}

// store adds to tokens what the example has not: a name to show, and groups.
type store struct{ *storage.Storage }

func (s store) SetUserinfoFromScopes(ctx context.Context, info *oidc.UserInfo, user, client string, scopes []string) error {
	if err := s.Storage.SetUserinfoFromScopes(ctx, info, user, client, scopes); err != nil {
		return err
	}
	add(info, user)
	return nil
}

func (s store) SetUserinfoFromRequest(ctx context.Context, info *oidc.UserInfo, r op.IDTokenRequest, scopes []string) error {
	if err := s.Storage.SetUserinfoFromRequest(ctx, info, r, scopes); err != nil {
		return err
	}
	add(info, r.GetSubject())
	return nil
}

func (s store) SetUserinfoFromToken(ctx context.Context, info *oidc.UserInfo, token, user, origin string) error {
	if err := s.Storage.SetUserinfoFromToken(ctx, info, token, user, origin); err != nil {
		return err
	}
	add(info, user)
	return nil
}

var lifetime = flag.Duration("lifetime", 0, "how long ID tokens are good; 0: an hour")

func (s store) GetClientByClientID(ctx context.Context, id string) (op.Client, error) {
	c, err := s.Storage.GetClientByClientID(ctx, id)
	if err != nil || *lifetime == 0 {
		return c, err
	}
	return shortLivedClient{c}, nil
}

// shortLivedClient is a client whose ID tokens are good for lifetime.
type shortLivedClient struct{ op.Client }

func (shortLivedClient) IDTokenLifetime() time.Duration { return *lifetime }

func add(info *oidc.UserInfo, user string) {
	if u := users[user]; u != nil {
		info.AppendClaims("name", u.Username)
		info.AppendClaims("groups", groups[user])
	}
}

func main() {
	log.SetFlags(0)
	address := flag.String("listen", "127.0.0.1:0", "where it listens")
	redirects := flag.String("redirects", "", "addresses to come back to, with commas between them")
	leash := flag.Bool("leash", false, "end when standard input does")
	padding := flag.Int("padding", 0, "characters that are added to access and refresh tokens")
	flag.Parse()
	if *leash {
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin)
			os.Exit(0)
		}()
	}
	l, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	issuer := fmt.Sprintf("http://%s/", l.Addr())
	storage.RegisterClients(storage.WebClient("clew", "secret", strings.Split(*redirects, ",")...), storage.WebClient("other", "secret", strings.Split(*redirects, ",")...))
	handler := exampleop.SetupServer(issuer, store{storage.NewStorage(userStore{})}, slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})), false)
	fmt.Println(issuer)
	log.Fatal(http.Serve(l, withLongTokens(handler, *padding)))
}
