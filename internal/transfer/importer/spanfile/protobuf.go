package spanfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

var errUnknownFormat = errors.New("it is not OTLP, nor the JSON of Jaeger or Zipkin")

// protobuf reads one request, or several that were appended to each other. The request may be of any size.
func (r *reader) protobuf(in *window) error {
	var batch bytes.Buffer
	for n := 1; ; n++ {
		whole := batch.Len()
		err := copyResourceSpans(&batch, in)
		if err != nil {
			batch.Truncate(whole)
		}
		if batch.Len() >= batchBytes || err != nil && batch.Len() > 0 {
			if r.request(batch.Bytes()); r.stopped != nil {
				return r.stopped
			}
			batch.Reset()
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("OTLP protobuf: ResourceSpans %d: %w", n, err)
		}
	}
}

// copyResourceSpans copies one field. It returns io.EOF only at the end of the previous field.
func copyResourceSpans(to *bytes.Buffer, in *window) error {
	tag, err := in.ReadByte()
	if err != nil {
		return err
	} else if !isRequestTag(tag) {
		return fmt.Errorf("unexpected byte %#02x", tag)
	}
	size, err := binary.ReadUvarint(in)
	if err != nil {
		return midway(err)
	}
	to.Write(binary.AppendUvarint([]byte{tag}, size))
	return copyItem(to, in, size)
}

// copyItem allocates only as much as the stream really has, whatever a damaged length says.
func copyItem(to *bytes.Buffer, in io.Reader, size uint64) error {
	if size > maxItemBytes {
		return errTooLarge
	}
	_, err := io.CopyN(to, in, int64(size))
	return midway(err)
}

var errCutOff = errors.New("the data ends in the middle")

// midway returns the error for a place at which the stream must not end.
func midway(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errCutOff
	}
	return err
}
