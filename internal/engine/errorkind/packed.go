package errorkind

import (
	"encoding/binary"
	"unsafe"
)

// Packed is a Class in the form of its differences from another of its family. An error with a name in its message
// has a class of its own, which then takes little more memory than that name and its ID. Packed is immutable.
type Packed struct {
	base *Class
	// changes has four numbers for each text that differs: its index in Class.ownTexts, the lengths of the prefix and
	// the suffix that it shares with the base, and the length of the part between them. That part follows.
	changes string
}

// ClassBytes is the memory of a Class without its texts.
const ClassBytes = int(unsafe.Sizeof(Class{}))

// Packer packs classes. The zero Packer is ready to use.
type Packer struct {
	bases  map[Class]*Class // by what remains of a class without its ownTexts
	packed map[*Class]Packed
}

// Pack returns a packed class, and the memory that it refers to and that no earlier result does.
func (p *Packer) Pack(c *Class) (_ Packed, bytes int) {
	if known, ok := p.packed[c]; ok {
		return known, 0
	}
	if p.packed == nil {
		p.packed = map[*Class]Packed{}
		p.bases = map[Class]*Class{}
	}
	rest := *c
	for _, text := range rest.ownTexts() {
		*text = ""
	}
	if p.bases[rest] == nil {
		p.bases[rest] = c
		bytes = ClassBytes + c.TextBytes()
	}
	out := Packed{p.bases[rest], changesOf(p.bases[rest], c)}
	p.packed[c] = out
	return out, bytes + len(out.changes)
}

// ownTexts returns the texts in which the classes of a family may differ.
func (c *Class) ownTexts() []*string {
	texts := c.texts()
	return append(texts[:], &c.ID)
}

func changesOf(base, c *Class) string {
	var changes []byte
	baseTexts := base.ownTexts()
	for i, text := range c.ownTexts() {
		from := *baseTexts[i]
		to := *text
		if from == to {
			continue
		}
		shorter := min(len(from), len(to))
		var prefix, suffix int
		for prefix < shorter && from[prefix] == to[prefix] {
			prefix++
		}
		for prefix+suffix < shorter && from[len(from)-1-suffix] == to[len(to)-1-suffix] {
			suffix++
		}
		between := to[prefix : len(to)-suffix]
		for _, n := range [...]int{i, prefix, suffix, len(between)} {
			changes = binary.AppendUvarint(changes, uint64(n))
		}
		changes = append(changes, between...)
	}
	return string(changes)
}

// Unpack returns a class that equals the one that was packed, and the memory that it has allocated.
func (p Packed) Unpack() (_ *Class, bytes int) {
	if p.changes == "" {
		return p.base, 0
	}
	c := *p.base
	bytes = ClassBytes
	texts := c.ownTexts()
	rest := []byte(p.changes)
	next := func() int {
		n, size := binary.Uvarint(rest)
		rest = rest[size:]
		return int(n)
	}
	for len(rest) > 0 {
		text := texts[next()]
		prefix := (*text)[:next()]
		suffix := (*text)[len(*text)-next():]
		between := next()
		*text = prefix + string(rest[:between]) + suffix
		rest = rest[between:]
		bytes += len(*text)
	}
	return &c, bytes
}
