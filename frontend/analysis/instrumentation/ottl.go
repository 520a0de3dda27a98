package instrumentation

import (
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// The functions of this file return OTTL, the language of the Collector's transform processor.

// maxRemedies limits the statements and the entries of a notice.
const maxRemedies = 20

// outsideOTTL hides the characters that mean something before OTTL is parsed: a quote ends the string in YAML, and the Collector
// replaces ${…} with a variable or a file.
var outsideOTTL = strings.NewReplacer(`'`, `\x27`, `$`, `\x24`)

func literal(text string) string { return outsideOTTL.Replace(strconv.Quote(text)) }

func attribute(key string) string { return "span.attributes[" + literal(key) + "]" }

func isPresent(key string) string { return attribute(key) + " != nil" }

func isAbsent(key string) string { return attribute(key) + " == nil" }

func isNamed(name string) string { return "span.name == " + literal(name) }

func isMatch(value string, p pattern) string {
	return "IsMatch(" + value + ", " + literal(p.whole.String()) + ")"
}

func inService(name string) string {
	own := "resource.attributes[" + literal(semconv.ServiceName) + "]"
	if name == trace.UnknownService {
		return "(" + own + " == nil or " + own + " == " + literal(name) + ")"
	}
	return own + " == " + literal(name)
}

// set returns the statement that sets a field of the spans that meet all of some conditions.
func set(target, value string, conditions ...string) string {
	return "set(" + target + ", " + value + ") where " + strings.Join(conditions, " and ")
}

// copyTo returns the statement that gives an attribute's value to a conventional one, unless that has its own.
func copyTo(conventional, key string, conditions ...string) string {
	return set(attribute(conventional), attribute(key), slices.Concat(conditions, []string{isPresent(key), isAbsent(conventional)})...)
}

// addNew appends those of some remedies that a list lacks, as far as it has room.
func addNew(list []string, more ...string) []string {
	for _, text := range more {
		if len(list) < maxRemedies && !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}
