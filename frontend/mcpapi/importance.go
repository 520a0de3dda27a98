package mcpapi

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/semconv"
)

// above puts the entries of a class before all others, whatever their counts.
func above(inClass bool) float64 {
	if inClass {
		return 1e14
	}
	return 0
}

// byHealth ranks a node or an edge of the service graph: by trouble, then errors, then calls. A refused or
// cancelled call counts for a tenth of an error.
func byHealth(v *value) float64 {
	now := v.get("now")
	bad := now.get("errors").number() + (now.get("refused").number()+now.get("cancelled").number())/10
	return above(len(v.get("trouble").items) > 0) + 1e6*bad + math.Sqrt(now.get("calls").number())
}

// byOwnErrors ranks a group of errors. One that only repeats another failure counts for a tenth.
func byOwnErrors(v *value) float64 {
	count := v.get("count").number()
	echoes := 0.0
	for _, echo := range v.get("echoOf").items {
		echoes += echo.get("count").number()
	}
	return count - 0.9*min(echoes, count)
}

// byPeak ranks a series of a metrics query.
func byPeak(v *value) float64 {
	peak := math.Abs(v.get("value").number())
	for _, sample := range v.get("samples").items {
		peak = max(peak, math.Abs(sample.get("value").number()))
	}
	return peak
}

// bySeverity ranks an event or a log record.
func bySeverity(v *value) float64 {
	return above(v.get("name").token == "exception") + v.get("attributes").get(semconv.LogSeverity).number()
}

// openFirst ranks an incident.
func openFirst(v *value) float64 { return above(v.get("until").number() == 0) }

// lower returns a shortening.fewer for a parameter that limits the entries in the lists of a name.
func lower(parameter, list string) func(url.Values, *value, float64) string {
	return func(v url.Values, last *value, share float64) string {
		asked, _ := strconv.Atoi(v.Get(parameter))
		got := 0
		last.eachList(func(l *value) {
			if l.name == list {
				got += len(l.items)
			}
		})
		before := min(asked, cmp.Or(got, asked))
		if before <= 1 {
			return ""
		}
		limit := max(int(float64(before)*share), 1)
		v.Set(parameter, strconv.Itoa(limit))
		return fmt.Sprintf("%s beyond a limit of %d", list, limit)
	}
}

// coarser is the shortening.fewer of a range query. It keeps the time range, with fewer points.
func coarser(v url.Values, _ *value, _ float64) string {
	const points = 20
	if v.Has("step") {
		return ""
	}
	within := time.Hour
	if start, ok, _ := frontend.TimeParam(v, "start"); ok { // the route has checked both times
		end, _, _ := frontend.TimeParam(v, "end")
		within = time.Duration(cmp.Or(end, uint64(time.Now().UnixNano())) - start)
	}
	step := max((within / points).Round(time.Second), time.Second)
	if step > time.Minute {
		step = step.Round(time.Minute) // the resolution of rollups
	}
	v.Set("step", step.String())
	return "the resolution below a step of " + step.String()
}
