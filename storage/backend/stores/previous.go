package stores

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/clewtrace/clew/storage/backend"
)

// folderState is what a folder of the data directory holds.
type folderState struct {
	id      *backend.Identity // nil: none
	hasData bool
}

func readFolder(ctx context.Context, dataDir, folder string) (f folderState, err error) {
	s, err := peek(dataDir, folder)
	if s == nil {
		return f, err
	}
	if f.id, _, err = backend.ReadIdentity(ctx, s); err != nil {
		return f, err
	}
	f.hasData, err = backend.HoldsData(ctx, s)
	return f, err
}

// previousStore returns the store that holds the data of a data directory. toBucket says which kind
// of store is configured now. For a new directory the record has no Store.
func previousStore(ctx context.Context, dataDir string, toBucket bool) (record, error) {
	r, err := readRecord(dataDir)
	if err != nil {
		return record{}, err
	}
	if r == nil {
		return inferStore(ctx, dataDir, toBucket)
	}
	if r.isBucket() && (r.Store != unrecorded || !toBucket) {
		return *r, nil
	}
	f, err := readFolder(ctx, dataDir, storeFolder)
	switch {
	case r.isBucket() && f.hasData && (f.id == nil || len(f.id.CopiedFrom) == 0):
		return f.record(), err // an earlier release has written to both stores
	case r.isBucket():
	case f.id == nil: // without data too, the folder is missing or not mounted
		r.Used = r.Used || f.hasData
	case f.id.StoreID() == r.Store:
		r.Used = f.hasData // leaving a store that is empty hides nothing
	}
	return *r, err
}

// record describes the local store as the previous one.
func (f folderState) record() record {
	r := record{Store: unrecorded, Backend: kinds[0].name, Used: f.hasData}
	if f.id != nil {
		r.Cluster, r.Store = f.id.Cluster, f.id.StoreID()
	}
	return r
}

// inferStore is previousStore for a directory without a record: one that an earlier release wrote,
// or a restored backup. Those releases claimed store/ for local blocks, and stage/ for a bucket,
// even in a start that then failed.
func inferStore(ctx context.Context, dataDir string, toBucket bool) (record, error) {
	folder, err := readFolder(ctx, dataDir, storeFolder)
	if err != nil {
		return record{}, err
	}
	if folder.id != nil && folder.id.Copying() {
		folder = folderState{}
	}
	stage, err := readFolder(ctx, dataDir, stagingFolder)
	if err != nil {
		return record{}, err
	}
	hasFolder := folder.id != nil || folder.hasData
	usedBucket := stage.id != nil && exists(filepath.Join(dataDir, walFolder)) && (!hasFolder || ranOnBucketLast(dataDir))
	switch {
	case usedBucket && (!toBucket || !folder.hasData):
		return record{Cluster: stage.id.Cluster, Store: unrecorded, Backend: kinds[1].name, Used: true}, nil
	case folder.hasData || hasFolder && (!toBucket || stage.id == nil):
		return folder.record(), nil
	case stage.id != nil && toBucket:
		return record{Cluster: stage.id.Cluster}, nil
	case !toBucket && lacksItsFolder(dataDir):
		return record{Store: unrecorded, Backend: kinds[0].name, Used: true}, nil
	}
	return record{}, nil
}

// lacksItsFolder reports whether a directory has a WAL, but none of the folders that every start opens before it.
func lacksItsFolder(dataDir string) bool {
	return hasWAL(dataDir) && !exists(filepath.Join(dataDir, storeFolder, "~new")) && !exists(filepath.Join(dataDir, stagingFolder))
}

// ranOnBucketLast tells, for a directory in which an earlier release claimed both folders, whether
// its last start was with a bucket and got as far as writing. Only file times say so: every start
// recreates ~new in the folder that it opens, and a start with a bucket then recreates merge/.
func ranOnBucketLast(dataDir string) bool {
	modified := func(name ...string) time.Time {
		st, err := os.Stat(filepath.Join(dataDir, filepath.Join(name...)))
		if err != nil {
			return time.Time{}
		}
		return st.ModTime()
	}
	started := modified(mergeFolder)
	if !started.After(modified(storeFolder, "~new")) {
		return false
	}
	wrote := modified(stagingFolder, "~new").After(started)
	segments, _ := os.ReadDir(filepath.Join(dataDir, walFolder)) // none: nothing was written
	for _, s := range segments {
		wrote = wrote || modified(walFolder, s.Name()).After(started)
	}
	return wrote
}
