package sqlviews

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"

	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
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

func TestCopiesOutsideTheRangeAreNotMerged(t *testing.T) {
	b := &offline.Block{Copies: map[int]offline.Span{}}
	for row, start := range []uint64{999, 1000, 1999, 2000} {
		const spanIDField = 2
		ids := offline.AppendField(offline.AppendField(nil, traceIDField, []byte("0123456789abcdef")), spanIDField, []byte("01234567"))
		b.Copies[row] = offline.Span{Raw: binary.LittleEndian.AppendUint64(append(ids, startField<<3|1), start)}
	}
	copies := copiesBySpan{}
	if err := copies.add(0, b, storage.TimeRange{Start: 1000, End: 2000}); err != nil {
		t.Fatal(err)
	}
	if list, err := copies.merge(); err != nil || len(list) != 2 || list[0].Row != 1 || list[1].Row != 2 {
		t.Errorf("merged are %v, %v; want rows 1 and 2", list, err)
	}
}

// A copy that was merged before can lose its message, although its code counts.
func TestMessageThatNoCopyKeeps(t *testing.T) {
	const ok, failed = 1, 2
	span := func(end uint64, code byte, message string) trace.Encoded {
		const spanIDField = 2
		b := offline.AppendField(offline.AppendField(nil, traceIDField, []byte("0123456789abcdef")), spanIDField, []byte("01234567"))
		b = binary.LittleEndian.AppendUint64(append(b, startField<<3|1), 1)
		b = binary.LittleEndian.AppendUint64(append(b, endField<<3|1), end)
		return trace.Encoded{Span: offline.AppendField(b, statusField, offline.AppendField([]byte{codeField << 3, code}, messageField, []byte(message)))}
	}
	earlier, _, err := trace.MergeCopies([]trace.Encoded{span(10, failed, "tmp"), span(30, failed, "")}, []int{0, 1})
	if err != nil {
		t.Fatal(err)
	}
	m, err := mergeCopies([]storedCopy{{place{0, 0}, earlier}, {place{1, 0}, span(20, ok, "fine")}})
	if err != nil || !strings.Contains(m.Pieces, `{\"status_message\":\"\"}`) {
		t.Errorf("the pieces are %s, %v; want an empty message", m.Pieces, err)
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
