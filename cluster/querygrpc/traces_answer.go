package querygrpc

import (
	"encoding/binary"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// tracesAnswer is sent as an answer[[]byte] that holds the wire form of each trace. It is encoded by hand
// and streamed, because the CBOR library would copy all the data three times.
type tracesAnswer struct {
	traces       []*trace.Trace
	completeness storage.Completeness
}

// The major types of CBOR (RFC 8949, 3.1).
const cborBytes, cborText, cborArray, cborMap = 2, 3, 4, 5

// cborHead appends the type and length of an item. It always uses the 8-byte form, which is valid for any
// length.
func cborHead(dst []byte, major byte, length int) []byte {
	return binary.BigEndian.AppendUint64(append(dst, major<<5|27), uint64(length))
}

func cborKey(dst []byte, key string) []byte { return append(cborHead(dst, cborText, len(key)), key...) }

func (a tracesAnswer) send(s grpc.ServerStream) error {
	completeness, err := wire.Encoding.Marshal(a.completeness)
	if err != nil {
		return err
	}
	b := append(cborKey(cborHead(nil, cborMap, 2), "Completeness"), completeness...)
	w := &answerWriter{stream: s}
	_, _ = w.Write(cborHead(cborKey(b, "List"), cborArray, len(a.traces))) // end reports write errors
	for _, t := range a.traces {
		if t == nil {
			t = &trace.Trace{}
		}
		_, _ = w.Write(cborHead(nil, cborBytes, t.WireSize()))
		_, _ = t.WriteTo(w)
	}
	return w.end(kindLast)
}
