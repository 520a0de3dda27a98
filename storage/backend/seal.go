package backend

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
)

// sealOf returns the suffix of a sealed JSON object: a final field with the CRC-32C of all preceding
// bytes. Without a checksum, a flipped bit in a field name would silently turn it into an unknown field.
func sealOf(before []byte) string {
	return fmt.Sprintf(",\"crc32c\":\"%08x\"}\n", crc32.Checksum(before, crc32.MakeTable(crc32.Castagnoli)))
}

// Seal appends a checksum field to a non-empty JSON object.
func Seal(object []byte) []byte {
	b := bytes.TrimRight(bytes.TrimSuffix(bytes.TrimSpace(object), []byte("}")), " \n")
	return append(b[:len(b):len(b)], sealOf(b)...)
}

// Sealed reports whether an object ends with a valid checksum field.
func Sealed(raw []byte) bool {
	n := bytes.LastIndexByte(raw, ',')
	return n >= 0 && string(raw[n:]) == sealOf(raw[:n])
}

// Unseal verifies and removes the checksum field. It returns an object without a checksum unchanged, and
// the caller must then reject unknown fields.
func Unseal(raw []byte) ([]byte, error) {
	n := bytes.LastIndexByte(raw, ',')
	if n < 0 || !bytes.HasPrefix(raw[n:], []byte(",\"crc32c\":")) {
		return raw, nil
	}
	if !Sealed(raw) {
		return nil, errors.New("it is damaged: its checksum does not match")
	}
	return append(raw[:n:n], '}'), nil
}

// KnowsAllFields decodes an object into v and reports whether that succeeded without unknown fields. This
// detects damage in objects that early releases wrote without a checksum.
func KnowsAllFields(v any, raw []byte) bool {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	return d.Decode(v) == nil
}
