package blocktest

import (
	"testing"

	"github.com/clewtrace/clew/storage/block/index"
)

// WithoutMapValues returns an index object as releases up to 0.6.0 write it.
func WithoutMapValues(t testing.TB, data []byte) []byte {
	t.Helper()
	h, err := index.ParseHeader(data)
	if err != nil {
		t.Fatal(err)
	}
	var list []index.Packed
	for _, s := range h.Sections {
		if s.ID != index.SectionMapValues {
			list = append(list, index.Packed{ID: s.ID, Codec: s.Codec, Raw: s.RawLength, Stored: data[s.Offset:][:s.Length], Required: index.RemovedSections.Has(s.ID)})
		}
	}
	return index.Append(nil, list)
}
