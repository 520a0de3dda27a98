package ring

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// message is encoded as protobuf, so that newer versions can add fields. A member keeps and
// forwards unknown fields, so a record stays intact when it passes
// through older members.
//
//	message Message {
//	  string sender = 1;            // memberlist's name of it
//	  repeated Record records = 2;
//	  repeated Heartbeat heartbeats = 3;
//	  repeated Notice notices = 4;
//	}
//	message Record {
//	  string name = 1;  string address = 2;  string zone = 3;  uint32 state = 4;
//	  uint64 registered = 5;        // Unix seconds
//	  repeated fixed32 tokens = 6;  // packed, ascending
//	  bytes incarnation = 7;  string member = 8;  uint64 version = 9;
//	  uint64 ends = 10;             // Unix seconds
//	  uint64 heartbeats = 11;  uint32 roles = 12;
//	  uint32 reads_rpc = 13;  uint32 reads_log = 14;  uint32 reads_block = 15;  // the newest versions
//	  uint32 topics = 16;           // of notices, as bits
//	}
//	message Heartbeat { string name = 1;  uint64 version = 2;  uint64 count = 3; }
//	message Notice { uint32 topic = 1;  string tenant = 2; }
type message struct {
	sender     string
	records    []*Instance
	heartbeats []heartbeat
	notices    []notice
	refused    []error // errors for records that could not be used
}

const (
	fieldSender, fieldRecord, fieldHeartbeat, fieldNotice = 1, 2, 3, 4

	fieldName, fieldAddress, fieldZone, fieldState, fieldRegistered    = 1, 2, 3, 4, 5
	fieldTokens, fieldIncarnation, fieldMember, fieldVersion, fieldEnd = 6, 7, 8, 9, 10
	fieldHeartbeats, fieldRoles                                        = 11, 12
	fieldReadsRPC, fieldReadsLog, fieldReadsBlock, fieldTopics         = 13, 14, 15, 16
)

func appendText[T string | []byte](b []byte, field protowire.Number, v T) []byte {
	if len(v) == 0 {
		return b
	}
	return append(protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(len(v))), v...)
}

func appendNumber(b []byte, field protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

// appendContent appends a record without its heartbeat count. Equal records encode to equal bytes, even
// across versions, because fields are in numeric order and fields from newer versions come last.
func appendContent(b []byte, i *Instance) []byte {
	b = appendText(b, fieldName, i.Name)
	b = appendText(b, fieldAddress, i.Address)
	b = appendText(b, fieldZone, i.Zone)
	b = appendNumber(b, fieldState, uint64(i.State))
	b = appendNumber(b, fieldRegistered, uint64(max(i.Registered.Unix(), 0)))
	if len(i.Tokens) > 0 {
		b = protowire.AppendTag(b, fieldTokens, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(4*len(i.Tokens)))
		for _, t := range i.Tokens {
			b = binary.LittleEndian.AppendUint32(b, t)
		}
	}
	b = appendText(b, fieldIncarnation, i.Incarnation)
	b = appendText(b, fieldMember, i.member)
	b = appendNumber(b, fieldVersion, i.version)
	b = appendNumber(b, fieldEnd, uint64(max(i.expires, 0)))
	b = appendNumber(b, fieldRoles, uint64(i.Roles))
	b = appendNumber(b, fieldReadsRPC, uint64(i.Reads.RPC))
	b = appendNumber(b, fieldReadsLog, uint64(i.Reads.Log))
	b = appendNumber(b, fieldReadsBlock, uint64(i.Reads.Block))
	b = appendNumber(b, fieldTopics, uint64(i.Topics))
	return append(b, i.unknown...)
}

func (m *message) encode() []byte {
	b := appendText(nil, fieldSender, m.sender)
	for _, i := range m.records {
		b = appendText(b, fieldRecord, appendNumber(appendContent(nil, i), fieldHeartbeats, i.heartbeats))
	}
	for _, p := range m.heartbeats {
		b = appendText(b, fieldHeartbeat, appendNumber(appendNumber(appendText(nil, fieldName, p.name), 2, p.version), 3, p.count))
	}
	for _, n := range m.notices {
		b = appendText(b, fieldNotice, appendText(appendNumber(nil, 1, uint64(n.topic)), 2, n.tenant))
	}
	return b
}

// field is one field of a message. Its value is in text or number.
type field struct {
	num    protowire.Number
	typ    protowire.Type
	text   []byte
	number uint64
	raw    []byte
}

var errCut = errors.New("it is truncated, or not protobuf")

// eachField calls fn for every field of b.
func eachField(b []byte, fn func(field) error) error {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return errCut
		}
		size := protowire.ConsumeFieldValue(num, typ, b[n:])
		if size < 0 {
			return errCut
		}
		f := field{num: num, typ: typ, raw: b[:n+size]}
		switch typ {
		case protowire.BytesType:
			f.text, _ = protowire.ConsumeBytes(b[n:])
		case protowire.VarintType:
			f.number, _ = protowire.ConsumeVarint(b[n:])
		}
		if err := fn(f); err != nil {
			return err
		}
		b = b[n+size:]
	}
	return nil
}

