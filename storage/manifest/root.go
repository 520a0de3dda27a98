package manifest

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/protofield"
	"github.com/clewtrace/clew/storage/tenant"
)

// Chunk is an immutable object that holds a part of a manifest and is shared by many versions. A chunk's
// name is never reused.
type Chunk struct {
	Name ulid.ULID
	CRC  uint32
	// Items counts the blocks, streams, removed blocks and other items in the chunk. Dropped counts the
	// items that are no longer in the manifest.
	Items, Dropped int
	Blocks         int
	// First and Last are the smallest and largest block IDs. The times exclude out-of-window traces.
	First, Last                     ulid.ULID
	MinStart, MaxEnd, MaxTraceStart uint64

	dropped bitset
	items   *items // nil until it is read
}

func describe(p *items) Chunk {
	c := Chunk{Name: ulid.Make(), Items: p.len(), Blocks: len(p.blocks), items: p}
	for i, e := range p.blocks {
		if i == 0 {
			c.First, c.MinStart = e.ID, e.Normal.MinStart
		}
		c.Last, c.MinStart = e.ID, min(c.MinStart, e.Normal.MinStart)
		c.MaxEnd, c.MaxTraceStart = max(c.MaxEnd, e.Normal.MaxEnd), max(c.MaxTraceStart, e.Normal.MaxTraceStart)
	}
	return c
}

func (c *Chunk) encode() []byte {
	b := protofield.AppendBytes(make([]byte, 0, 256), 1, c.Name[:])
	b = protofield.AppendNumber(b, 2, uint64(c.CRC))
	b = protofield.AppendNumber(b, 3, uint64(c.Items))
	b = protofield.AppendNumber(b, 4, uint64(c.Blocks))
	b = protofield.AppendBytes(b, 5, c.dropped)
	b = protofield.AppendBytes(b, 6, c.First[:])
	b = protofield.AppendBytes(b, 7, c.Last[:])
	b = putFixed(b, 8, c.MinStart)
	b = putFixed(b, 9, c.MaxEnd)
	return putFixed(b, 10, c.MaxTraceStart)
}

func decodeChunk(b []byte) (c Chunk, err error) {
	err = protofield.Each(b, ErrCorrupt, func(f *protofield.Field) (err error) {
		switch f.Num {
		case 1:
			err = copyID(f, (*[16]byte)(&c.Name))
		case 2:
			c.CRC = uint32(f.Value)
		case 3:
			c.Items = int(f.Value)
		case 4:
			c.Blocks = int(f.Value)
		case 5:
			c.dropped = bytes.Clone(f.Bytes)
			c.Dropped = c.dropped.count()
		case 6:
			err = copyID(f, (*[16]byte)(&c.First))
		case 7:
			err = copyID(f, (*[16]byte)(&c.Last))
		case 8:
			c.MinStart = f.Value
		case 9:
			c.MaxEnd = f.Value
		case 10:
			c.MaxTraceStart = f.Value
		}
		return err
	})
	return c, err
}

// root is the object that is replaced with each version.
type root struct {
	tenant tenant.ID
	state  State // without the items, which are in the chunks and in rest
	rest   *items
	// replaces are the names of older versions, in LIST mode.
	replaces []string
}

// newRoot builds the root for a version: it finds which items are in existing chunks, and keeps the others
// in rest.
func newRoot(s *State) *root {
	r := &root{state: *s}
	var gone []bitset
	if r.state.chunks = nil; s.rest != nil {
		gone, r.rest = s.splitChanges()
	} else {
		all := &items{blocks: s.Blocks, removed: s.Removed, aborted: s.Aborted, streams: s.Coverage, tombstones: s.Tombstones, pins: s.Pins}
		gone, r.rest = all.split(s.chunks)
	}
	for i, c := range s.chunks {
		c.dropped, c.Dropped = gone[i], gone[i].count()
		if c.Dropped < c.Items {
			r.state.chunks = append(r.state.chunks, c)
		}
	}
	return r
}

// encode includes a nonce, so that no two roots have the same bytes.
func (r *root) encode() []byte {
	b := protofield.AppendBytes(make([]byte, headerBytes, 64<<10), 1, []byte(r.tenant))
	b = protofield.AppendBytes(b, 2, []byte(r.state.Cluster))
	b = protofield.AppendNumber(b, 3, r.state.Version)
	b = putFixed(b, 4, rand.Uint64())
	b = protofield.AppendNumber(b, 5, r.state.ForgottenUpTo)
	b = protofield.AppendNumber(b, 6, r.state.LastTombstone)
	var times []byte
	for _, t := range r.state.versionTimes {
		times = binary.AppendUvarint(binary.AppendUvarint(times, t.version), uint64(t.at))
	}
	b = protofield.AppendBytes(b, 7, times)
	for i := range r.state.chunks {
		b = protofield.AppendBytes(b, 8, r.state.chunks[i].encode())
	}
	b = protofield.AppendBytes(b, 9, r.rest.encode(nil))
	for _, name := range r.replaces {
		b = protofield.AppendBytes(b, 10, []byte(name))
	}
	seal(b, rootMagic, r.state.format)
	return b
}

func decodeRoot(b []byte) (*root, error) {
	r := &root{rest: new(items)}
	h, _, message, err := unseal(b, rootMagic)
	if err != nil {
		return nil, err
	}
	r.state.format = h
	return r, protofield.Each(message, ErrCorrupt, func(f *protofield.Field) (err error) {
		switch f.Num {
		case 1:
			r.tenant = tenant.ID(f.Bytes)
		case 2:
			r.state.Cluster = string(f.Bytes)
		case 3:
			r.state.Version = f.Value
		case 5:
			r.state.ForgottenUpTo = f.Value
		case 6:
			r.state.LastTombstone = f.Value
		case 7:
			for l := (numbers{b: f.Bytes}); len(l.b) > 0; {
				r.state.versionTimes = append(r.state.versionTimes, versionTime{l.next(), int64(l.next())})
				if l.bad {
					return corruptf("truncated version time")
				}
			}
		case 8:
			r.state.chunks, err = one(r.state.chunks, f, decodeChunk)
		case 9:
			r.rest, err = decodeItems(f.Bytes)
		case 10:
			r.replaces = append(r.replaces, string(f.Bytes))
		}
		return err
	})
}
