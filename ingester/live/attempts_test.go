package live

import (
	"testing"

	"github.com/clewtrace/clew/internal/vfs"
)

// TestAttempts repeatedly crashes the process while it decodes a portion. After the second crash that
// portion is skipped, and earlier portions are not.
func TestAttempts(t *testing.T) {
	disk := vfs.NewMemory()
	if err := disk.MkdirAll("data"); err != nil {
		t.Fatal(err)
	}
	for life := range 4 {
		a, err := openAttempts(disk, "data/attempt")
		if err != nil {
			t.Fatal(err)
		}
		if err := a.decode(7, func() {}); err != nil {
			t.Errorf("life %d: %v", life, err)
		}
		decoded := false
		err = end(func() error { return a.decode(8, func() { decoded = true; panic("end") }) })
		if decoded != (life < maxAttempts) || (err != nil) == decoded {
			t.Errorf("life %d: decoded %t, %v", life, decoded, err)
		}
		if !decoded { // it is gone from the log now, and the next one ends the process for once
			if err := a.decode(9, func() {}); err != nil {
				t.Error(err)
			}
			break
		}
	}
}

// end calls fn, which may end the process.
func end(fn func() error) error {
	defer func() { _ = recover() }()
	return fn()
}
