// Package meta implements meta.json, the object of a block that is written last. It describes the block
// and records which of the portions sent by distributors the block contains.
//
//	distributor ── portions 1, 2, 3, … of a stream ──> ingester ──> block: coverage [[1,7],[9,12]]
//
// Package write creates it. The manifest (storage/manifest) repeats its contents, so queries do not have
// to read it.
package meta

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/versions"
)

// FormatVersion is the format version that this process writes. It also reads all older ones.
func FormatVersion() int { return versions.Newest().Block }

// maxMetaBytes limits the size of the input that Parse accepts.
const maxMetaBytes = 64 << 20

// Meta is the content of meta.json. Times are nanoseconds since the Unix epoch.
type Meta struct {
	Format     int       `json:"format"`
	MinReader  int       `json:"min_reader"`
	Block      ulid.ULID `json:"block"`
	Tenant     tenant.ID `json:"tenant"`
	Cluster    string    `json:"cluster"`
	Level      int       `json:"level"` // 0 if written by an ingester, higher after compaction
	Created    time.Time `json:"created"`
	Rows       uint64    `json:"rows"`
	Traces     uint64    `json:"traces"`
	Duplicates uint64    `json:"duplicates"` // duplicate spans dropped while writing
	// A trace is out of window if one of its spans started more than 7 days before it arrived, or more
	// than 1 hour after. These traces are stored last, so that they do not widen the time ranges of normal
	// traces. Wild, the format's name for them, describes them.
	Normal Part `json:"normal"`
	Wild   Part `json:"wild"`
	// IDs is the range of all trace IDs.
	IDs       IDRange `json:"ids"`
	Codec     string  `json:"codec"`     // compression of pages
	Promotion string  `json:"promotion"` // rule that chose the columns
	// Rules is the derived.Rules.ID by which the rollups were counted. It is empty before format 4.
	Rules string `json:"rules,omitempty"`
	// Assembly is the versions.Assembly of the block's writer.
	Assembly int `json:"assembly,omitempty"`
	// Removed is the number of spans that retention has removed, and that the block's rollups still count.
	Removed uint64 `json:"removed,omitempty"`
	// Thinning is nil unless retention rules have judged the block's traces. Origin is nil if an ingester wrote
	// the block, and may be nil if an earlier release did.
	Thinning *Thinning     `json:"thinning,omitempty"`
	Origin   *Origin       `json:"origin,omitempty"`
	Objects  []object.Info `json:"objects"` // all objects except meta.json
	Blooms   []Bloom       `json:"blooms"`  // bloom-N is at index N
	// Coverage lists the portions that the block fully covers. Quarantined lists the covered portions that
	// could not be decoded, so their spans are not in the block.
	Coverage    []Coverage  `json:"coverage,omitempty"`
	Quarantined []Coverage  `json:"quarantined,omitempty"`
	Lineage     []ulid.ULID `json:"lineage,omitempty"` // blocks that it replaces
}

// Part summarizes either the normal or the out-of-window traces of a block. Its times also cover the
// rollups of removed rows.
type Part struct {
	Rows          uint64  `json:"rows"`
	Traces        uint64  `json:"traces"`
	MinStart      uint64  `json:"min_start"`
	MaxStart      uint64  `json:"max_start"`
	MaxEnd        uint64  `json:"max_end"`
	MaxTraceStart uint64  `json:"max_trace_start"`
	IDs           IDRange `json:"ids"`
}

// IDRange is the smallest and the largest of some trace IDs.
type IDRange struct{ Min, Max trace.ID }

// Object finds an object by its name.
func (m *Meta) Object(name string) (o object.Info, ok bool) {
	for _, o := range m.Objects {
		if o.Name == name {
			return o, true
		}
	}
	return o, false
}

// metaEnd returns the end of the JSON form: a final field with the CRC-32C of all preceding bytes.
func metaEnd(before []byte) string {
	return fmt.Sprintf(",\n  \"crc32c\": %q\n}\n", fmt.Sprintf("%08x", crc32.Checksum(before, object.Castagnoli)))
}

