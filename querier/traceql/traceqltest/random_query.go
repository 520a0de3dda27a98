package traceqltest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
)

// RandomSearch returns a random request that is likely to match spans of a RandomSet.
func RandomSearch(rng *rand.Rand) *traceql.SearchRequest {
	r := &traceql.SearchRequest{Query: parse(searchText(rng)), Limit: pick(rng, 1, 2, 3, 5, 1000, 1000), SpansPerSpanset: pick(rng, 0, 0, 1, 3)}
	r.Start, r.End = randomTimes(rng)
	return r
}

func randomTimes(rng *rand.Rand) (start, end uint64) {
	if oneIn(rng, 3) {
		start = Now + uint64(rng.IntN(6)-1)*uint64(time.Second)
	}
	if oneIn(rng, 3) {
		end = max(start, Now) + uint64(1+rng.IntN(4000))*uint64(time.Millisecond)
	}
	return start, end
}

// parse parses a generated query, and panics if it is invalid.
func parse(text string) *traceql.Query {
	q, err := traceql.Parse(text)
	if err != nil {
		panic(fmt.Sprintf("%s\n%v", text, err))
	}
	return q
}

func searchText(rng *rand.Rand) string {
	text := pipelineText(rng, 2)
	if oneIn(rng, 5) {
		text += " | select(" + fieldText(rng) + ", " + fieldText(rng) + ")"
	}
	if oneIn(rng, 6) {
		text += " | order by " + pick(rng, "start", "duration", "errors") + pick(rng, "", " asc", " desc") + pick(rng, "", " limit 2", " limit 5")
	}
	return text
}

// pipelineText generates a pipeline. depth limits the nesting of pipelines.
func pipelineText(rng *rand.Rand, depth int) string {
	stages := []string{selectionText(rng, depth)}
	if oneIn(rng, 8) {
		stages[0] = pick(rng, "count() > 1", "by("+fieldText(rng)+")")
	}
	for !oneIn(rng, 2) {
		switch rng.IntN(6) {
		case 0:
			stages = append(stages, selectionText(rng, depth))
		case 1:
			stages = append(stages, "coalesce()")
		case 2:
			stages = append(stages, "by("+pick(rng, fieldText(rng), fieldText(rng), joinText(rng), "."+pick(rng, keys...)+" + 1", "event."+pick(rng, keys...)+" * event:timeSinceStart", attributeText(rng)+" = 1 || "+conditionText(rng, 0))+")")
		default:
			stages = append(stages, scalarText(rng, 1)+pick(rng, " = ", " != ", " < ", " <= ", " > ", " >= ")+
				pick(rng, "0", "1", "2", "1.5", "2ms", scalarText(rng, 1)))
		}
	}
	return strings.Join(stages, " | ")
}

func selectionText(rng *rand.Rand, depth int) string {
	if depth == 0 || !oneIn(rng, 3) {
		if oneIn(rng, 12) {
			return "{ }"
		}
		return "{ " + conditionText(rng, rng.IntN(3)) + " }"
	}
	side := func() string {
		switch rng.IntN(8) {
		case 0:
			return "(" + pipelineText(rng, depth-1) + ")"
		case 1:
			return "(" + selectionText(rng, depth-1) + ")"
		}
		return "{ " + conditionText(rng, rng.IntN(2)) + " }"
	}
	return side() + " " + pick(rng, "&&", "||", "&&", "||", ">", "<", ">>", "<<", "~", "!>", "!<", "!>>", "!<<", "!~", "&>", "&<", "&>>", "&<<", "&~") + " " + side()
}

func scalarText(rng *rand.Rand, depth int) string {
	if depth > 0 && oneIn(rng, 6) {
		return "(" + scalarText(rng, 0) + pick(rng, " + ", " - ", " * ", " / ") + pick(rng, "2", "1.5", scalarText(rng, 0)) + ")"
	}
	if oneIn(rng, 2) {
		return "count()"
	}
	return pick(rng, "avg", "min", "max", "sum", "count_distinct") + "(" +
		pick(rng, "duration", "duration", attributeText(rng), attributeText(rng), "event:timeSinceStart", "span:childCount", attributeText(rng)+" * 2", "event:timeSinceStart - duration", "event."+pick(rng, keys...)+" + event."+pick(rng, keys...)) + ")"
}

func attributeText(rng *rand.Rand) string {
	return pick(rng, ".", ".", "span.", "span.", "resource.", "event.", "link.", "instrumentation.", "parent.", "parent.span.", "parent.resource.", "parent.event.", "trace.") + pick(rng, keys...)
}

func fieldText(rng *rand.Rand) string {
	if oneIn(rng, 2) {
		return attributeText(rng)
	}
	return pick(rng, "name", "span:operation", "span:environment", "span:class", "span:outcome", "span:code", "span:weight", "status", "kind", "duration", "statusMessage", "span:id", "span:parentID", "span:childCount",
		"traceDuration", "rootName", "rootServiceName", "trace:id", "event:name", "event:timeSinceStart", "link:spanID", "link:traceID",
		"instrumentation:name", "instrumentation:version", "nestedSetLeft", "nestedSetRight", "nestedSetParent",
		"resource.service.name", ".service.name", "resource.k8s.namespace.name", "parent.span:name", "parent.span:duration")
}

// joinText returns an expression that joins attributes and a string.
func joinText(rng *rand.Rand) string {
	a := attributeText(rng)
	return pick(rng, a+` + "x"`, `"x" + `+a, a+` + "" + `+attributeText(rng))
}

