package limits

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"sync"

	"github.com/clewtrace/clew/internal/statefile"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// CopyFile is the name of Options.CopyFile in a data directory.
const CopyFile = "overrides.copy.json"

// hiding holds the stored overrides that hide attributes. Spans are accepted while the store is down, so these must
// be known without it: when an idle tenant returns, and after a restart.
type hiding struct {
	file string // may be empty

	mu      sync.Mutex // guards tenants and the file
	tenants map[tenant.ID]storedCopy
}

// storedCopy is a tenant's object as it was last read.
type storedCopy struct {
	Tag       []byte          `json:"tag"`
	Overrides json.RawMessage `json:"overrides"`
}

// read loads the file, if there is one.
func (h *hiding) read() error {
	h.tenants = map[tenant.ID]storedCopy{}
	if h.file == "" {
		return nil
	}
	raw, err := statefile.Read(vfs.ReadOnly{}, h.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &h.tenants)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w: delete it, since the store has the same overrides", h.file, err)
	}
	return nil
}

// of returns the overrides of a tenant if they hide attributes, and otherwise none.
func (h *hiding) of(id tenant.ID) storedLayer {
	h.mu.Lock()
	defer h.mu.Unlock()
	c, ok := h.tenants[id]
	if !ok {
		return storedLayer{}
	}
	stored, err := parse(c.Overrides, fromStore)
	if err != nil { // the store's object is read instead
		return storedLayer{}
	}
	return storedLayer{tag: backend.Tag(c.Tag), stored: stored}
}

// update takes the overrides that the store now has for a tenant. doc is their JSON.
func (h *hiding) update(id tenant.ID, doc []byte, now storedLayer) error {
	var own Limits
	_, err := now.stored.read(&own)
	hides := err == nil && own.Ingest.hasLists()

	h.mu.Lock()
	defer h.mu.Unlock()
	_, hid := h.tenants[id]
	switch {
	case hides:
		h.tenants[id] = storedCopy{Tag: []byte(now.tag), Overrides: doc}
	case hid:
		delete(h.tenants, id)
	default:
		return nil
	}
	return h.write()
}

func (h *hiding) write() error {
	if h.file == "" {
		return nil
	}
	raw, err := json.Marshal(h.tenants)
	if err != nil {
		return err
	}
	disk := vfs.OS{}
	if err := disk.MkdirAll(path.Dir(h.file)); err != nil {
		return err
	}
	return statefile.Replace(disk, h.file, raw)
}
