package ring

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/internal/protofield"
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
//	  uint32 reads_dialects = 17;  uint32 reads_migrations = 18;
//	  uint32 faults = 19;  uint32 withdrawn = 20;  bool heeds = 21;  // see Health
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
	fieldReadsDialects, fieldReadsMigrations                           = 17, 18
	fieldFaults, fieldWithdrawn, fieldHeeds                            = 19, 20, 21
)

// appendContent appends a record without its heartbeat count. Equal records encode to equal bytes, even
// across versions, because fields are in numeric order and fields from newer versions come last.
func appendContent(b []byte, i *Instance) []byte {
	b = protofield.AppendBytes(b, fieldName, i.Name)
	b = protofield.AppendBytes(b, fieldAddress, i.Address)
	b = protofield.AppendBytes(b, fieldZone, i.Zone)
	b = protofield.AppendNumber(b, fieldState, uint64(i.State))
	b = protofield.AppendNumber(b, fieldRegistered, uint64(max(i.Registered.Unix(), 0)))
	if len(i.Tokens) > 0 {
		b = protowire.AppendTag(b, fieldTokens, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(4*len(i.Tokens)))
		for _, t := range i.Tokens {
			b = binary.LittleEndian.AppendUint32(b, t)
		}
	}
	b = protofield.AppendBytes(b, fieldIncarnation, i.Incarnation)
	b = protofield.AppendBytes(b, fieldMember, i.member)
	b = protofield.AppendNumber(b, fieldVersion, i.version)
	b = protofield.AppendNumber(b, fieldEnd, uint64(max(i.expires, 0)))
	b = protofield.AppendNumber(b, fieldRoles, uint64(i.Roles))
	b = protofield.AppendNumber(b, fieldReadsRPC, uint64(i.Reads.RPC))
	b = protofield.AppendNumber(b, fieldReadsLog, uint64(i.Reads.Log))
	b = protofield.AppendNumber(b, fieldReadsBlock, uint64(i.Reads.Block))
	b = protofield.AppendNumber(b, fieldTopics, uint64(i.Topics))
	b = protofield.AppendNumber(b, fieldReadsDialects, uint64(i.Reads.Dialects))
	b = protofield.AppendNumber(b, fieldReadsMigrations, uint64(i.Reads.Migrations))
	b = protofield.AppendNumber(b, fieldFaults, uint64(i.Faults))
	b = protofield.AppendNumber(b, fieldWithdrawn, uint64(i.Withdrawn))
	b = protofield.AppendNumber(b, fieldHeeds, protowire.EncodeBool(i.Heeds))
	return append(b, i.unknown...)
}

func (m *message) encode() []byte {
	b := protofield.AppendBytes(nil, fieldSender, m.sender)
	for _, i := range m.records {
		record := protofield.AppendNumber(appendContent(nil, i), fieldHeartbeats, i.heartbeats)
		b = protofield.AppendBytes(b, fieldRecord, record)
	}
	for _, p := range m.heartbeats {
		beat := protofield.AppendBytes(nil, fieldName, p.name)
		beat = protofield.AppendNumber(beat, 2, p.version)
		beat = protofield.AppendNumber(beat, 3, p.count)
		b = protofield.AppendBytes(b, fieldHeartbeat, beat)
	}
	for _, n := range m.notices {
		notice := protofield.AppendNumber(nil, 1, uint64(n.topic))
		notice = protofield.AppendBytes(notice, 2, n.tenant)
		b = protofield.AppendBytes(b, fieldNotice, notice)
	}
	return b
}

var errCut = errors.New("it is truncated, or not protobuf")

