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
)

// oauthError is the error response of a provider (RFC 6749, 4.1.2.1).
type oauthError struct{ code, description string }

func (d *oauthError) Error() string { return strings.Trim(d.code+": "+d.description, ": ") }

// missingClaim is the error for a token without the claim that names its user.
type missingClaim string

func (m missingClaim) Error() string { return "there is no " + string(m) }

// errUnknownLogin is the error for a callback to which no pendingLogin belongs.
var errUnknownLogin = errors.New("the login was begun too long ago, with another secret, or in another browser")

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
	var large *sessionTooLarge
	switch {
	case errors.Is(err, errUnknownLogin):
		return say(http.StatusBadRequest, "This login took too long", "It was begun too long ago, or in another browser. Log in again, and you will get to your page.")
	case no != nil || errors.As(err, &no):
		return b.oauthErrorPage(no)
	case errors.As(err, &late):
		return say(http.StatusForbidden, "Two clocks do not agree",
			fmt.Sprintf("What %s has just signed ended at %s, and Clew's clock says %s.", at, loginpage.FormatTime(late.Expiry), loginpage.FormatTime(now())), "Whoever runs Clew can set its clock right.")
	case strings.Contains(err.Error(), "(not before)"): // go-oidc has no type for it
		return say(http.StatusForbidden, "Two clocks do not agree",
			fmt.Sprintf("What %s has just signed is not valid yet, as Clew's clock says %s.", at, loginpage.FormatTime(now())), "Whoever runs Clew can set its clock right.")
	case errors.As(err, &claim):
		return say(http.StatusForbidden, at+" does not say who you are",
			fmt.Sprintf("Clew knows people by their “%s”. Your account has none, or Clew does not get to see it.", string(claim)),
			"Ask whoever manages the accounts to add it. Whoever runs Clew can choose another one: usernameClaim.")
	case errors.As(err, &large):
		return say(http.StatusForbidden, "You are in too many groups",
			fmt.Sprintf("%s names %d groups of yours, more than your browser can remember.", at, large.groups),
			"Ask whoever manages the accounts to tell Clew only of the groups that matter to it.")
	case isTemporary(err), errors.As(err, new(*unavailable)):
		return say(http.StatusServiceUnavailable, at+" does not answer", "It is what logs you in. Try again in a moment.")
	}
	return say(http.StatusForbidden, at+" and Clew do not agree", "Whoever runs Clew needs to know: “"+plain(err.Error())+"”")
}

// oauthErrorPage explains an oauthError.
func (b *browserLogin) oauthErrorPage(no *oauthError) (int, *loginpage.Page) {
	at, code := b.provider.name(), http.StatusForbidden
	title, todo := at+" did not log you in", "This is about how Clew is set up there. Show it to whoever runs Clew."
	switch no.code {
	case "access_denied":
		title, todo = at+" did not let you in", "Ask whoever manages the accounts whether yours may use Clew."
	case "server_error", "temporarily_unavailable":
		code, title, todo = http.StatusServiceUnavailable, at+" cannot log you in now", "Try again in a moment."
	case "invalid_grant":
		todo = "The login took too long, or its last page was loaded twice. Log in again."
	case "invalid_scope":
		todo = "Clew asks for more than it may: whoever runs Clew can change oidc.scopes."
	case "invalid_client", "unauthorized_client":
		title, todo = at+" does not accept Clew", "Whoever runs Clew should look at its clientID and clientSecret."
	}
	out := &loginpage.Page{Title: title, Text: []string{todo}, Failed: true}
	if said := plain(no.Error()); said != "" {
		out.Text = []string{"It says: “" + said + "”", todo}
	}
	return code, out
}

// maxQuoted bounds the text of a provider on a page.
const maxQuoted = 400

// plain returns a text of a provider without control characters, such as those that change the direction
// of writing.
func plain(text string) string {
	out := []rune(strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text))
	if len(out) > maxQuoted {
		return string(out[:maxQuoted]) + "…"
	}
	return string(out)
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
		{Label: "As somebody else", URL: b.opts.Base + "/" + b.kind + "/" + url.PathEscape(b.tenant) + "/login?again=1&rd=" + url.QueryEscape(to)},
	}
	p.Facts = []loginpage.Fact{{Name: "Tenant", Value: b.tenant}, {Name: "Time", Value: loginpage.FormatTime(now())}, {Name: "Mark in the log", Value: mark}}
	p.Write(w, code)
}
