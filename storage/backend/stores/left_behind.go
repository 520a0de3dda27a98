package stores

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// LeftBehind describes, for the receipt of a deletion, the earlier stores that may still hold a tenant's data. A
// copy deletes nothing from its source, and Clew never changes that source again.
func (s *Stores) LeftBehind(ctx context.Context, id tenant.ID) (stores []string) {
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	folderID := ""
	if s.bucket != nil {
		var holds bool
		folderID, holds = oldFolder(ctx, s.dataDir(), id)
		if holds {
			stores = append(stores, "The folder "+s.dataDir()+"/"+storeFolder+"/, which was the store before this bucket, and still has the data of that time: delete it.")
		}
	}
	own, _, err := backend.ReadIdentity(ctx, s.Store)
	isOther := func(o backend.Origin) bool { return o.ID != folderID }
	if err != nil || own != nil && slices.ContainsFunc(own.CopiedFrom, isOther) {
		stores = append(stores, "Any folder or bucket from which the data was copied here, unless you have deleted it.")
	}
	return stores
}

// dataDir returns the path of the data directory, which is absolute if possible.
func (s *Stores) dataDir() string {
	path, err := filepath.Abs(s.binding.dataDir)
	if err != nil {
		return s.binding.dataDir
	}
	return path
}

var errHolds = errors.New("the folder has an object of the tenant")

// oldFolder returns the store ID of the data directory's local store, if it has one, and whether that holds
// objects of a tenant. A folder that cannot be read may hold them.
func oldFolder(ctx context.Context, dataDir string, id tenant.ID) (storeID string, holds bool) {
	folder, err := peek(dataDir, storeFolder)
	if folder == nil {
		return "", err != nil
	}
	defer folder.Close()
	if identity, _, _ := backend.ReadIdentity(ctx, folder); identity != nil {
		storeID = identity.StoreID()
	}
	err = folder.List(ctx, string(id)+"/", func(backend.Object) error { return errHolds })
	return storeID, err != nil
}