// Encode returns the JSON form.
func (m *Meta) Encode() ([]byte, error) {
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, err
	}
	b = bytes.TrimSuffix(b, []byte("\n}"))
	return append(b, metaEnd(b)...), nil
}

// Parse parses the JSON form and verifies its checksum. It ignores unknown fields. It returns ErrNewer for
// a block that this version cannot read, and ErrCorrupt if b is not a valid meta.json.
func Parse(b []byte) (*Meta, error) {
	if len(b) > maxMetaBytes {
		return nil, object.Corruptf("%s of %d bytes", object.Meta, len(b))
	}
	m := new(Meta)
	if err := json.Unmarshal(b, m); err != nil {
		return nil, object.Corruptf("%s: %v", object.Meta, err)
	}
	if m.MinReader > FormatVersion() {
		return nil, fmt.Errorf("%s: format %d, which needs a reader of version %d: %w", object.Meta, m.Format, m.MinReader, object.ErrNewer)
	}
	if n := len(b) - len(metaEnd(nil)); n < 0 || string(b[n:]) != metaEnd(b[:n]) {
		return nil, fmt.Errorf("%s: %w", object.Meta, object.ErrChecksum)
	}
	if err := m.validate(); err != nil {
		return nil, object.Corruptf("%s: %v", object.Meta, err)
	}
	return m, nil
}

func (m *Meta) validate() error {
	if m.Format < 1 || m.MinReader < 1 {
		return fmt.Errorf("format %d, min_reader %d", m.Format, m.MinReader)
	}
	if _, err := tenant.ParseStored(string(m.Tenant)); err != nil {
		return err
	}
	if m.Rows != m.Normal.Rows+m.Wild.Rows || m.Traces != m.Normal.Traces+m.Wild.Traces || m.Rows < m.Traces || m.Rows > 0 && m.Traces == 0 {
		return fmt.Errorf("%d rows and %d traces do not add up", m.Rows, m.Traces)
	}
	names := map[string]bool{}
	for _, o := range m.Objects {
		if o.Name == "" || strings.ContainsAny(o.Name, "/\\") || o.Name == "." || o.Name == ".." || names[o.Name] {
			return fmt.Errorf("object %q: not a permitted name", o.Name)
		}
		names[o.Name] = true
	}
	for i := range m.Blooms {
		s := &m.Blooms[i]
		if o, ok := m.Object(object.Bloom(i)); !ok || o.Size != s.Size || s.Probe > s.Size {
			return fmt.Errorf("%s: size %d of %d does not agree with the object", object.Bloom(i), s.Probe, s.Size)
		}
	}
	for _, list := range [][]Coverage{m.Coverage, m.Quarantined} {
		for i := range list {
			if err := list[i].Intervals.Validate(); err != nil {
				return fmt.Errorf("coverage of %s: %w", list[i].Builder, err)
			}
		}
	}
	return nil
}

// MarshalJSON implements json.Marshaler: two hexadecimal IDs.
func (r IDRange) MarshalJSON() ([]byte, error) {
	return json.Marshal([2]string{r.Min.String(), r.Max.String()})
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *IDRange) UnmarshalJSON(b []byte) error {
	var s []string
	if err := json.Unmarshal(b, &s); err != nil {
		return err
	}
	if len(s) != 2 {
		return fmt.Errorf("ID range %.128s: want two IDs", b)
	}
	lo, err := trace.ParseID(s[0])
	if err != nil {
		return err
	}
	hi, err := trace.ParseID(s[1])
	if err != nil {
		return err
	}
	r.Min, r.Max = lo, hi
	return nil
}

// Bounds returns the bounds that queries use for pruning. It returns false if the part has neither traces
// nor rollups of removed rows.
func (m *Part) Bounds() (storage.Bounds, bool) {
	return storage.Bounds{MinStart: m.MinStart, MaxStart: m.MaxStart, MaxEnd: m.MaxEnd, MaxTraceStart: m.MaxTraceStart,
		Spans: int(m.Rows), Traces: int(m.Traces)}, m.Traces > 0 || m.MaxEnd > 0
}
