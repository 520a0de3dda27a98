package block

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
)

func TestMeta(t *testing.T) {
	m := formattest.TestMeta()
	b, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if !json.Valid(b) {
		t.Errorf("not JSON: %s", b)
	}
	got, err := meta.Parse(b)
	if err != nil || !reflect.DeepEqual(got, m) {
		t.Fatalf("%+v, want %+v: %v", got, m, err)
	}
	// Every flipped bit is noticed.
	for bit := range 8 * len(b) {
		bad := bytes.Clone(b)
		bad[bit/8] ^= 1 << (bit % 8)
		if _, err := meta.Parse(bad); !errors.Is(err, object.ErrCorrupt) && !errors.Is(err, object.ErrNewer) || !strings.Contains(err.Error(), object.Meta) {
			t.Fatalf("bit %d: %v", bit, err)
		}
	}
	for n := range b {
		if _, err := meta.Parse(b[:n]); !errors.Is(err, object.ErrCorrupt) {
			t.Fatalf("%d bytes: %v", n, err)
		}
	}
	// What later versions add is passed over, their blocks are refused.
	newer := *m
	newer.Format = 7
	if b, err = newer.Encode(); err != nil {
		t.Fatal(err)
	}
	with := bytes.Replace(b[:len(b)-len(crcField(nil))], []byte(`"format": 7`), []byte(`"novelty": [{}], "format": 7`), 1)
	if got, err := meta.Parse(append(with, crcField(with)...)); err != nil || got.Format != 7 {
		t.Errorf("format 7: %v", err)
	}
	newer.MinReader = meta.FormatVersion() + 1
	if b, err = newer.Encode(); err != nil {
		t.Fatal(err)
	}
	if _, err := meta.Parse(b); !errors.Is(err, object.ErrNewer) || errors.Is(err, object.ErrCorrupt) {
		t.Errorf("newer: %v", err)
	}
}

func TestMetaThatMakesNoSense(t *testing.T) {
	for name, spoil := range map[string]func(m *meta.Meta){
		"no format":        func(m *meta.Meta) { m.Format = 0 },
		"tenant":           func(m *meta.Meta) { m.Tenant = "../x" },
		"rows":             func(m *meta.Meta) { m.Rows++ },
		"traces":           func(m *meta.Meta) { m.Wild.Traces++ },
		"object twice":     func(m *meta.Meta) { m.Objects[0].Name = object.Index },
		"object elsewhere": func(m *meta.Meta) { m.Objects[0].Name = "../data.parquet" },
		"bloom size":       func(m *meta.Meta) { m.Blooms[0].Size++ },
		"bloom probe":      func(m *meta.Meta) { m.Blooms[0].Probe = 31 },
		"bloom missing":    func(m *meta.Meta) { m.Blooms = append(m.Blooms, m.Blooms[0]) },
		"coverage":         func(m *meta.Meta) { m.Coverage[0].Intervals[1].From = 5 },
	} {
		m := formattest.TestMeta()
		spoil(m)
		b, err := m.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := meta.Parse(b); !errors.Is(err, object.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// FuzzMeta parses arbitrary bytes, with and without a corrected checksum. Accepted input must survive a
// round trip.
func FuzzMeta(f *testing.F) {
	b, err := formattest.TestMeta().Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add([]byte("{}"))
	f.Add(b[:len(b)-len(crcField(nil))])
	r := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		bad := bytes.Clone(b)
		bad[r.IntN(len(bad))] ^= 1 << r.IntN(8)
		f.Add(bad)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, b := range [][]byte{b, append(bytes.Clone(b), crcField(b)...)} {
			m, err := meta.Parse(b)
			if err != nil {
				if !errors.Is(err, object.ErrCorrupt) && !errors.Is(err, object.ErrNewer) {
					t.Fatal(err)
				}
				continue
			}
			again, err := m.Encode()
			if err != nil {
				t.Fatal(err)
			}
			got, err := meta.Parse(again)
			if err != nil {
				t.Fatal(err)
			}
			if third, err := got.Encode(); err != nil || !bytes.Equal(third, again) {
				t.Fatalf("%s\nwant %s", third, again)
			}
		}
	})
}

// crcField is the end of a meta.json, as FORMAT.md has it.
func crcField(before []byte) string {
	return fmt.Sprintf(",\n  \"crc32c\": \"%08x\"\n}\n", crc32.Checksum(before, crc32.MakeTable(crc32.Castagnoli)))
}
