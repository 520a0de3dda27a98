package stores

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
)

const (
	// recordFile, in the data directory, says which store holds the directory's data.
	recordFile   = "store.json"
	recordFormat = 1
	// unrecorded is the ID of a store that a release used which wrote no record.
	unrecorded = "unrecorded"
)

// record is the content of recordFile.
type record struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"`
	// Store is the ID of the store; empty if it has not answered yet.
	Store string `json:"store,omitempty"`
	location
	// Copies is the store's count of copies when this directory last used it. A copy with a higher
	// number was started later, and so has everything that this directory wrote.
	Copies uint64 `json:"copies,omitempty"`
	// Used is false while a bucket is not known to hold data: leaving it hides nothing.
	Used bool `json:"used"`
	// WAL names the directory's WAL for storage.abandon_store; empty if it is not known to have one.
	WAL string `json:"wal,omitempty"`
}

// location is where a store was last found. It is for messages and for clew store copy; the
// identity of a store does not depend on it.
type location struct {
	Backend  string `json:"backend"`
	Endpoint string `json:"endpoint,omitempty"`
	Region   string `json:"region,omitempty"`
	Bucket   string `json:"bucket,omitempty"`
	Prefix   string `json:"prefix,omitempty"`
}

func (c *Config) location() location {
	if !c.Shared() {
		return location{Backend: c.kind().name}
	}
	l := c.kind().locate(c)
	l.Backend, l.Prefix = c.Backend, c.Prefix
	return l
}

// apply makes c name the location, and keeps its other settings.
func (l location) apply(c *Config) {
	if c.Backend, c.Prefix = l.Backend, l.Prefix; c.Shared() {
		c.kind().relocate(c, l)
	}
}

func (l location) isBucket() bool { return IsBucket(l.Backend) }

// sameName reports whether two locations differ at most in how the server is reached.
func (l location) sameName(o location) bool {
	return l.Backend == o.Backend && l.Bucket == o.Bucket && l.Prefix == o.Prefix
}

func (l location) sameAddress(o location) bool { return l.sameName(o) && l.Endpoint == o.Endpoint }

// describe names the store at the location, with the settings that select it.
func (l location) describe(dataDir string) string {
	switch {
	case !l.isBucket():
		return fmt.Sprintf("folder %s (storage.backend=%s)", folderIn(dataDir, storeFolder), l.Backend)
	case l.Bucket == "":
		return fmt.Sprintf("a bucket whose name an earlier release did not record (storage.backend=%s)", l.Backend)
	}
	return fmt.Sprintf("bucket %s at %s (storage.backend=%s, storage.prefix=%q)", l.Bucket, cmp.Or(l.Endpoint, "Amazon S3"), l.Backend, l.Prefix)
}

// readRecord returns the record of a data directory, or nil if it has none.
func readRecord(dataDir string) (*record, error) {
	name := filepath.Join(dataDir, recordFile)
	raw, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r := new(record)
	if json.Unmarshal(raw, r) != nil || !backend.Sealed(raw) {
		return nil, fmt.Errorf("%s is damaged: restore it, or check that the storage settings are those of the last start and delete it", name)
	}
	if r.Format > recordFormat {
		return nil, fmt.Errorf("%s has format %d, and this version knows %d: use a newer clew", name, r.Format, recordFormat)
	}
	return r, nil
}

// write replaces the record of a data directory, atomically and durably.
func (r record) write(dataDir string) error {
	r.Format = recordFormat
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}
	name := filepath.Join(dataDir, recordFile)
	f, err := vfs.CreatePrivate(name + ".tmp")
	if err == nil {
		_, err = f.Write(backend.Seal(raw))
		if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
			err = os.Rename(f.Name(), name)
		}
		if err != nil {
			_ = os.Remove(f.Name()) // the next write replaces it otherwise
		}
	}
	if err == nil {
		err = vfs.OS{}.SyncDir(dataDir)
	}
	if err != nil {
		return fmt.Errorf("record the store in %s: %w", name, err)
	}
	return nil
}
