package peergrpc

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/internal/protofield"
)

// Fields of peerpb.PushRequest and peerpb.Push.
const (
	fieldPushes  = 1
	fieldNumber  = 1
	fieldPortion = 2
	fieldPayload = 3
)

// encodePush encodes a push as an element of PushRequest.pushes. This is the only copy that is made of the
// payload.
func encodePush(buffers *rpc.Buffers, number uint64, p *portion.Portion) (mem.Buffer, error) {
	head := &peerpb.Portion{
		Stream: fromStream(&p.Stream), Seq: p.Seq, Owners: fromIdentities(p.Owners),
		Spans: uint64(p.Spans), RawSize: uint64(p.RawSize), ReceivedUnixNano: p.ReceivedUnixNano,
	}
	size := proto.Size(head)
	inner := 3 + protowire.SizeVarint(number) + protowire.SizeBytes(size) + protowire.SizeBytes(len(p.Payload))
	buf := buffers.Get(1 + protowire.SizeBytes(inner))
	b := protowire.AppendTag((*buf)[:0], fieldPushes, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(inner))
	b = protowire.AppendTag(b, fieldNumber, protowire.VarintType)
	b = protowire.AppendVarint(b, number)
	b = protowire.AppendTag(b, fieldPortion, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(size))
	b, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(b, head)
	if err != nil {
		buffers.Put(buf)
		return nil, err
	}
	b = protowire.AppendTag(b, fieldPayload, protowire.BytesType)
	*buf = protowire.AppendBytes(b, p.Payload)
	return mem.NewBuffer(buf, buffers), nil
}

// sentPushes is a PushRequest to be sent.
type sentPushes mem.BufferSlice

var _ rpc.Message = (*sentPushes)(nil)

// Wire implements rpc.Message.
func (p *sentPushes) Wire() (mem.BufferSlice, error) { return mem.BufferSlice(*p), nil }

// Parse implements rpc.Message.
func (*sentPushes) Parse(mem.Buffer) error { panic("a request is not received by clients") }

// receivedPushes is a received PushRequest. The payloads point into buf.
type receivedPushes struct {
	pushes []receivedPush
	buf    mem.Buffer
}

type receivedPush struct {
	number uint64
	*portion.Portion
	err error // why the portion could not be decoded
}

var _ rpc.Message = (*receivedPushes)(nil)

// Wire implements rpc.Message.
func (*receivedPushes) Wire() (mem.BufferSlice, error) { panic("a request is not sent by servers") }

// Parse implements rpc.Message.
func (r *receivedPushes) Parse(buf mem.Buffer) (err error) {
	if r.pushes, err = parsePushes(buf.ReadOnlyData()); err != nil {
		buf.Free()
		return err
	}
	r.buf = buf
	return nil
}

// parsePushes reads a PushRequest. Payloads alias b.
func parsePushes(b []byte) (out []receivedPush, err error) {
	err = protofield.Each(b, errMessage, func(f *protofield.Field) error {
		if f.Num != fieldPushes {
			return nil
		}
		out = append(out, parsePush(f.Bytes))
		return nil
	})
	return out, err
}

func parsePush(b []byte) (p receivedPush) {
	var head peerpb.Portion
	var payload []byte
	p.err = protofield.Each(b, errMessage, func(f *protofield.Field) error {
		switch f.Num {
		case fieldNumber:
			p.number = f.Value
		case fieldPortion:
			if err := proto.Unmarshal(f.Bytes, &head); err != nil {
				return badMessage("portion: %v", err)
			}
		case fieldPayload:
			payload = f.Bytes
		}
		return nil
	})
	if p.err == nil {
		p.Portion, p.err = toPortion(&head)
	}
	if p.err == nil {
		p.Payload = payload
	}
	return p
}
