package deletions

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/deletion"
)

// Path is the path of the HTTP API.
const Path = "/api/clew/deletions"

const (
	// maxBodyBytes is enough for MaxTraceIDs, even if they are indented.
	maxBodyBytes           = 8 << 20
	defaultLimit, maxLimit = 100, 1000
)

// endpoint returns a value to encode as JSON.
type endpoint func(*http.Request, *caller) (any, error)

// Mount returns a handler that serves the paths under Path, and passes all others to other.
func (a *API) Mount(other http.Handler) http.Handler {
	mux := http.NewServeMux()
	for _, route := range a.routes() {
		mux.HandleFunc(route.pattern, func(w http.ResponseWriter, r *http.Request) { a.serve(w, r, route.answer) })
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, Path) {
			mux.ServeHTTP(w, r)
		} else {
			other.ServeHTTP(w, r)
		}
	})
}

func (a *API) serve(w http.ResponseWriter, r *http.Request, e endpoint) {
	var value any
	c, err := a.callerOf(r.Header.Values, hostOf(r.RemoteAddr))
	if err == nil {
		value, err = e(r, c)
	}
	code := http.StatusOK
	if err != nil {
		var message string
		code, message = a.statusOf(r.Context(), err)
		value = map[string]string{"error": message}
	} else if receipt, ok := value.(*Receipt); ok && r.Method == http.MethodPost && receipt.State == deletion.Matching {
		code = http.StatusAccepted
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(value) // the client is gone
}

func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// userOf returns the user in the values of tenant.AccountHeader.
func userOf(account []string) string {
	var a struct {
		User string `json:"user"`
	}
	if len(account) > 0 {
		_ = json.Unmarshal([]byte(account[0]), &a) // without a user the caller counts as not authenticated
	}
	return a.User
}

// waitOf returns the parameter wait, and refuses all others. One that was meant for the body, such as
// dryRun, must not be ignored.
func waitOf(r *http.Request, otherwise time.Duration) (time.Duration, error) {
	if err := strict.Params(r, "wait"); err != nil {
		return 0, badRequest("%v: put the request into a JSON body, because URLs end up in logs", err)
	}
	v := r.URL.Query()
	if !v.Has("wait") {
		return otherwise, nil
	}
	wait, err := frontend.DurationParam(v, "wait")
	if err == nil && wait > maxWait {
		err = frontend.BadParam("wait", "at most %s", maxWait)
	}
	return wait, err
}

func (a *API) post(r *http.Request, c *caller) (any, error) {
	var wait time.Duration
	record, err := a.submit(r.Context(), c, func() (_ *Request, err error) {
		if wait, err = waitOf(r, defaultWait); err != nil {
			return nil, err
		}
		return readRequest(r)
	})
	if err != nil {
		return nil, err
	}
	return ReceiptOf(a.await(r.Context(), c, record, wait), time.Now()), nil
}

func readRequest(r *http.Request) (*Request, error) {
	body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxBodyBytes))
	if errors.As(err, new(*http.MaxBytesError)) {
		return nil, &frontend.Error{Code: http.StatusRequestEntityTooLarge, Msg: "the body is too large: send at most " + strconv.Itoa(MaxTraceIDs) + " trace IDs in one request"}
	}
	q := new(Request)
	if err == nil {
		err = strict.JSONFunc(body, q, q.mayBeNull)
	}
	if err != nil {
		return nil, badRequest(`%v; want JSON such as {"traceIds": ["4bf92f35"]}, {"query": "{ span.user = \"alice\" }", "start": "now-1d", "dryRun": true} or {"all": true}`, err)
	}
	q.dropUnusedSelector()
	return q, nil
}

func idOf(text string) (ulid.ULID, error) {
	id, err := ulid.ParseStrict(text)
	if err != nil {
		return id, badRequest("%.40q is not the ID of a deletion, which has 26 letters and digits", text)
	}
	return id, nil
}

func (a *API) get(r *http.Request, c *caller) (any, error) {
	id, err := idOf(r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	wait, err := waitOf(r, 0)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), storeTimeout)
	defer cancel()
	record, err := deletion.Get(ctx, c.store, c.tenant, id)
	if err != nil {
		return nil, err
	}
	if record.State == deletion.Matching && record.Match.Worker.IsZero() {
		a.o.Notify(c.tenant) // the frontend that stored it may have died before it could say so
	}
	return ReceiptOf(a.await(r.Context(), c, record, wait), time.Now()), nil
}

// strictly refuses a body, and any parameter but wait.
func strictly(e endpoint) endpoint {
	return func(r *http.Request, c *caller) (any, error) {
		if err := strict.OnlyParams(r, "wait"); err != nil {
			return nil, badRequest("%v", err)
		}
		return e(r, c)
	}
}

func (a *API) changeWith(change func(context.Context, *caller, ulid.ULID) (*deletion.Record, error)) endpoint {
	return func(r *http.Request, c *caller) (any, error) {
		id, err := idOf(r.PathValue("id"))
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(r.Context(), storeTimeout)
		defer cancel()
		record, err := change(ctx, c, id)
		if err != nil {
			return nil, err
		}
		return ReceiptOf(record, time.Now()), nil
	}
}

func (a *API) list(r *http.Request, c *caller) (_ any, err error) {
	v, limit, before := r.URL.Query(), defaultLimit, ulid.ULID{}
	if text := v.Get("limit"); text != "" {
		if limit, err = strconv.Atoi(text); err != nil || limit < 1 || limit > maxLimit {
			return nil, frontend.BadParam("limit", "%.40q: want a number from 1 to %d", text, maxLimit)
		}
	}
	if text := v.Get("before"); text != "" {
		if before, err = idOf(text); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), storeTimeout)
	defer cancel()
	records, more, err := deletion.List(ctx, c.store, c.tenant, before, limit)
	if err != nil {
		return nil, err
	}
	out := List{Deletions: make([]*Receipt, len(records))}
	for i, record := range records {
		out.Deletions[i] = ReceiptOf(record, time.Now())
		out.Deletions[i].TraceIDs = nil // they are in the single receipt
	}
	if more {
		out.Next = records[len(records)-1].ID.String()
	}
	return out, nil
}
