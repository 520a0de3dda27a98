package traceqltest

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
)

func second(s traceql.SecondStage, list []series, points int) []series {
	out := make([]series, len(list))
	for i := range list {
		out[i] = series{list[i].labels, map[int]float64{}}
	}
	for p := range points {
		var there []int
		for i := range list {
			if _, ok := list[i].points[p]; ok {
				there = append(there, i)
			}
		}
		switch s.Func {
		case traceql.TopK, traceql.BottomK:
			slices.SortFunc(there, func(i, j int) int {
				return cmp.Or(cmp.Compare(list[i].points[p], list[j].points[p]), preferred(list[i].labels, list[j].labels))
			})
			if s.Func == traceql.TopK {
				slices.Reverse(there)
			}
			there = there[:min(s.N, len(there))]
		case traceql.KeepPoints:
			limit, _ := seconds(s.Value).Float64()
			there = slices.DeleteFunc(there, func(i int) bool { return !ordered(s.Op, cmp.Compare(list[i].points[p], limit)) })
		}
		for _, i := range there {
			out[i].points[p] = list[i].points[p]
		}
	}
	return out
}

// preferred breaks ties for topk(), and returns a positive number if a is kept rather than b. Label by
// label, it prefers the smaller string value, then the smaller label name, then the higher type rank, and
// then the larger bit pattern of a number.
func preferred(a, b []traceql.Attribute) int {
	for i := range min(len(a), len(b)) {
		x, y := a[i].Value, b[i].Value
		if c := cmp.Or(strings.Compare(shown(y), shown(x)), strings.Compare(b[i].Name, a[i].Name), cmp.Compare(place(x), place(y)), cmp.Compare(pattern(x), pattern(y))); c != 0 {
			return c
		}
	}
	return cmp.Or(cmp.Compare(len(b), len(a)), slices.CompareFunc(b, a, compareLabels))
}

// shown returns a label's value if answers encode it as a string, and otherwise "".
func shown(v traceql.Value) string {
	switch v.Type {
	case traceql.Int, traceql.Float, traceql.Bool, traceql.Array:
		return ""
	case traceql.String:
		return v.S
	case traceql.Duration:
		return time.Duration(v.N).String()
	}
	return v.String()
}

// place returns the rank of a value's type in answers, where durations and enums are strings.
func place(v traceql.Value) int {
	if i := slices.Index([]traceql.Type{traceql.Array, traceql.Int, traceql.Float, traceql.String, traceql.Bool}, v.Type); i >= 0 {
		return i
	}
	return 3
}

// pattern returns the bit pattern of a number.
func pattern(v traceql.Value) uint64 {
	switch v.Type {
	case traceql.Int, traceql.Bool:
		return uint64(v.N)
	case traceql.Float:
		return math.Float64bits(v.F)
	}
	return 0
}
