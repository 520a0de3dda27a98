package trace

import (
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// UnknownService is the service name used when service.name is missing, empty or not a string.
const UnknownService = "unknown-service"

// IsUnnamed reports whether a name is UnknownService, or the default of OpenTelemetry's SDKs, which may append the name
// of the executable.
func IsUnnamed(service string) bool {
	name, _, _ := strings.Cut(service, ":")
	return name == "unknown_service" || service == UnknownService
}

const serviceNameKey = "service.name"

// ServiceName returns the service name that the attributes of a resource give.
// Of several service.name attributes the first counts.
func ServiceName(attributes pcommon.Map) string {
	if v, ok := attributes.Get(serviceNameKey); ok && v.Type() == pcommon.ValueTypeStr && v.Str() != "" {
		return v.Str()
	}
	return UnknownService
}

// ServiceNameFromResource is ServiceName for a resource on the wire: a
// ResourceSpans message, whose scope_spans may be left out.
func ServiceNameFromResource(resourceSpans []byte) string {
	if name := ResourceText(resourceSpans, serviceNameKey); name != "" {
		return name
	}
	return UnknownService
}

// ResourceText returns an attribute of a resource on the wire; "" if it is missing or not
// a string. Of several with the key the first counts.
func ResourceText(resourceSpans []byte, want string) (text string) {
	EachAttribute(resourceSpans, 1, 1, func(key, value []byte) bool {
		if string(key) != want {
			return true
		}
		text = string(textOf(value))
		return false
	})
	return text
}

// textOf returns the string of an AnyValue on the wire, or nil if it has another type.
func textOf(value []byte) (text []byte) {
	for i := 0; i < len(value); {
		f, n := NextField(value, i)
		if n < 0 {
			break
		}
		switch {
		case f.Num == 1 && f.Wire == 2:
			text = f.Data
		case f.Num <= 7: // a later member of the oneof
			text = nil
		}
		i = n
	}
	return text
}
