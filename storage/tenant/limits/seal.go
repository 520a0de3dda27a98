package limits

import (
	"bytes"
	"errors"
	"hash/crc32"
)

// sumLength is how many characters the checksum of an object has, one for each bit.
const sumLength = 32

// seal appends a document's CRC-32C as white space: a space for 0 and a newline for 1, lowest bit first.
// JSON ignores white space, so releases without checksums can still read the object. They would reject an
// unknown key.
func seal(doc []byte) []byte {
	sum := crc32.Checksum(doc, crc32.MakeTable(crc32.Castagnoli))
	out := append(make([]byte, 0, len(doc)+sumLength), doc...)
	for bit := range sumLength {
		out = append(out, " \n"[sum>>bit&1])
	}
	return out
}

var errDamaged = errors.New("it is damaged: its checksum does not match")

// unseal verifies and strips the checksum. It accepts a document without a checksum.
func unseal(raw []byte) ([]byte, error) {
	doc := bytes.TrimRight(raw, " \n")
	if len(raw)-len(doc) == sumLength && !bytes.Equal(raw, seal(doc)) {
		return nil, errDamaged
	}
	return doc, nil
}