// decodeMessage decodes a message. The result does not refer to b. An invalid record is skipped without
// failing the message, because it may be valid in a newer version.
func decodeMessage(b []byte) (*message, error) {
	m := &message{}
	err := protofield.Each(b, errCut, func(f *protofield.Field) error {
		switch {
		case f.Num == fieldSender && f.Type == protowire.BytesType:
			m.sender = string(f.Bytes)
		case f.Num == fieldRecord && f.Type == protowire.BytesType:
			if i, err := decodeInstance(f.Bytes); err == nil {
				m.records = append(m.records, i)
			} else {
				m.refused = append(m.refused, err)
			}
		case f.Num == fieldHeartbeat && f.Type == protowire.BytesType:
			if p, err := decodeHeartbeat(f.Bytes); err == nil {
				m.heartbeats = append(m.heartbeats, p)
			} else {
				m.refused = append(m.refused, err)
			}
		case f.Num == fieldNotice && f.Type == protowire.BytesType:
			if n, err := decodeNotice(f.Bytes); err != nil {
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
	err = protofield.Each(b, errCut, func(f *protofield.Field) error {
		switch {
		case f.Num == 1 && f.Value <= math.MaxUint32:
			n.topic = Topic(f.Value)
		case f.Num == 2 && f.Type == protowire.BytesType:
			n.tenant = string(f.Bytes)
		}
		return nil
	})
	if err == nil && (n.tenant == "" || !wellFormed(n.tenant)) {
		err = fmt.Errorf("notice of %.80q, which is not a tenant", n.tenant)
	}
	return n, err
}

func decodeHeartbeat(b []byte) (p heartbeat, err error) {
	err = protofield.Each(b, errCut, func(f *protofield.Field) error {
		switch {
		case f.Num == fieldName && f.Type == protowire.BytesType:
			p.name = string(f.Bytes)
		case f.Num == 2:
			p.version = f.Value
		case f.Num == 3:
			p.count = f.Value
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
	fieldReadsDialects: protowire.VarintType, fieldReadsMigrations: protowire.VarintType,
	fieldFaults: protowire.VarintType, fieldWithdrawn: protowire.VarintType, fieldHeeds: protowire.VarintType,
}

// latest is the latest time that a record can hold, in the year 9999.
const latest = 253402300799

func decodeInstance(b []byte) (*Instance, error) {
	i := &Instance{Registered: time.Unix(0, 0)}
	err := protofield.Each(b, errCut, func(f *protofield.Field) error {
		if t, known := recordTypes[f.Num]; known && t != f.Type {
			return fmt.Errorf("field %d has the wrong type", f.Num)
		}
		if (f.Num == fieldRegistered || f.Num == fieldEnd) && f.Value > latest || f.Num == fieldState && f.Value > 255 || f.Num >= fieldRoles && f.Num <= fieldWithdrawn && f.Value > math.MaxUint32 {
			return fmt.Errorf("field %d: %d is too high", f.Num, f.Value)
		}
		switch f.Num {
		case fieldName:
			i.Name = string(f.Bytes)
		case fieldAddress:
			i.Address = string(f.Bytes)
		case fieldZone:
			i.Zone = string(f.Bytes)
		case fieldState:
			i.State = State(f.Value)
		case fieldRegistered:
			i.Registered = time.Unix(int64(f.Value), 0)
		case fieldTokens:
			if len(f.Bytes)%4 != 0 || len(f.Bytes) > 4*maxTokens {
				return fmt.Errorf("%d bytes of tokens", len(f.Bytes))
			}
			i.Tokens = make([]uint32, len(f.Bytes)/4)
			for k := range i.Tokens {
				i.Tokens[k] = binary.LittleEndian.Uint32(f.Bytes[4*k:])
			}
		case fieldIncarnation:
			i.Incarnation = slices.Clone(f.Bytes)
		case fieldMember:
			i.member = string(f.Bytes)
		case fieldVersion:
			i.version = f.Value
		case fieldEnd:
			i.expires = int64(f.Value)
		case fieldRoles:
			i.Roles = Roles(f.Value)
		case fieldReadsRPC:
			i.Reads.RPC = int(f.Value)
		case fieldReadsLog:
			i.Reads.Log = int(f.Value)
		case fieldReadsBlock:
			i.Reads.Block = int(f.Value)
		case fieldReadsDialects:
			i.Reads.Dialects = int(f.Value)
		case fieldReadsMigrations:
			i.Reads.Migrations = int(f.Value)
		case fieldFaults:
			i.Faults = Faults(f.Value)
		case fieldWithdrawn:
			i.Withdrawn = Roles(f.Value)
		case fieldHeeds:
			i.Heeds = protowire.DecodeBool(f.Value)
		case fieldTopics:
			i.Topics = Topic(f.Value)
		case fieldHeartbeats:
			i.heartbeats = f.Value
		default:
			i.unknown = append(i.unknown, f.Raw...)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return i, i.check()
}
