package querygrpc

import (
	"encoding/binary"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/storage/trace"
)

// The major types of CBOR (RFC 8949, 3.1).
const cborBytes, cborText, cborArray, cborMap = 2, 3, 4, 5

// cborHead appends the type and length of an item. It always uses the 8-byte form, which is valid for any
// length.
func cborHead(dst []byte, major byte, length int) []byte {
	return binary.BigEndian.AppendUint64(append(dst, major<<5|27), uint64(length))
}

func cborKey(dst []byte, key string) []byte { return append(cborHead(dst, cborText, len(key)), key...) }

// sendTraces sends the answer of encodedTraces. It is encoded by hand and streamed, because the CBOR library
// would copy all the data three times.
func sendTraces(s grpc.ServerStream, a *call.List[*trace.Trace]) error {
	completeness, err := wire.Encoding.Marshal(a.Completeness)
	if err != nil {
		return err
	}
	b := append(cborKey(cborHead(nil, cborMap, 2), "Completeness"), completeness...)
	w := &answerWriter{stream: s}
	_, _ = w.Write(cborHead(cborKey(b, "List"), cborArray, len(a.List))) // end reports write errors
	for _, t := range a.List {
		if t == nil {
			t = &trace.Trace{}
		}
		_, _ = w.Write(cborHead(nil, cborBytes, t.WireSize()))
		_, _ = t.WriteTo(w)
	}
	return w.end(kindLast)
}
