package ingester

import (
	"bytes"
	"io"
	"reflect"
	"testing"
	"uuid"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/vfs"
)

// TestIncarnationFlips flips each bit of the file. An ingester that fell back to its previous incarnation
// would hide its data loss.
func TestIncarnationFlips(t *testing.T) {
	disk := vfs.NewMemory()
	want := newIncarnation{Incarnation: uuid.New(), Damage: [][2]wal.Position{{5, 9}}}
	if err := want.write(disk, "."); err != nil {
		t.Fatal(err)
	}
	if got, err := readIncarnation(disk, "."); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%+v, %v", got, err)
	}
	f, err := disk.Open(incarnationFile)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	sound, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<20))
	if err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(sound) {
		bad := bytes.Clone(sound)
		bad[bit/8] ^= 1 << (bit % 8)
		if got, err := decodeIncarnation(bad); err == nil {
			t.Errorf("bit %d: %q is read as %+v", bit, bad, got)
		}
	}
}
