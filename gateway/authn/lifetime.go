package authn

import (
	"context"
	"net/http"
	"time"

	"github.com/clewtrace/clew/internal/cluster/logouts"
)

// sessionTime is how long a session's cookie is valid. A renewal issues a new one.
const sessionTime = 7 * 24 * time.Hour

// login is what all cookies of one session have in common.
type login struct {
	logouts.Session
	// Settings is sessionCookies.settings at the time of the login.
	Settings string `json:"settings"`
}

// sessionCookies seals the sessions of one Login, and decides when they begin and end.
type sessionCookies struct {
	*cookieSealer
	// settings is a hash of the settings whose change ends all sessions, beside the secret of the cookies.
	settings string
	logouts  *logouts.Cache
}

// current returns the request's session, or nil if it has none or that has ended. The session may need renewal.
func (c *sessionCookies) current(ctx context.Context, h http.Header) *session {
	var s session
	if c.open(h, &s) != nil || s.Login.Settings != c.settings || s.age() >= sessionTime || c.logouts.List(ctx).Ended(s.Login.Session) {
		return nil
	}
	return &s
}

// age returns the time since the session's cookie was issued.
func (s *session) age() time.Duration { return now().Sub(time.Unix(s.Sealed, 0)) }

// begin returns the login for a user whose new cookie replaces that of the request. No logout could reach the replaced
// session, so it goes on as the new one, or ends if it is another user's.
func (c *sessionCookies) begin(r *http.Request, user string) login {
	user = hashOf(c.name, user)
	if old := c.current(r.Context(), r.Header); old != nil {
		if old.Login.User == user {
			return old.Login
		}
		c.logouts.End(r.Context(), old.Login.Session)
	}
	return login{c.logouts.List(r.Context()).Begin(user, now()), c.settings}
}

// end deletes the request's cookie, and ends all copies of it. It returns the session, or nil if there was none.
func (c *sessionCookies) end(w http.ResponseWriter, r *http.Request) *session {
	SetCookies(w, r, c.expired())
	s := c.current(r.Context(), r.Header)
	if s != nil {
		c.logouts.End(r.Context(), s.Login.Session)
	}
	return s
}
