// Package parts compares the versions, regions and pods of a service with each other.
//
// If one pod in ten is four times slower, that hardly shows in the whole operation but is obvious in the pod's own
// calls. Rollups do not have these attributes, so the counts come from spans.
package parts

import (
	"strconv"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// Part selects the calls whose attribute key has the given value. The zero value selects all
// calls.
type Part struct{ Key, Value string }

// RevisionKey is the span attribute that has the version in a mesh.
var RevisionKey = derived.RevisionKey()

// Attribute returns the TraceQL name of the attribute.
func (p Part) Attribute() string {
	if p.Key == RevisionKey {
		return "span." + p.Key
	}
	return "resource." + p.Key
}

// Condition returns the TraceQL condition for the calls of the part.
func (p Part) Condition() string { return p.Attribute() + " = " + strconv.Quote(p.Value) }

// Keys are the attributes that define parts, broadest first. The host name is used only if there is no
// pod name.
var Keys = []string{semconv.ServiceVersion, semconv.CloudRegion, semconv.K8sPod, semconv.HostName}

// Of returns the part for Keys[place] of a series with some attribute values. ok is false if it has none.
func Of(k *rollups.Key, values []string, place int) (p Part, ok bool) {
	if len(values) != len(Keys) || values[place] == "" || Keys[place] == semconv.HostName && values[place-1] != "" {
		return p, false
	}
	if Keys[place] == semconv.ServiceVersion && values[place] == k.Revision {
		return Part{RevisionKey, k.Revision}, true
	}
	return Part{Keys[place], values[place]}, true
}

var partWords = map[string]string{semconv.ServiceVersion: " in version ", semconv.CloudRegion: " in ", semconv.K8sPod: " on pod ", semconv.HostName: " on host ", RevisionKey: " in version "}

// Words names the part after a service, or is empty for all calls.
func (p Part) Words() string { return partWords[p.Key] + p.Value }
