package logouts

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/clewtrace/clew/internal/peerdial"
)

// Path is where gateways post to frontends. No route of the gateway leads there.
const Path = "/logouts"

// maxUserBytes limits Session.User, and maxMessageBytes is enough for maxEntries of that size.
const (
	maxUserBytes    = 32
	maxMessageBytes = 8 << 20
)

// message is the body of a request and of its response.
type message struct {
	Entries List `json:"entries"`
	// Problem is the error of the frontend's Source.
	Problem string `json:"problem,omitempty"`
}

func readMessage(body io.Reader) (m message, _ error) {
	if err := json.NewDecoder(io.LimitReader(body, maxMessageBytes)).Decode(&m); err != nil {
		return message{}, fmt.Errorf("read a list of logouts: %w", err)
	}
	if slices.ContainsFunc(m.Entries, func(e Entry) bool { return len(e.User) > maxUserBytes }) {
		return message{}, fmt.Errorf("read a list of logouts: a user has more than %d bytes", maxUserBytes)
	}
	return m, nil
}

// ServeHTTP answers the POST requests of Ask.
func (s Source) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Content-Type") != "application/json" { // no form of another site can send that
		http.Error(w, "gateways POST application/json here", http.StatusBadRequest)
		return
	}
	asked, err := readMessage(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	var answer message
	if answer.Entries, err = s(r.Context(), asked.Entries); err != nil {
		answer.Problem = err.Error()
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // the gateway may be gone
}

// Ask returns the Source that asks the frontends at host:port. secure is nil for plaintext connections.
func Ask(address string, secure *tls.Config) Source {
	url := "http://" + address + Path
	if secure != nil {
		url = "https://" + address + Path
	}
	// Each request has its own connection, so that it may reach another frontend.
	transport := &http.Transport{TLSClientConfig: secure.Clone(), DisableKeepAlives: true, DialContext: peerdial.Dial}
	return func(ctx context.Context, add List) (List, error) {
		body, err := json.Marshal(message{Entries: add})
		if err != nil {
			return nil, err
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return nil, err
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return nil, fmt.Errorf("ask %s: %w", url, err)
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%s answers %s: the frontend needs release 0.7.0 or later", url, resp.Status)
		}
		answer, err := readMessage(resp.Body)
		if answer.Problem != "" {
			err = errors.New("frontend: " + answer.Problem)
		}
		return answer.Entries, err
	}
}
