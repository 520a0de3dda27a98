package bucket

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/clewtrace/clew/internal/retryafter"
	"github.com/clewtrace/clew/storage/backend"
)

// Kind is a class of request errors.
type Kind struct {
	Name string // in metrics
	// Remedy says what an operator can do. Keys replaces {store} and {client} in it.
	Remedy    string
	Temporary bool // trying again may help
	Expected  bool // not a fault of the server or its configuration
	// Unprocessed says that the request has certainly changed nothing.
	Unprocessed bool
	// Lasts is how long such errors are known to go on. Try does not give up sooner.
	Lasts time.Duration
}

// The kinds that all providers have.
var (
	Cancelled   = &Kind{Name: "cancelled", Expected: true}
	NotFound    = &Kind{Name: "not_found", Expected: true}
	Condition   = &Kind{Name: "condition", Expected: true}
	Conflict    = &Kind{Name: "conflict", Temporary: true, Expected: true}
	Range       = &Kind{Name: "range", Expected: true}
	Throttled   = &Kind{Name: "throttled", Remedy: "the server is throttling requests: lower {client}.max_connections if this persists", Temporary: true}
	Server      = &Kind{Name: "server", Remedy: "the server has an internal error: see its log", Temporary: true}
	Timeout     = &Kind{Name: "timeout", Remedy: "check whether the server or the network is overloaded, or raise {client}.response_timeout and stall_timeout", Temporary: true}
	Connection  = &Kind{Name: "connection", Remedy: "check that the server is running, and that {store}.endpoint and the proxy are correct", Temporary: true}
	Truncated   = &Kind{Name: "truncated", Remedy: "the server or a proxy in front of it truncates responses: see their logs", Temporary: true}
	Damaged     = &Kind{Name: "damaged", Remedy: "the data was corrupted in transit: check the network, any proxy, and this machine's memory", Temporary: true}
	Denied      = &Kind{Name: "denied", Remedy: "the credentials are valid but lack permission: docs/storage.md has the policy that Clew needs"}
	TLS         = &Kind{Name: "tls", Remedy: "set {client}.ca_file to the CA of the server's certificate, and use the certificate's host name in {store}.endpoint"}
	Plain       = &Kind{Name: "tls", Remedy: "begin {store}.endpoint with http:// for a server without TLS, and with https:// for one with it"}
	Redirected  = &Kind{Name: "endpoint", Remedy: "set {store}.endpoint to the storage server itself, with https:// if it has TLS"}
	Full        = &Kind{Name: "full", Remedy: "the server has no space left for this bucket: free some, or raise its quota"}
	Unsupported = &Kind{Name: "unsupported", Remedy: "the server lacks a feature that Clew needs: see docs/storage.md"}
	Whole       = &Kind{Name: "whole", Remedy: "the server, or a cache or proxy in front of it, ignores the Range header: pass the header through, or set {store}.endpoint to the storage server itself"}
	Refused     = &Kind{Name: "refused"}
	Invalid     = &Kind{Name: "invalid", Expected: true}
)

// Errors that KindOf knows.
var (
	ErrKey   = errors.New("invalid key")
	ErrLarge = errors.New("too large")
	ErrNoTag = errors.New("the response has no ETag: check whether a proxy removes it")
	ErrShort = errors.New("the answer ended early")
	// ErrWhole reports a server that ignores the Range header, as RFC 9110 allows. Tolerating that would
	// transfer the whole object for every range.
	ErrWhole = errors.New("the response has the whole object instead of the requested range")

	errClosed  = errors.New("the server closed the connection")
	errStalled = errors.New("the transfer stood still")
)

// Redirect is the target of a redirect that did not come from a storage server.
type Redirect string

func (e Redirect) Error() string { return "the response redirects to " + string(e) }

