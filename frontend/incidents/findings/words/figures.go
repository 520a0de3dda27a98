package words

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/mask"
	"github.com/clewtrace/clew/storage/rollups"
)

// OperationWords names an operation. It masks it, because a sentence would hide where it begins and ends.
func OperationWords(name string) string {
	if name == rollups.OtherOperations {
		return "its rare operations"
	}
	return mask.Text(name)
}

// MaxNamed is the maximum number of names in a list, so that a sentence or a query stays readable.
const MaxNamed = 5

// DependencyLabel names a node, with its namespace if it has one.
func DependencyLabel(n rollups.Node) string {
	return traffic.Service{Name: n.Name, Namespace: n.Namespace}.String()
}

// Times formats a factor.
func Times(factor float64) string {
	if factor >= 2.95 {
		return fmt.Sprintf("%.0f times", factor)
	}
	return fmt.Sprintf("%g times", math.Round(10*factor)/10)
}

// ListOf joins the first names, and counts the rest.
func ListOf(names []string) string {
	if len(names) > MaxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:MaxNamed], ", "), len(names)-MaxNamed)
	}
	return strings.Join(names, ", ")
}

// Rounded formats a number with some significant digits.
func Rounded(value float64, digits int) string {
	return strconv.FormatFloat(figure.Significant(value, digits), 'f', -1, 64)
}

// RateText formats a rate of calls.
func RateText(perSecond float64) string {
	switch { // from 2 on, so that the plural is right
	case perSecond >= 2:
		return figure.Rounded(perSecond, 2) + " calls a second"
	case perSecond >= 2.0/60:
		return Rounded(60*perSecond, 2) + " calls a minute"
	}
	return Rounded(3600*perSecond, 2) + " calls an hour"
}

// RoughDuration formats an estimate for a reader.
func RoughDuration(seconds float64) string {
	switch {
	case seconds < 0.995:
		return Rounded(seconds*1e3, 2) + " ms"
	case seconds < 120:
		return Rounded(seconds, 2) + " s"
	case seconds < 7200:
		return Rounded(seconds/60, 2) + " minutes"
	}
	return Rounded(seconds/3600, 2) + " hours"
}

// RoleOf says what a node is to its caller.
func RoleOf(n rollups.Node) string {
	if n.Kind == rollups.Service || n.Kind == rollups.External {
		return "a dependency"
	}
	return "a " + n.Kind.String()
}

// Percent formats a share with the digits that the pages show. It gives 0 % and 100 % only for exactly none and all.
func Percent(share float64) string {
	switch p := 100 * share; {
	case p > 0 && p < 0.01:
		return "under 0.01 %"
	case p > 99.5 && p < 100:
		return "over 99 %"
	case p < 0.1:
		return Rounded(p, 1) + " %"
	case p < 10:
		return Rounded(p, 2) + " %"
	default:
		return fmt.Sprintf("%.0f %%", p)
	}
}

// DurationText formats a TraceQL duration with three significant digits.
func DurationText(seconds float64) string {
	value, unit := seconds, "s"
	switch {
	case seconds < 1e-3:
		value, unit = seconds*1e6, "us"
	case seconds < 1:
		value, unit = seconds*1e3, "ms"
	}
	return Rounded(value, 3) + unit
}
