package portionlog

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"uuid"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

func openLog(t *testing.T, disk vfs.FS) *Log {
	t.Helper()
	w, err := wal.Open(disk, "log", wal.Options{MinFree: -1, Header: wal.Header{Name: "i", Incarnation: uuid.UUID{1}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	return &Log{WAL: w, MaxPortionBytes: 1 << 20}
}

func ofTenant(id tenant.ID, seq uint64, raw string) *portion.Portion {
	return &portion.Portion{Stream: portion.Stream{Tenant: id, Builder: portion.Identity{Name: "other"}}, Seq: seq, Payload: s2.Encode(nil, []byte(raw)), RawSize: len(raw)}
}

// appendPortion appends a portion durably.
func appendPortion(t *testing.T, l *Log, p *portion.Portion) (wal.Position, error) {
	t.Helper()
	pos, size, c, err := l.Append(p)
	if err != nil {
		return 0, err
	}
	if err := c.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	l.AddBytes(p.Stream.Tenant, size)
	return pos, nil
}

// TestTenantBytes fills one tenant's WAL limit. Other tenants can continue, and so can that tenant once
// its records are dropped.
func TestTenantBytes(t *testing.T) {
	l := openLog(t, vfs.NewMemory())
	l.MaxTenantBytes = 300
	var records []wal.Position
	var full *wal.Full
	for seq := uint64(1); full == nil; seq++ {
		pos, err := appendPortion(t, l, ofTenant("a", seq, "spans"))
		if err != nil && (!errors.As(err, &full) || full.Reason != reasons.TenantLogBytes) || seq > 100 {
			t.Fatalf("portion %d: %v", seq, err)
		}
		records = append(records, pos)
	}
	if _, err := appendPortion(t, l, ofTenant("b", 1, "spans")); err != nil {
		t.Errorf("another tenant: %v", err)
	}
	l.Drop("a", records[:len(records)-1]...)
	if _, err := appendPortion(t, l, ofTenant("a", 1, "spans")); err != nil || l.tenantBytes("a") != l.tenantBytes("b") {
		t.Errorf("with nothing in the log: %v, %d bytes, and %d of another tenant's", err, l.tenantBytes("a"), l.tenantBytes("b"))
	}
}

// TestRoles takes over a portion and replays the WAL. The role must persist until its portion is dropped.
func TestRoles(t *testing.T) {
	disk := vfs.NewMemory()
	l := openLog(t, disk)
	kept, err1 := appendPortion(t, l, ofTenant("a", 1, "kept"))
	own, err2 := appendPortion(t, l, ofTenant("a", 2, "own"))
	c, err3 := l.AppendRole(own)
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(c.Wait(t.Context()), l.WAL.Close()); err != nil {
		t.Fatal(err)
	}
	l = openLog(t, disk)
	_, err := l.WAL.Replay(t.Context(), func(r wal.Record) error {
		if r.Kind == KindRole {
			return l.ReplayRole(r)
		}
		return nil
	})
	if roles := slices.Collect(maps.Keys(l.ReplayedRoles())); err != nil || !slices.Equal(roles, []wal.Position{own}) {
		t.Errorf("roles for %v, %v; want %d", roles, err, own)
	}
	if p, err := l.Read(own); err != nil || p.Seq != 2 {
		t.Errorf("read %+v, %v", p, err)
	} else if raw, err := l.Decompress(p); string(raw) != "own" {
		t.Errorf("its payload is %q, %v", raw, err)
	}
	l.Drop("a", kept, own)
	if l.WAL.NeedsBelow(l.WAL.Next()) {
		t.Error("the role is needed without its portion")
	}
}
