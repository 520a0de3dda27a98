package traceqltest

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
)

// RandomMetrics returns a random request that is likely to match spans of a RandomSet.
func RandomMetrics(rng *rand.Rand) *traceql.MetricsRequest {
	r := &traceql.MetricsRequest{Query: parse(seriesText(rng)), Instant: oneIn(rng, 5)}
	r.Start = Now + uint64(rng.IntN(4000)-2000)*uint64(time.Millisecond)
	r.End = r.Start + uint64(1+rng.IntN(8000))*uint64(time.Millisecond)
	r.Step = uint64(pick(rng, 100*time.Millisecond, time.Second, 3*time.Second, time.Minute))
	r.Exemplars = pick(rng, 0, 3, 100) // the evaluator has no exemplars, but all places must return the same
	if r.End/uint64(time.Millisecond)%3 == 0 {
		r.Query = parse(r.Query.String() + " with (extrapolate=true)")
	}
	return r
}

func seriesText(rng *rand.Rand) string {
	if oneIn(rng, 12) {
		return selectionText(rng, 0) + " | compare(" + "{ " + conditionText(rng, 0) + " }" + pick(rng, "", ", 1", ", 2", fmt.Sprintf(", 2, %d, %d", Now+uint64(rng.IntN(3)*1e9), Now+uint64((3+rng.IntN(2))*1e9))) + ")"
	}
	if !oneIn(rng, 4) {
		return functionText(rng) + secondText(rng)
	}
	operand := func() string {
		if oneIn(rng, 5) {
			return pick(rng, "2", "-1.5", "0")
		}
		return "(" + functionText(rng) + pick(rng, "", secondText(rng)) + ")"
	}
	operator := func() string { return pick(rng, " + ", " - ", " * ", " / ") }
	text := "(" + functionText(rng) + ")" + operator() + operand()
	if oneIn(rng, 4) {
		text = "(" + text + secondText(rng) + ")" + operator() + operand()
	}
	return text + secondText(rng)
}

func secondText(rng *rand.Rand) (text string) {
	for oneIn(rng, 4) {
		text += pick(rng, " | topk(1)", " | topk(2)", " | bottomk(1)", " | bottomk(3)", " > 1", " != 0", " <= 2ms", " < 0.5")
	}
	return text
}

func functionText(rng *rand.Rand) string {
	text := pick(rng, "{ }", selectionText(rng, 1), selectionText(rng, 0), selectionText(rng, 0)+" | count() > 1") + " | "
	number := pick(rng, "duration", "duration", "traceDuration", "span:childCount", ".a", "span.b", "event:timeSinceStart", "event.a", "link.b", "parent.event.c", "parent.span:duration", "resource.b")
	switch rng.IntN(9) {
	case 0, 1:
		text += "rate()"
	case 2, 3:
		text += "count_over_time()"
	case 4:
		text += "quantile_over_time(" + number + pick(rng, ", 0.5)", ", 0, 0.9, 1)", ", 0.99, .5)")
	case 5:
		text += "histogram_over_time(" + number + ")"
	case 6:
		text += "count_distinct_over_time(" + pick(rng, number, fieldText(rng), attributeText(rng)) + ")"
	default:
		text += pick(rng, "min", "max", "avg", "sum") + "_over_time(" + number + ")"
	}
	if oneIn(rng, 2) {
		text += " by (" + fieldText(rng)
		if oneIn(rng, 3) {
			text += ", " + pick(rng, "name", "resource.service.name", "span:environment", attributeText(rng))
		}
		text += ")"
	}
	return text
}
