package sqlviews

import (
	"errors"
	"testing"

	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
)

func TestMarksAreBounded(t *testing.T) {
	const rows = 1 << 20
	b := &offline.Block{Entry: &manifest.Entry{Normal: manifest.Part{Rows: rows}}, Counted: storage.NewBitmap(rows)}
	b.Counted.SetRange(rows/2, rows)
	var m marks
	if err := m.add(0, b); err != nil || m.Sets[0].Runs != "0:8192:18446744073709551615" {
		t.Errorf("consecutive rows are not one run: %v, %.100v", err, m.Sets)
	}
	m.bytes = maxMarkBytes
	if err := m.add(1, b); !errors.Is(err, errTooManyMarks) {
		t.Errorf("above the limit: %v", err)
	}
}

func TestLocations(t *testing.T) {
	c := stores.DefaultConfig()
	c.Prefix, c.S3.Bucket, c.GCS.Bucket, c.Azure.Container = "in/here", "a", "b", "c"
	for backend, want := range map[string]string{"s3": "'s3://a/in/here/key'", "gcs": "'gs://b/in/here/key'", "azure": "'az://c/in/here/key'"} {
		c.Backend = backend
		if l, err := Of(&c, ""); err != nil || l.file("key") != want {
			t.Errorf("%s: %s, %v", backend, l.file("key"), err)
		}
	}
	c.Backend, c.S3.Encryption = "s3", "customer"
	if _, err := Of(&c, ""); err == nil {
		t.Error("SSE-C is accepted")
	}
}
