package formats

import (
	"bytes"
	"context"
	"fmt"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/agent"
	thriftjaeger "github.com/jaegertracing/jaeger-idl/thrift-gen/jaeger"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/distributor/lenient"
)

var (
	// JaegerThrift reads a Batch in thrift's binary protocol, as clients post it.
	JaegerThrift = translator("a Jaeger batch in thrift", func(req []byte, report *lenient.Report) (ptrace.Traces, error) {
		if err := checkThrift(req, thriftStruct); err != nil {
			return ptrace.Traces{}, err
		}
		batch := thriftjaeger.NewBatch()
		if err := batch.Read(context.Background(), thrift.NewTBinaryProtocolConf(thriftTransport(req))); err != nil {
			return ptrace.Traces{}, err
		}
		return fromJaegerThrift(batch, report)
	})

	// JaegerCompact reads a packet for Jaeger's agent in thrift's compact protocol.
	JaegerCompact = translator("a Jaeger packet in thrift's compact protocol", func(packet []byte, report *lenient.Report) (ptrace.Traces, error) {
		return readPacket(thrift.NewTCompactProtocolConf(thriftTransport(packet)), report)
	})

	// JaegerBinary reads a packet for Jaeger's agent in thrift's binary protocol.
	JaegerBinary = translator("a Jaeger packet in thrift's binary protocol", func(packet []byte, report *lenient.Report) (ptrace.Traces, error) {
		return readPacket(thrift.NewTBinaryProtocolConf(thriftTransport(packet)), report)
	})

	// JaegerProto reads a PostSpansRequest of Jaeger's gRPC API.
	JaegerProto = translator("a Jaeger batch in protobuf", func(req []byte, report *lenient.Report) (ptrace.Traces, error) {
		if err := postSpans.check(req); err != nil {
			return ptrace.Traces{}, err
		}
		var post api_v2.PostSpansRequest
		if err := post.Unmarshal(req); err != nil {
			return ptrace.Traces{}, err
		}
		return fromJaegerProto(&post.Batch, report)
	})
)

// postSpans describes the nested messages of a PostSpansRequest.
var postSpans = func() message {
	tags, references := message{}, message{}
	process := message{2: tags}
	span := message{4: references, 8: tags, 9: {2: tags}, 10: process}
	return message{1: {1: span, 2: process}}
}()

// thriftTransport returns a transport over b that rejects sizes larger than b.
func thriftTransport(b []byte) (thrift.TTransport, *thrift.TConfiguration) {
	size := int32(min(len(b), 1<<30))
	return &thrift.TMemoryBuffer{Buffer: bytes.NewBuffer(b)}, &thrift.TConfiguration{MaxMessageSize: size, MaxFrameSize: size}
}

// readPacket decodes an emitBatch call to the agent. A packet is too small to use much memory, whatever it
// contains.
func readPacket(p thrift.TProtocol, report *lenient.Report) (ptrace.Traces, error) {
	ctx := context.Background()
	method, _, _, err := p.ReadMessageBegin(ctx)
	if err != nil {
		return ptrace.Traces{}, err
	}
	if method != "emitBatch" {
		return ptrace.Traces{}, fmt.Errorf("method %.40q: only emitBatch is known", method)
	}
	args := agent.NewAgentEmitBatchArgs()
	if err := args.Read(ctx, p); err != nil {
		return ptrace.Traces{}, err
	}
	if args.Batch == nil {
		return ptrace.Traces{}, errMalformed
	}
	return fromJaegerThrift(args.Batch, report)
}
