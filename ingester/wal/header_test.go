package wal

import (
	"log/slog"
	"strings"
	"testing"
	"uuid"

	"github.com/clewtrace/clew/internal/vfs"
)

// TestOtherCluster opens a WAL under another cluster ID. It warns until it has written a segment.
func TestOtherCluster(t *testing.T) {
	mem := vfs.NewMemory()
	for n, tc := range []struct {
		cluster string
		warns   bool
	}{{"old", false}, {"new", true}, {"new", false}} {
		var said strings.Builder
		l, err := Open(mem, "log", Options{Header: Header{tc.cluster, "i", uuid.UUID{byte(n + 1)}}, MinFree: -1, Logger: slog.New(slog.NewTextHandler(&said, nil))})
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := l.Append(1, []byte("x")); err != nil {
			t.Fatal(err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		h, err := ReadHeader(mem, "log")
		if want := (Header{tc.cluster, "i", uuid.UUID{1}}); h != want || err != nil || strings.Contains(said.String(), "another cluster ID") != tc.warns {
			t.Errorf("start %d: header %v, %v, want %v; log:\n%s", n, h, err, want, &said)
		}
	}
}

// TestSegmentsOfTwoLogs moves one ingester's segment into another's directory.
func TestSegmentsOfTwoLogs(t *testing.T) {
	mem := vfs.NewMemory()
	var last string
	for n, dir := range []string{"a", "b", "b"} {
		l, err := Open(mem, dir, Options{Header: Header{"c", dir, uuid.UUID{byte(n + 1)}}, MinFree: -1})
		if err != nil {
			t.Fatal(err)
		}
		pos, _, err := l.Append(1, []byte("x"))
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		last = segmentName(pos)
	}
	if err := mem.Rename("b/"+last, "a/"+last); err != nil {
		t.Fatal(err)
	}
	_, reading := ReadHeader(mem, "a")
	_, opening := Open(mem, "a", Options{})
	for _, err := range []error{reading, opening} {
		if err == nil || !strings.Contains(err.Error(), "files of two ingesters") {
			t.Errorf("got %v", err)
		}
	}
}