// decodeMessage decodes a message. The result does not refer to b. An invalid record is skipped without
// failing the message, because it may be valid in a newer version.
func decodeMessage(b []byte) (*message, error) {
	m := &message{}
	err := eachField(b, func(f field) error {
		switch {
		case f.num == fieldSender && f.typ == protowire.BytesType:
			m.sender = string(f.text)
		case f.num == fieldRecord && f.typ == protowire.BytesType:
			if i, err := decodeInstance(f.text); err == nil {
				m.records = append(m.records, i)
			} else {
				m.refused = append(m.refused, err)
			}
		case f.num == fieldHeartbeat && f.typ == protowire.BytesType:
			if p, err := decodeHeartbeat(f.text); err == nil {
				m.heartbeats = append(m.heartbeats, p)
			} else {
				m.refused = append(m.refused, err)
			}
		case f.num == fieldNotice && f.typ == protowire.BytesType:
			if n, err := decodeNotice(f.text); err != nil {
				m.refused = append(m.refused, err)
			} else if n.topic == LimitsChanged || n.topic == BlocksChanged || n.topic == DeletionRequested || n.topic == SpansArrived { // other topics are from newer versions
				m.notices = append(m.notices, n)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return m, nil
}

func decodeNotice(b []byte) (n notice, err error) {
	err = eachField(b, func(f field) error {
		switch {
		case f.num == 1 && f.number <= math.MaxUint32:
			n.topic = Topic(f.number)
		case f.num == 2 && f.typ == protowire.BytesType:
			n.tenant = string(f.text)
		}
		return nil
	})
	if err == nil && (n.tenant == "" || !wellFormed(n.tenant)) {
		err = fmt.Errorf("notice of %.80q, which is not a tenant", n.tenant)
	}
	return n, err
}

func decodeHeartbeat(b []byte) (p heartbeat, err error) {
	err = eachField(b, func(f field) error {
		switch {
		case f.num == fieldName && f.typ == protowire.BytesType:
			p.name = string(f.text)
		case f.num == 2:
			p.version = f.number
		case f.num == 3:
			p.count = f.number
		}
		return nil
	})
	if err == nil && p.count > maxVersion {
		err = fmt.Errorf("%.80q: %d heartbeats are too many", p.name, p.count)
	}
	return p, err
}

// recordTypes holds the wire types of a record's known fields.
var recordTypes = map[protowire.Number]protowire.Type{
	fieldName: protowire.BytesType, fieldAddress: protowire.BytesType, fieldZone: protowire.BytesType, fieldState: protowire.VarintType,
	fieldRegistered: protowire.VarintType, fieldTokens: protowire.BytesType, fieldIncarnation: protowire.BytesType, fieldMember: protowire.BytesType,
	fieldVersion: protowire.VarintType, fieldEnd: protowire.VarintType, fieldHeartbeats: protowire.VarintType, fieldRoles: protowire.VarintType,
	fieldReadsRPC: protowire.VarintType, fieldReadsLog: protowire.VarintType, fieldReadsBlock: protowire.VarintType, fieldTopics: protowire.VarintType,
}

// latest is the latest time that a record can hold, in the year 9999.
const latest = 253402300799

func decodeInstance(b []byte) (*Instance, error) {
	i := &Instance{Registered: time.Unix(0, 0)}
	err := eachField(b, func(f field) error {
		if t, known := recordTypes[f.num]; known && t != f.typ {
			return fmt.Errorf("field %d has the wrong type", f.num)
		}
		if (f.num == fieldRegistered || f.num == fieldEnd) && f.number > latest || f.num == fieldState && f.number > 255 || f.num >= fieldRoles && f.num <= fieldTopics && f.number > math.MaxUint32 {
			return fmt.Errorf("field %d: %d is too high", f.num, f.number)
		}
		switch f.num {
		case fieldName:
			i.Name = string(f.text)
		case fieldAddress:
			i.Address = string(f.text)
		case fieldZone:
			i.Zone = string(f.text)
		case fieldState:
			i.State = State(f.number)
		case fieldRegistered:
			i.Registered = time.Unix(int64(f.number), 0)
		case fieldTokens:
			if len(f.text)%4 != 0 || len(f.text) > 4*maxTokens {
				return fmt.Errorf("%d bytes of tokens", len(f.text))
			}
			i.Tokens = make([]uint32, len(f.text)/4)
			for k := range i.Tokens {
				i.Tokens[k] = binary.LittleEndian.Uint32(f.text[4*k:])
			}
		case fieldIncarnation:
			i.Incarnation = slices.Clone(f.text)
		case fieldMember:
			i.member = string(f.text)
		case fieldVersion:
			i.version = f.number
		case fieldEnd:
			i.expires = int64(f.number)
		case fieldRoles:
			i.Roles = Roles(f.number)
		case fieldReadsRPC:
			i.Reads.RPC = int(f.number)
		case fieldReadsLog:
			i.Reads.Log = int(f.number)
		case fieldReadsBlock:
			i.Reads.Block = int(f.number)
		case fieldTopics:
			i.Topics = Topic(f.number)
		case fieldHeartbeats:
			i.heartbeats = f.number
		default:
			i.unknown = append(i.unknown, f.raw...)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return i, i.check()
}
