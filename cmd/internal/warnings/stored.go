package warnings

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/clewtrace/clew/internal/peerdial"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// StoredTenantsPath is where a separate gateway, which has no store, asks a frontend.
	StoredTenantsPath = "/stored_tenants"
	// listTenantsEvery is how often a gateway looks for new tenants in the store.
	listTenantsEvery = 10 * time.Minute
	// maxTenantsAnswer limits the answer of a frontend.
	maxTenantsAnswer = 16 << 20
)

// StoredTenants returns what config.Config.StoredTenants does, from any source.
type StoredTenants func(context.Context) ([]tenant.ID, error)

// WatchStored warns of the stored tenants that no login of this process's gateway reaches.
func (w *List) WatchStored(ctx context.Context, list StoredTenants) {
	var stored []tenant.ID
	var listed time.Time
	for {
		if time.Since(listed) >= listTenantsEvery {
			ids, err := list(ctx)
			if err != nil {
				w.log.Debug("cannot list the stored tenants", "err", err)
			} else {
				stored = ids
				listed = time.Now()
			}
		}
		w.set("stored tenants", w.c.WarnOfUnreached(stored))
		if !wait.Sleep(ctx, w.c.Limits.Reload) {
			return
		}
	}
}

// ServeHTTP answers at StoredTenantsPath.
func (list StoredTenants) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ids, err := list(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(ids) // the client may be gone
}

// AskFrontend returns the StoredTenants of the frontend at host:port. secure is nil for plaintext connections.
func AskFrontend(address string, secure *tls.Config) StoredTenants {
	scheme := "http://"
	if secure != nil {
		scheme = "https://"
	}
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: secure.Clone(), DisableKeepAlives: true, DialContext: peerdial.Dial}}
	return func(ctx context.Context) (ids []tenant.ID, _ error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+address+StoredTenantsPath, nil)
		if err != nil {
			return nil, err
		}
		resp, err := client.Do(req)
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%s answers %s", req.URL, resp.Status)
		}
		err = json.NewDecoder(io.LimitReader(resp.Body, maxTenantsAnswer)).Decode(&ids)
		return ids, err
	}
}
