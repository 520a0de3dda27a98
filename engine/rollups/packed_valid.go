package rollups

import "encoding/binary"

// Valid reports whether untrusted bytes are safe to add to a table.
func (p Packed) Valid() bool {
	for rest := (checked{left: p}); len(rest.left) > 0; {
		key, points := rest.text(), rest.text()
		for range keyTexts {
			key.text()
		}
		key.numbers(keyNumbers)
		for len(points.left) > 0 {
			points.numbers(3)
			points.histogram()
			points.histogram()
		}
		if rest.bad || key.bad || points.bad || len(key.left) > 0 {
			return false
		}
	}
	return true
}

// The number of strings and of numbers in a packed key.
const keyTexts, keyNumbers = 6, 4

// checked is an unpacker that validates its input. After an error, bad is set and nothing is left.
type checked struct {
	left []byte
	bad  bool
}

func (c *checked) take(n uint64) (b []byte) {
	if n > uint64(len(c.left)) {
		*c = checked{bad: true}
		return nil
	}
	b, c.left = c.left[:n], c.left[n:]
	return b
}

func (c *checked) numbers(n int) (last uint64) {
	for size := 0; n > 0; n-- {
		if last, size = binary.Uvarint(c.left); size <= 0 {
			*c = checked{bad: true}
			return 0
		}
		c.left = c.left[size:]
	}
	return last
}

func (c *checked) text() checked { return checked{left: c.take(c.numbers(1))} }

func (c *checked) histogram() {
	n := c.take(1)
	if n == nil || n[0] == 0 {
		return
	}
	if first := c.take(1); first != nil && int(first[0])+int(n[0])-1 > lastBucket+1 {
		*c = checked{bad: true}
	}
	c.numbers(2 + int(n[0]) - 1)
}
