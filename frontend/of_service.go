package frontend

import (
	"strconv"

	"github.com/clewtrace/clew/storage/trace"
)

// OfService returns a TraceQL condition that selects the spans of a service. For trace.UnknownService it
// also selects spans without a service name.
func OfService(name string) string {
	is := "resource.service.name = " + strconv.Quote(name)
	if name == trace.UnknownService {
		return is + ` || !(resource.service.name != "")`
	}
	return is
}
