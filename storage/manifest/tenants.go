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

	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

// TenantsKey is the object that registers tenants, so that a process can find the tenants that other
// processes created without a LIST. It contains only the tenants created since the store became shared.
const TenantsKey = "tenants.json"

// namesDoc returns the document at TenantsKey. A conflict is retried without a pause, because namesMu is held.
func (m *Manifests) namesDoc() document.Doc[[]tenant.ID] {
	return document.Doc[[]tenant.ID]{
		Key:    TenantsKey,
		Encode: func(ids []tenant.ID) ([]byte, error) { return encodeNames(ids), nil },
		Decode: func(raw []byte) ([]tenant.ID, error) {
			ids, err := decodeNames(raw)
			if err != nil {
				return nil, fmt.Errorf("%s in %s: %w: delete it", TenantsKey, m.store, err)
			}
			return ids, nil
		},
		NeedsConditions: true,
		Retry:           document.Retry{Attempts: attempts + 1, MaxPause: func(int) time.Duration { return 0 }},
	}
}

// Tenants returns the sorted IDs of all tenants that have objects in the store. It costs a LIST, so use it
// only at startup and in infrequent sweeps.
func (m *Manifests) Tenants(ctx context.Context) ([]tenant.ID, error) {
	names, err := m.store.Folders(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("list tenants: %w", err)
	}
	var out []tenant.ID
	for _, n := range names {
		if id, err := tenant.Parse(n); err == nil {
			out = append(out, id)
		}
	}
	return out, nil
}

// DiscoverTenants reads the manifests of the tenants in TenantsKey that this process does not know yet.
// Afterwards, the method Each includes them.
func (m *Manifests) DiscoverTenants(ctx context.Context) error {
	m.namesMu.Lock()
	defer m.namesMu.Unlock()
	names, err := m.namesDoc().Refresh(ctx, m.store, m.tenantNames)
	if err != nil {
		return fmt.Errorf("read the list of tenants: %w", err)
	}
	m.tenantNames = names
	var errs []error
	for _, id := range names.Value {
		if m.forTenant(id).cached().state.Version == 0 {
			_, err := m.Read(ctx, id, time.Minute)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// nameTenant registers a tenant in TenantsKey before its manifest is created.
func (m *Manifests) nameTenant(ctx context.Context, id tenant.ID) error {
	m.namesMu.Lock()
	defer m.namesMu.Unlock()
	names, err := m.namesDoc().Update(ctx, m.store, func(ids []tenant.ID) ([]tenant.ID, bool, error) {
		if slices.Contains(ids, id) {
			return ids, false, nil
		}
		return append(ids, id), true, nil
	})
	if err != nil {
		return fmt.Errorf("register tenant %s in %s: %w", id, TenantsKey, err)
	}
	m.tenantNames = names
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
	ids := slices.DeleteFunc(slices.Clone(all), func(id tenant.ID) bool { _, err := tenant.Parse(string(id)); return err != nil })
	// Early versions of the object have no checksum, and contain only valid tenant IDs.
	if len(ids) < len(all) && !bytes.Equal(raw, encodeNames(ids)) {
		return nil, errors.New("it is damaged: its checksum does not match")
	}
	return ids, nil
}
