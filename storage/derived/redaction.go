package derived

import (
	"bytes"
	"slices"
)

// OperationOfName returns the operation of a span that has no attributes.
func (r *Rules) OperationOfName(name string) string {
	w := rewriter{patterns: r.orDefaults().patterns}
	return string(w.rewrite(name))
}

// IsOperationKey reports whether operations may depend on a span attribute.
func IsOperationKey(key string) bool { return slices.Contains(attributeKeys[:], key) }

// MayShow reports whether the operation of a span with this name can contain the value of a span attribute.
// It tries the attribute alone, and with each other one, because some are used only in pairs.
func MayShow(name, key string) bool {
	const value = "/{value}" // a route must look like a template
	wanted, class := slices.Index(attributeKeys[:], key), classify(name)
	if wanted < 0 || class == good {
		return false
	}
	var w rewriter
	for second := range attributes {
		better := w.improve(name, class, func(a attribute) string {
			switch {
			case a == attribute(wanted):
				return value
			case a != second:
				return ""
			case a == httpRoute:
				return "/{other}"
			}
			return "other"
		})
		if bytes.Contains(better, []byte(value)) {
			return true
		}
	}
	return false
}
