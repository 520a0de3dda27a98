package index

import "github.com/clewtrace/clew/storage/valuefilter"

// PackValues returns SectionValues or SectionMapValues as stored. They are not compressed, because queries read ranges
// of them.
func PackValues(id Section, section []byte) Packed {
	return Packed{ID: id, Codec: codecRaw, Raw: uint64(len(section)), Stored: section}
}

// checkValues verifies SectionValues. An Index does not keep it.
func checkValues(p *Parser, _ *Index) {
	if valuefilter.Check(p.Raw(len(p.B))) != nil {
		p.bad = true
	}
}

// checkMapValues verifies SectionMapValues, which may be empty.
func checkMapValues(p *Parser, x *Index) {
	if len(p.B) > 0 {
		checkValues(p, x)
	}
}
