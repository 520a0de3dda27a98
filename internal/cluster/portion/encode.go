package portion

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// version is the version of a portion's record encoding.
const version = 1

// ErrRecord reports bytes that are not a valid portion record.
var ErrRecord = errors.New("not the WAL entry of a portion")

// maxOwners bounds the owner list; replication factors are small.
const maxOwners = 32

// AppendHeader appends the record encoding of p, except for the payload, which follows it: version u8 |
// tenant | boot 16 | builder | seq | spans | raw size | received u64 | owner count | owners. Strings have
// a uvarint length, numbers are uvarints, and an identity is a name followed by a 16-byte incarnation.
func (p *Portion) AppendHeader(dst []byte) []byte {
	dst = append(dst, version)
	dst = appendString(dst, string(p.Stream.Tenant))
	dst = append(dst, p.Stream.Boot[:]...)
	dst = appendIdentity(dst, p.Stream.Builder)
	dst = binary.AppendUvarint(dst, p.Seq)
	dst = binary.AppendUvarint(dst, uint64(p.Spans))
	dst = binary.AppendUvarint(dst, uint64(p.RawSize))
	dst = binary.LittleEndian.AppendUint64(dst, p.ReceivedUnixNano)
	dst = binary.AppendUvarint(dst, uint64(len(p.Owners)))
	for _, o := range p.Owners {
		dst = appendIdentity(dst, o)
	}
	return dst
}

func appendString(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

func appendIdentity(dst []byte, id Identity) []byte {
	return append(appendString(dst, id.Name), id.Incarnation[:]...)
}

func readString(r *block.Parser) string { return string(r.Raw(r.Count(1))) }

func readIdentity(r *block.Parser) Identity {
	id := Identity{Name: readString(r)}
	copy(id.Incarnation[:], r.Raw(16))
	return id
}

// Parse reads a record. Payload aliases b.
func Parse(b []byte) (*Portion, error) {
	if len(b) == 0 {
		return nil, ErrRecord
	}
	if b[0] != version {
		return nil, fmt.Errorf("%w: version %d, this program reads %d", ErrRecord, b[0], version)
	}
	r := &block.Parser{B: b[1:]}
	p := &Portion{}
	name := readString(r)
	copy(p.Stream.Boot[:], r.Raw(16))
	p.Stream.Builder = readIdentity(r)
	p.Seq = r.Uvarint()
	p.Spans = int(r.Uvarint())
	p.RawSize = int(r.Uvarint())
	if at := r.Raw(8); at != nil {
		p.ReceivedUnixNano = binary.LittleEndian.Uint64(at)
	}
	owners := r.Uvarint()
	if owners > maxOwners || p.RawSize < 0 || p.Spans < 0 {
		return nil, ErrRecord
	}
	for range owners {
		p.Owners = append(p.Owners, readIdentity(r))
	}
	p.Payload = r.Raw(len(r.B))
	if !r.End() {
		return nil, ErrRecord
	}
	id, err := tenant.ParseStored(name)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRecord, err)
	}
	p.Stream.Tenant = id
	return p, nil
}
