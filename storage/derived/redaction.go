package derived

import (
	"bytes"
	"slices"
)

// OperationOfName returns the operation of a span that has no attributes.
func (r *Rules) OperationOfName(name string) string {
	w := r.rewriter()
	return string(w.rewrite(name))
}

// IsOperationKey reports whether operations may depend on a span attribute.
func IsOperationKey(key string) bool {
	standsIn := func(d namingDialect) bool { return d.Key == key && key != "" }
	return slices.Contains(attributeKeys[:], key) || slices.ContainsFunc(namingDialects, standsIn)
}

// MayShow reports whether the operation of a span with this name can contain a part of the value of a span
// attribute that the name lacks. An empty name stands for any.
func MayShow(name, key string) bool {
	for _, d := range namingDialects {
		applies := name == "" || d.MayApplyTo(name)
		if d.Key == key && applies && MayShow(name, d.Field.Key) {
			return true
		}
	}
	if slices.Contains(attributeKeys[urlPath:], key) {
		return name == "" || isConventional(name)
	}
	// Each other attribute is tried alone, and with each other one, because some are used only in pairs.
	const value = "/{value}" // a route must look like a template
	w := rewriter{}
	wanted, class := slices.Index(attributeKeys[:], key), w.classify(name)
	if wanted < 0 || class == good {
		return false
	}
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
