// Package loginpage renders the gateway's HTML pages for login, logout and refused requests. They look
// like the web app but are self-contained, because the web app may run in another process.
package loginpage

import (
	"crypto/sha256"
	_ "embed" // the parts of the page
	"encoding/base64"
	"html/template"
	"net/http"
	"time"
)

// Page is a title with some text and buttons. Texts may come from clients and providers: they are escaped.
type Page struct {
	Title  string
	Text   []string
	Failed bool
	// LoggedOut removes what the web app remembers of its users in the browser.
	LoggedOut bool
	// Password is a login form; nil: there is none.
	Password *Password
	// Tenant is a form for the name of a tenant; nil: there is none.
	Tenant  *Tenant
	Actions []Action
	// Facts are details for the administrator whom the user asks for help.
	Facts []Fact
}

// Password is a form for a name and a password.
type Password struct {
	URL   string // the address that takes the fields user and password
	User  string // the previously entered user name
	Error string // why the previous attempt failed; empty before the first attempt
}

// Tenant is a form that posts the field tenant to the address of its page.
type Tenant struct {
	Error string // why the previous attempt failed; empty before the first attempt
}

// Action is a button.
type Action struct {
	Label, URL string
	Post       bool // submit a form, for actions that change state
	Primary    bool // highlight the button
	// Hint is the form field hint, with Post.
	Hint string
}

// Fact is a name with its value.
type Fact struct{ Name, Value string }

// FormatTime returns a time for people.
func FormatTime(t time.Time) string { return t.UTC().Format("15:04:05 UTC on 2 January") }

//go:embed page.html
var text string

//go:embed page.css
var style string

//go:embed theme.js
var theme string

//go:embed session.js
var session string

var script = theme + session

var body = template.Must(template.New("").Funcs(template.FuncMap{
	"style":  func() template.CSS { return template.CSS(style) },
	"script": func() template.JS { return template.JS(script) },
}).Parse(text))

// policy allows the style and the script of the page.
var policy = "default-src 'none'; style-src '" + hash(style) + "'; script-src '" + hash(script) + "'; base-uri 'none'; frame-ancestors 'none'"

func hash(s string) string {
	sum := sha256.Sum256([]byte(s))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}

// Write answers with the page.
func (p *Page) Write(w http.ResponseWriter, code int) {
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	forms := "; form-action 'self'"
	if p.Tenant != nil { // browsers apply form-action to redirects too, and this form may end at an identity provider
		forms = ""
	}
	h.Set("Content-Security-Policy", policy+forms)
	h.Set("Cache-Control", "no-store")
	h.Set("Referrer-Policy", "same-origin") // the address of a callback has a code in it
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(code)
	_ = body.Execute(w, p) // the client may be gone
}
