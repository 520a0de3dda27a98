package index

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/block/object"
)

// A section is required if a process that does not know it must refuse the index: skipping the section would
// give wrong answers, or a merge would lose it for good.

// flagRequired is the bit of a section's flags in the header that marks it as required.
const flagRequired = 1

// Known reports whether this release can decode the section.
func (s Section) Known() bool { return s <= LastSection && sections[s].decode != nil }

// checkFlags returns an error if this release would misread an index that has the section.
func (s Section) checkFlags(flags byte) error {
	switch {
	case flags&^flagRequired != 0:
		return fmt.Errorf("section %d has the unknown flags %#x: %w", s, flags, object.ErrNewer)
	case flags != 0 && !s.Known():
		return fmt.Errorf("section %d is required, and this release does not know it: %w", s, object.ErrNewer)
	}
	return nil
}

// RequiredKey is the key in the footer of data.parquet that lists the required sections, so that a rebuild
// knows of them without the index.
const RequiredKey = "clew.required_sections"

// FormatRequired returns the value of RequiredKey. It is empty if none of the sections is required.
func FormatRequired(list []Packed) string {
	var ids []string
	for _, s := range list {
		if s.Required {
			ids = append(ids, strconv.Itoa(int(s.ID)))
		}
	}
	return strings.Join(ids, ",")
}

// ParseRequired decodes the value of RequiredKey. It returns object.ErrNewer for an unknown section.
func ParseRequired(value string) (list []Section, err error) {
	for text := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == ',' }) {
		id, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return nil, object.Corruptf("%s: %.100q", RequiredKey, value)
		}
		if err := Section(id).checkFlags(flagRequired); err != nil {
			return nil, err
		}
		list = append(list, Section(id))
	}
	return list, nil
}
