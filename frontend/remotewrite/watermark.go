package remotewrite

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// WatermarkFolder is the folder of a tenant that holds the watermarks. It is separate from the state
	// objects, so that it survives their deletion.
	WatermarkFolder = "remote_write"
	// watermarkInterval is how far a watermark may lag behind the state.
	watermarkInterval = 10 * time.Minute
	storeTimeout      = 30 * time.Second
)

// watermark records that a receiver has counters of a tenant. storage/FORMAT.md describes the object.
type watermark struct {
	Target string `json:"target"` // that wrote it
	Time   int64  `json:"time"`   // a state with this sample time, in milliseconds, was saved
	// Graph is rollups.GraphOf the rules that the state's edges were counted by.
	Graph int `json:"graph"`
}

// watermarkKey depends on what identifies the series at the receiver, and not on the name of the target:
// a renamed target continues the same series.
func (t *Target) watermarkKey(id tenant.ID) string {
	endpoint, user := t.Endpoint, ""
	if u, err := url.Parse(endpoint); err == nil {
		endpoint = u.Redacted()
	}
	if t.BasicAuth != nil {
		user = t.BasicAuth.Username
	}
	identity := appendText(appendText(appendText(nil, endpoint), user), t.header.Get(tenant.Header))
	for _, l := range t.labelsOf(id) {
		identity = appendText(appendText(identity, l.name), l.value)
	}
	sum := sha256.Sum256(identity)
	return fmt.Sprintf("%s/%s/%x", id, WatermarkFolder, sum[:8])
}

// readWatermark reports whether there is one, and the time that the state must have reached.
func (f *feed) readWatermark(ctx context.Context) (exists bool, at int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	key := f.to.client.Load().watermarkKey(f.tenant)
	raw, _, err := f.w.o.Duties.Store().Read(ctx, key, "")
	if errors.Is(err, backend.ErrNotFound) {
		return false, 0, nil
	} else if err != nil {
		return false, 0, fmt.Errorf("read the remote write watermark: %w", err)
	}
	var mark watermark
	if json.Unmarshal(raw, &mark) != nil {
		return true, 0, nil // the next save replaces it
	}
	f.markedKey, f.markedAt = key, mark.Time
	f.graph = mark.Graph
	f.w.mu.RLock()
	defer f.w.mu.RUnlock()
	if mark.Target != f.to.name && f.w.destinations[mark.Target] != nil {
		return true, 0, nil // two targets that differ only by their credentials
	}
	return true, mark.Time, nil
}

// writeWatermark follows the saved state if that has counters, or always.
func (f *feed) writeWatermark(ctx context.Context, always bool) error {
	key := f.to.client.Load().watermarkKey(f.tenant)
	if !always && (len(f.entries) == 0 || key == f.markedKey && f.savedAt-f.markedAt < watermarkInterval.Milliseconds()) {
		return nil
	}
	mark := watermark{f.to.name, f.savedAt, cmp.Or(f.graph, rollups.GraphOf((*derived.Rules)(nil).ID()))}
	if f.otherGraph != 0 { // the next owner must see a change too
		mark.Graph = rollups.FirstGraph
		if f.graph == rollups.FirstGraph {
			mark.Graph = rollups.EarlierGraph
		}
	}
	raw, err := json.Marshal(mark)
	if err != nil {
		return err
	}
	err = f.retryStore(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		return f.w.o.Duties.Store().Put(ctx, key, raw)
	})
	if err == nil {
		f.markedKey, f.markedAt = key, f.savedAt
	}
	return err
}