// KindOfStatus returns the kind of an HTTP status, nil for success.
func KindOfStatus(status int) *Kind {
	switch status {
	case http.StatusNotModified, http.StatusPreconditionFailed:
		return Condition
	case http.StatusConflict: // with a concurrent request
		return Conflict
	case http.StatusNotFound:
		return NotFound
	case http.StatusRequestedRangeNotSatisfiable:
		return Range
	case http.StatusForbidden, http.StatusUnauthorized:
		return Denied
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return Throttled
	case http.StatusRequestTimeout, http.StatusGatewayTimeout:
		return Timeout
	case http.StatusInsufficientStorage:
		return Full
	case http.StatusNotImplemented, http.StatusMethodNotAllowed:
		return Unsupported
	}
	switch {
	case status >= 500:
		return Server
	case status >= 300:
		return Refused
	}
	return nil
}

// KindOf returns the kind of an error that is not a provider's response.
func KindOf(err error) *Kind {
	var (
		known   *failure
		record  tls.RecordHeaderError
		cert    *tls.CertificateVerificationError
		unknown x509.UnknownAuthorityError
		host    x509.HostnameError
		timeout net.Error
	)
	switch {
	case errors.As(err, &known):
		return known.kind
	case errors.As(err, new(*retryafter.HeldError)):
		return TooSoon
	case errors.Is(err, backend.ErrNotFound):
		return NotFound
	case errors.Is(err, context.Canceled):
		return Cancelled
	case errors.Is(err, ErrKey), errors.Is(err, ErrLarge), errors.Is(err, ErrNoTag):
		return Invalid
	case errors.Is(err, backend.ErrConflict):
		return Condition
	case errors.Is(err, backend.ErrNoConditions):
		return Unsupported
	case errors.Is(err, ErrWhole):
		return Whole
	case errors.As(err, &cert), errors.As(err, &unknown), errors.As(err, &host):
		return TLS
	case errors.As(err, &record), strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return Plain
	case errors.As(err, new(Redirect)):
		return Redirected
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, ErrShort):
		return Truncated
	case errors.Is(err, errStalled), errors.As(err, &timeout) && timeout.Timeout(), errors.Is(err, syscall.ETIMEDOUT):
		return Timeout
	}
	return Connection
}

// failure is an error whose kind is known.
type failure struct {
	error
	kind *Kind
}

func (f *failure) Unwrap() error { return f.error }

// WithKind returns err as an error of a kind.
func WithKind(err error, k *Kind) error { return &failure{err, k} }

// IsTemporary reports whether an error from a store is transient, for example because the server is
// unreachable.
func IsTemporary(err error) bool {
	var f *failure
	return errors.As(err, &f) && f.kind.Temporary
}

// Keys names the sections of the configuration that remedies refer to.
type Keys struct{ Store, Client string }

// Failed returns the error of a store's operation, with the key, the store and the remedy for its kind.
func (k Keys) Failed(op, key string, store fmt.Stringer, err error, kind *Kind) error {
	if kind == NotFound {
		err = backend.ErrNotFound
	}
	remedy := strings.NewReplacer("{store}", k.Store, "{client}", k.Client).Replace(kind.Remedy)
	if remedy != "" {
		remedy = ": " + remedy
	}
	return &failure{fmt.Errorf("%s %s in %s: %w%s", op, key, store, err, remedy), kind}
}

// WithoutURL removes the URL of a request from its error. It is redundant, and may hold a signature.
func WithoutURL(err error) error {
	var u *url.Error
	if errors.As(err, &u) && u.Error() == err.Error() { // the url.Error is the outermost error
		return u.Err
	}
	return err
}

// RefuseRedirect returns a Redirect if a response is one. Following it would send the credentials, or the
// data, to another server.
func RefuseRedirect(res *http.Response) error {
	if to := res.Header.Get("Location"); res.StatusCode/100 == 3 && to != "" {
		to, _, _ = strings.Cut(to, "?") // the query may repeat the request's signature
		return Redirect(to)
	}
	return nil
}

// OneLine shortens an error of an identity library, which may print a whole response between rows of hyphens.
func OneLine(err error) error {
	words := slices.DeleteFunc(strings.Fields(err.Error()), func(w string) bool { return strings.Trim(w, "-") == "" })
	return fmt.Errorf("%.500s", strings.Join(words, " "))
}
