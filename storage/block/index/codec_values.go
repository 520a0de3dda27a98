package index

import "github.com/clewtrace/clew/storage/valuefilter"

// PackValues returns SectionValues as stored. It is not compressed, because queries read ranges of it.
func PackValues(section []byte) Packed {
	return Packed{ID: SectionValues, Codec: codecRaw, Raw: uint64(len(section)), Stored: section}
}

// checkValues verifies SectionValues. An Index does not keep it.
func checkValues(p *Parser, _ *Index) {
	if valuefilter.Check(p.Raw(len(p.B))) != nil {
		p.bad = true
	}
}
