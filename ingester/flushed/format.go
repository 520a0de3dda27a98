package flushed

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	fileName = "flushed.jsonl"
	format   = 1
)

// entry is one line of the file: some portions of one stream are flushed.
type entry struct {
	Format int       `json:"format"`
	Tenant tenant.ID `json:"tenant"`
	block.Coverage
	// Below is a WAL position above all records of these portions.
	Below wal.Position `json:"below"`
	// BuiltAt is when this ingester flushed them, in Unix seconds. It is 0 if it was a replica.
	BuiltAt int64 `json:"built_at,omitempty"`
}

func encode(entries []*entry) []byte {
	var out []byte
	for _, e := range entries {
		raw, err := json.Marshal(e)
		if err != nil {
			panic(err) // an entry has only text and numbers
		}
		out = append(out, backend.Seal(raw)...)
	}
	return out
}

// decode returns the entries of a file, and how many lines fail their checksum. Each line stands
// alone, so damage loses only the lines that it touches.
func decode(raw []byte) (entries []*entry, damaged int, err error) {
	for line := range bytes.Lines(raw) {
		if !backend.Sealed(line) {
			damaged++
			continue
		}
		e := &entry{}
		err := json.Unmarshal(line, e)
		switch {
		case e.Format > format:
			return nil, 0, fmt.Errorf("format %d, and this version reads up to %d: run the version that wrote it, or a later one", e.Format, format)
		case err != nil || e.Intervals.Validate() != nil:
			damaged++
		default:
			entries = append(entries, e)
		}
	}
	return entries, damaged, nil
}
