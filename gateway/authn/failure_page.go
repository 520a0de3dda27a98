package authn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"unicode"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/clewtrace/clew/gateway/loginpage"
	"github.com/clewtrace/clew/internal/shorten"
)

// oauthError is the error response of a provider (RFC 6749, 4.1.2.1).
type oauthError struct{ code, description string }

func (d *oauthError) Error() string { return strings.Trim(d.code+": "+d.description, ": ") }

// missingClaim is the error for a token without the claim that names its user.
type missingClaim string

func (m missingClaim) Error() string { return "there is no " + string(m) }

// unverifiedClaim is the error for a token whose issuer has not verified the claim that names its user.
type unverifiedClaim string

func (u unverifiedClaim) Error() string { return string(u) + verifiedSuffix + " is false" }

// errUnknownLogin is the error for a callback to which no pendingLogin belongs.
var errUnknownLogin = errors.New("the login was started too long ago, with another secret, or in another browser")

// failurePage explains a failed login to the user and to their administrator. The errors never contain an
// authorization code or a token.
func (b *browserLogin) failurePage(err error) (int, *loginpage.Page) {
	at := b.provider.name()
	say := func(code int, title string, text ...string) (int, *loginpage.Page) {
		return code, &loginpage.Page{Title: title, Text: text, Failed: true}
	}
	var no *oauthError
	if answer := (*oauth2.RetrieveError)(nil); errors.As(err, &answer) && !isTemporary(err) {
		no = &oauthError{answer.ErrorCode, answer.ErrorDescription}
	}
	var late *oidc.TokenExpiredError
	var claim missingClaim
	var unverified unverifiedClaim
	switch {
	case errors.Is(err, errUnknownLogin):
		return say(http.StatusBadRequest, "This login took too long", "The login has expired, or was started in another browser. Log in again to continue to your page.")
	case no != nil || errors.As(err, &no):
		return b.oauthErrorPage(no)
	case errors.As(err, &late):
		return say(http.StatusForbidden, "The clocks are out of sync",
			fmt.Sprintf("The token that %s just issued expired at %s, and Clew's clock says %s.", at, loginpage.FormatTime(late.Expiry), loginpage.FormatTime(now())), "Ask your Clew administrator to check the clock.")
	case strings.Contains(err.Error(), "(not before)"): // the text of go-oidc, which has no error type for it
		return say(http.StatusForbidden, "The clocks are out of sync",
			fmt.Sprintf("The token that %s just issued is not valid yet: Clew's clock says %s.", at, loginpage.FormatTime(now())), "Ask your Clew administrator to check the clock.")
	case errors.As(err, &claim):
		return say(http.StatusForbidden, at+" did not send your user name",
			fmt.Sprintf("Clew identifies users by the claim “%s”. Your account does not have it, or it is not sent to Clew.", string(claim)),
			"Ask your account administrator to add it, or your Clew administrator to choose another claim with usernameClaim.")
	case errors.As(err, &unverified):
		return say(http.StatusForbidden, at+" has not verified your user name",
			fmt.Sprintf("Clew identifies users by the claim “%s”, and for your account %s.", string(unverified), unverified),
			"Verify it at the identity provider, or ask your account administrator to. Then log in again.")
	case isTemporary(err), errors.As(err, new(*unavailable)):
		return say(http.StatusServiceUnavailable, at+" does not answer", "Clew needs this identity provider to log you in. Try again in a moment.")
	}
	return say(http.StatusForbidden, "Login with "+at+" failed", "Show this error to your Clew administrator: “"+plain(err.Error())+"”")
}

// oauthErrorPage explains an oauthError.
func (b *browserLogin) oauthErrorPage(no *oauthError) (int, *loginpage.Page) {
	at, code := b.provider.name(), http.StatusForbidden
	title, todo := at+" did not log you in", "Clew's configuration at the identity provider may be wrong. Show this page to your Clew administrator."
	switch no.code {
	case "access_denied":
		title, todo = at+" did not let you in", "Ask your account administrator whether your account may use Clew."
	case "server_error", "temporarily_unavailable":
		code, title, todo = http.StatusServiceUnavailable, at+" cannot log you in now", "Try again in a moment."
	case "invalid_grant":
		todo = "The login took too long, or its last page was loaded twice. Log in again."
	case "invalid_scope":
		todo = "Clew requested a scope that is not allowed. Ask your Clew administrator to change oidc.scopes."
	case "invalid_client", "unauthorized_client":
		title, todo = at+" does not accept Clew", "Ask your Clew administrator to check clientID and clientSecret."
	}
	out := &loginpage.Page{Title: title, Text: []string{todo}, Failed: true}
	if said := plain(no.Error()); said != "" {
		out.Text = []string{"The identity provider says: “" + said + "”", todo}
	}
	return code, out
}

// maxQuoted bounds the text of a provider on a page.
const maxQuoted = 400

// plain returns a text of a provider without control characters, such as those that change the direction
// of writing.
func plain(text string) string {
	return shorten.Runes(strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text), maxQuoted)
}

// writeFailure responds with failurePage and logs the error with a reference ID that the page also shows.
// to is the URL that the user requested.
func (b *browserLogin) writeFailure(w http.ResponseWriter, err error, to string) {
	code, p := b.failurePage(err)
	mark, level := newMark(), slog.LevelWarn
	if errors.Is(err, errUnknownLogin) && !b.logLimit.Allow("lost") { // anybody can cause it
		level = slog.LevelDebug
	}
	b.opts.countLogin(b.tenant, b.kind, "failed")
	b.log.Log(context.Background(), level, "login failed", "by", b.kind, "tenant", b.tenant, "mark", mark, "err", err)
	if to == "" {
		to = b.opts.Base + "/" + url.PathEscape(b.tenant)
	}
	p.Actions = []loginpage.Action{
		{Label: "Log in again", URL: to, Primary: true},
		{Label: "Log in as somebody else", URL: b.opts.Base + "/" + b.kind + "/" + url.PathEscape(b.tenant) + "/login?again=1&rd=" + url.QueryEscape(to)},
	}
	p.Facts = []loginpage.Fact{{Name: "Tenant", Value: b.tenant}, {Name: "Time", Value: loginpage.FormatTime(now())}, {Name: "Log reference", Value: mark}}
	p.Write(w, code)
}