func literalText(rng *rand.Rand) string {
	return pick(rng, `"x"`, `"y"`, `"xy"`, `""`, "1", "0", "-1", "2", "0.5", "1.0", "-1.5", "true", "false", "1ms", "error", "server")
}

func conditionText(rng *rand.Rand, depth int) string {
	equality := func() string { return pick(rng, " = ", " != ") }
	order := func() string { return pick(rng, " = ", " != ", " < ", " <= ", " > ", " >= ") }
	if depth > 0 {
		switch rng.IntN(5) {
		case 0:
			return "!(" + conditionText(rng, depth-1) + ")"
		case 1:
			return conditionText(rng, depth-1) + " || " + conditionText(rng, depth-1)
		case 2:
			return "(" + conditionText(rng, depth-1) + ")" + pick(rng, " && ", " || ") + "(" + conditionText(rng, depth-1) + ")"
		default:
			return conditionText(rng, depth-1) + " && " + conditionText(rng, depth-1)
		}
	}
	a := attributeText(rng)
	switch rng.IntN(33) {
	case 32:
		return joinText(rng) + pick(rng, " = ", " != ", " =~ ", " > ") + pick(rng, `"xy"`, `"x1"`, `"1x"`, `"x.+"`, `".*true"`)
	case 31:
		return pick(rng, "", "", "parent.") + "span:class" + equality() + pick(rng, `"call"`, `"nested"`, `"root"`, `"other"`)
	case 29, 30:
		return pick(rng, "", "", "", "parent.") + "span:environment" + pick(rng, " = ", " = ", " != ", " =~ ", " > ") + pick(rng, `"x"`, `"x"`, `"y"`, `""`, `"(none)"`, `"x|"`)
	case 28:
		return pick(rng, "resource.", ".", "parent.resource.") + "k8s.namespace.name" + equality() + pick(rng, `"n1"`, `"n2"`, "nil")
	case 27:
		return pick(rng, "1 < 2", "1 = 2", "nil = nil", "nil != nil", "true", "false", "`x` =~ `x|y`", "0.5 <= 1ms", "name != nil", "1 / 0 = nil")
	case 26:
		return pick(rng, "1", "0.5", `"x"`, "1ms", "-1") + pick(rng, " = ", " != ", " < ", " >= ") + a
	case 25: // alternatives, which an engine may test together
		return "(" + a + ` = "x" || ` + a + pick(rng, ` = "y"`, " = 1", ` =~ "x."`, " = true") + " || " + a + " = 2)"
	case 24:
		return "(" + a + ` != "x" && ` + a + pick(rng, ` != "y"`, " != 1", ` !~ "x."`) + " && " + a + " != 2)"
	case 0, 1, 2:
		return a + equality() + literalText(rng)
	case 3, 4:
		return a + order() + pick(rng, "1", "0", "0.5", `"x"`, "1ms")
	case 5:
		return pick(rng, a, fieldOfText(rng)) + pick(rng, " =~ ", " !~ ") + pick(rng, `"x.*"`, `"x|y"`, `""`, `".+"`, `"g.t"`, `"s1|s2"`)
	case 6:
		return a + equality() + "nil"
	case 7:
		return a
	case 8:
		return "!" + a
	case 9:
		return a + equality() + attributeText(rng)
	case 10:
		return a + pick(rng, " + ", " - ", " * ", " / ", " % ", " ^ ") + pick(rng, "2", "0", "1.5", attributeText(rng)) + order() + pick(rng, "1", "0", "2")
	case 11:
		return "-" + a + order() + "1"
	case 12, 13:
		return "resource.service.name" + equality() + pick(rng, `"s1"`, `"s2"`, `"s3"`)
	case 14:
		return fieldOfText(rng) + equality() + pick(rng, `"x"`, `"get"`, `"lib"`, `"1"`, `"s1"`, `"e1"`, "nil")
	case 15:
		return "status" + equality() + pick(rng, "error", "ok", "unset")
	case 16:
		return "kind" + equality() + pick(rng, "unspecified", "internal", "server", "client", "producer", "consumer")
	case 17, 18:
		return pick(rng, "duration", "duration", "traceDuration", "event:timeSinceStart", "parent.span:duration") + order() + pick(rng, "0ms", "1ms", "2ms", "3ms", "1000000", "2e6")
	case 19:
		return pick(rng, "span:childCount", "nestedSetLeft", "nestedSetRight", "nestedSetParent") + order() + pick(rng, "-1", "0", "1", "2", "3")
	case 20:
		return pick(rng, "span:id", "span:parentID", "link:spanID", "link:traceID", "parent.span:id") + equality() + pick(rng, `"1"`, `"2"`, `"3"`)
	case 21:
		return "trace:id" + equality() + `"` + fmt.Sprintf("%02x%030x", rng.IntN(3), 1+rng.IntN(10)) + `"`
	}
	return pick(rng, "name", "name", "span:operation") + order() + pick(rng, `"get"`, `"get {id}"`, `"put"`, `""`)
}

// fieldOfText returns a random intrinsic that is a string or nil.
func fieldOfText(rng *rand.Rand) string {
	return pick(rng, "statusMessage", "parent.span:operation", "rootName", "rootServiceName", "event:name", "instrumentation:name", "instrumentation:version", "parent.span:name", "parent")
}
