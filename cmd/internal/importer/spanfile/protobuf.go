package spanfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// resourceSpansTag starts each ResourceSpans of TracesData and of ExportTraceServiceRequest.
const resourceSpansTag = 1<<3 | 2

var errUnknownFormat = errors.New("it is not OTLP, nor the JSON of Jaeger or Zipkin")

// protobuf reads one request, or several that were appended to each other. The request may be of any size.
func (r *reader) protobuf(in *bufio.Reader) error {
	var batch bytes.Buffer
	for n := 1; ; n++ {
		whole := batch.Len()
		err := copyResourceSpans(&batch, in)
		if err != nil {
			batch.Truncate(whole)
		}
		if batch.Len() >= batchBytes || err != nil && batch.Len() > 0 {
			if r.emit(batch.Bytes()); r.stopped != nil {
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
func copyResourceSpans(to *bytes.Buffer, in *bufio.Reader) error {
	tag, err := in.ReadByte()
	if err != nil {
		return err
	} else if tag != resourceSpansTag {
		return fmt.Errorf("unexpected byte %#02x", tag)
	}
	size, err := readVarintLength(in)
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

// readFixedLength reads a length as the Collector's file exporter writes it.
func readFixedLength(in *bufio.Reader) (uint64, error) {
	var size uint32
	err := binary.Read(in, binary.BigEndian, &size)
	return uint64(size), err
}

// readVarintLength reads a length as protobuf's libraries write it before each message of a stream.
func readVarintLength(in *bufio.Reader) (uint64, error) { return binary.ReadUvarint(in) }

// frames reads messages that each follow their length. A message may be compressed, and may be JSON.
func (r *reader) frames(in *bufio.Reader, layer int, readLength func(*bufio.Reader) (uint64, error)) error {
	var frame bytes.Buffer
	for n := 1; ; n++ {
		size, err := readLength(in)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if n == 1 && (err != nil || size == 0 || !startsMessage(in)) {
			return errUnknownFormat
		}
		if frame.Reset(); err == nil {
			err = copyItem(&frame, in, size)
		}
		if err != nil {
			return fmt.Errorf("message %d: %w", n, midway(err))
		}
		r.where = fmt.Sprintf("message %d: ", n)
		if b := frame.Bytes(); len(b) > 0 && b[0] == resourceSpansTag {
			r.emit(b)
		} else if err := r.stream(&frame, layer+1); err != nil && r.stopped == nil {
			r.problem(err)
		}
		if r.where = ""; r.stopped != nil {
			return r.stopped
		}
	}
}

func startsMessage(in *bufio.Reader) bool {
	head, _ := in.Peek(len(zstdMagic))
	return len(head) > 0 && (head[0] == resourceSpansTag || head[0] == '{' || string(head) == zstdMagic)
}
