package manifest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

// TenantsKey is the object that registers tenants, so that a process can find the tenants that other
// processes created without a LIST. It contains only the tenants created since the store became shared.
const TenantsKey = "tenants.json"

// CompanionsKey is TenantsKey for companions. They have their own object, because earlier releases take a list
// with such a name for damaged.
const CompanionsKey = "~companions.json"

// nameKeys has the keys of Manifests.tenantNames.
var nameKeys = [2]string{TenantsKey, CompanionsKey}

// namesDoc returns the document at one of nameKeys. A conflict is retried without a pause, because namesMu is held.
func namesDoc(store backend.Store, key string) document.Doc[[]tenant.ID] {
	return document.Doc[[]tenant.ID]{
		Key:    key,
		Encode: func(ids []tenant.ID) ([]byte, error) { return encodeNames(ids), nil },
		Decode: func(raw []byte) ([]tenant.ID, error) {
			ids, err := decodeNames(raw)
			if err != nil {
				return nil, fmt.Errorf("%s in %s: %w: delete it", key, store, err)
			}
			return ids, nil
		},
		NeedsConditions: true,
		Retry:           document.Retry{Attempts: attempts + 1, MaxPause: func(int) time.Duration { return 0 }},
	}
}

// Tenants is TenantsAndCompanions without the companions.
func (m *Manifests) Tenants(ctx context.Context) ([]tenant.ID, error) {
	ids, err := m.TenantsAndCompanions(ctx)
	return slices.DeleteFunc(ids, tenant.ID.IsLogs), err
}

// TenantsAndCompanions returns the sorted IDs of all tenants that have objects in the store. It costs a LIST, so
// use it only at startup and in infrequent sweeps.
func (m *Manifests) TenantsAndCompanions(ctx context.Context) ([]tenant.ID, error) {
	names, err := m.store.Folders(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("list tenants: %w", err)
	}
	var out []tenant.ID
	for _, n := range names {
		if id, err := tenant.ParseStored(n); err == nil {
			out = append(out, id)
		}
	}
	return out, nil
}

// DiscoverTenants reads the manifests of the tenants in nameKeys that this process does not know yet.
// Afterwards, the method Each includes them.
func (m *Manifests) DiscoverTenants(ctx context.Context) error {
	m.namesMu.Lock()
	defer m.namesMu.Unlock()
	var errs []error
	for list := range nameKeys {
		errs = append(errs, m.discover(ctx, list))
	}
	return errors.Join(errs...)
}

// discover is DiscoverTenants for one of nameKeys. The caller holds namesMu.
func (m *Manifests) discover(ctx context.Context, list int) error {
	names, err := namesDoc(m.store, nameKeys[list]).Refresh(ctx, m.store, m.tenantNames[list])
	if err != nil {
		return fmt.Errorf("read the list of tenants: %w", err)
	}
	m.tenantNames[list] = names
	var errs []error
	for _, id := range names.Value {
		if m.forTenant(id).cached().state.Version == 0 {
			_, err := m.Read(ctx, id, time.Minute)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// nameTenant registers a tenant in one of nameKeys before its manifest is created.
func (m *Manifests) nameTenant(ctx context.Context, id tenant.ID) error {
	m.namesMu.Lock()
	defer m.namesMu.Unlock()
	list := 0
	if id.IsLogs() {
		list = 1
	}
	names, err := namesDoc(m.store, nameKeys[list]).Update(ctx, m.store, func(ids []tenant.ID) ([]tenant.ID, bool, error) {
		if slices.Contains(ids, id) {
			return ids, false, nil
		}
		return append(ids, id), true, nil
	})
	if err != nil {
		return fmt.Errorf("register tenant %s in %s: %w", id, nameKeys[list], err)
	}
	m.tenantNames[list] = names
	return nil
}

// sumOf returns the checksum entry that ends the JSON array: the CRC-32C of the array without that entry.
// It is not a valid tenant ID, so readers that predate the checksum skip it.
func sumOf(list []byte) tenant.ID {
	return tenant.ID(fmt.Sprintf("crc32c:%08x", crc32.Checksum(list, crc32.MakeTable(crc32.Castagnoli))))
}

func encodeNames(ids []tenant.ID) []byte {
	list, err := json.Marshal(ids)
	if err == nil {
		list, err = json.Marshal(append(slices.Clip(ids), sumOf(list)))
	}
	if err != nil {
		panic(err) // marshalling strings cannot fail
	}
	return list
}

func decodeNames(raw []byte) ([]tenant.ID, error) {
	var all []tenant.ID
	if err := json.Unmarshal(raw, &all); err != nil {
		return nil, err
	}
	ids := slices.DeleteFunc(slices.Clone(all), func(id tenant.ID) bool { _, err := tenant.ParseStored(string(id)); return err != nil })
	// Early versions of the object have no checksum, and contain only valid tenant IDs.
	if len(ids) < len(all) && !bytes.Equal(raw, encodeNames(ids)) {
		return nil, errors.New("it is damaged: its checksum does not match")
	}
	return ids, nil
}
