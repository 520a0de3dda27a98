package servicemap

import (
	"cmp"
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// VersionField is the attribute that identifies a version. The series that Marks and Versions take must be
// requested with it as the only element of Request.Attributes.
var VersionField = storage.Field{Of: storage.OfResource, Key: "service.version"}

// Mark is a deployment marker: the first span of a version in a service that had other versions before.
type Mark struct {
	Service string `json:"service"`
	Version string `json:"version"`
	At      int64  `json:"at"` // start of the point that has the span, in milliseconds since the Unix epoch
}

// Marks returns the versions that first appeared at minute from or later, oldest first. series must be
// sorted by service and should start before from, so that a version with only occasional calls is not
// mistaken for a new one.
func Marks(series []rollups.Series, from rollups.Minute) []Mark {
	marks := []Mark{}
	for _, part := range byService(series) {
		known, ok := minuteOfManyCalls(part)
		for _, s := range part {
			at, version := s.Points[0].Minute, cmp.Or(s.AttributeValues()...)
			if version != "" && at >= from && ok && at > known {
				marks = append(marks, Mark{s.Service, version, at.Time().UnixMilli()})
			}
		}
	}
	slices.SortStableFunc(marks, func(a, b Mark) int { return cmp.Compare(a.At, b.At) })
	return marks
}

// minuteOfManyCalls returns the first point at which the series have accumulated manyCalls calls in total.
func minuteOfManyCalls(series []rollups.Series) (at rollups.Minute, ok bool) {
	calls := map[rollups.Minute]float64{}
	for i := range series {
		for _, p := range series[i].Points {
			calls[p.Minute] += p.Calls
		}
	}
	var sum float64
	for _, at := range slices.Sorted(maps.Keys(calls)) {
		if sum += calls[at]; sum >= manyCalls {
			return at, true
		}
	}
	return 0, false
}

// Version describes the health of one version of a service.
type Version struct {
	Name string `json:"name"` // empty for spans without a version
	// First and Last are the starts of the version's first and last points, in milliseconds since the Unix
	// epoch.
	First int64 `json:"first"`
	Last  int64 `json:"last"`
	Figures
	// Against names the baseline version: the oldest version, or the busiest of several equally old ones.
	// Differences lists the operations in which this version differs from the baseline. The baseline
	// itself has neither.
	Against     *string      `json:"against,omitempty"`
	Differences []Difference `json:"differences"`
}

// Difference is a Change in one operation. Before is the figure of the baseline version.
type Difference struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	*Change
}

// maxDifferences is the maximum number of differences per version.
const maxDifferences = 5

// Versions returns a limited number of versions of one service, oldest first: the baseline version and the
// newest ones. series must cover w and be grouped by name and kind.
func Versions(w Window, series []rollups.Series, most int) (list []Version, omitted int) {
	of := map[string][]rollups.Series{}
	for _, s := range series {
		name := cmp.Or(s.AttributeValues()...)
		of[name] = append(of[name], s)
	}
	list = []Version{}
	for _, name := range slices.Sorted(maps.Keys(of)) {
		first, last := w.To, w.From
		for _, s := range of[name] {
			first, last = min(first, s.Points[0].Minute), max(last, s.Points[len(s.Points)-1].Minute)
		}
		var total rollups.Point
		calls, _ := callsOf(of[name])
		for i := range calls {
			total.Add(new(calls[i].Total()))
		}
		seen := Window{first, last + rollups.Minute(w.Step), w.Step, w.Now}
		list = append(list, Version{Name: name, First: first.Time().UnixMilli(), Last: last.Time().UnixMilli(), Figures: figuresOf(&total, seen.since(first)), Differences: []Difference{}})
	}
	slices.SortStableFunc(list, func(a, b Version) int { return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(b.Calls, a.Calls)) })
	if omitted = max(len(list)-most, 0); omitted > 0 {
		list = slices.Delete(list, 1, 1+omitted)
	}
	for i := 1; i < len(list); i++ {
		list[i].Against, list[i].Differences = &list[0].Name, differences(of[list[i].Name], of[list[0].Name])
	}
	return list, omitted
}

func differences(version, other []rollups.Series) []Difference {
	type operation struct {
		name string
		kind int32
	}
	others := map[operation]*rollups.Series{}
	for i := range other {
		others[operation{other[i].Name, other[i].Kind}] = &other[i]
	}
	found := []Difference{}
	for i := range version {
		s := &version[i]
		if o := others[operation{s.Name, s.Kind}]; o != nil {
			c := counts{s.Total(), o.Total()}
			if change := changeOf(&c, new(healthOf(&c, [2]Period{}))); change != nil {
				found = append(found, Difference{s.Name, kindName(s.Kind), change})
			}
		}
	}
	slices.SortStableFunc(found, func(a, b Difference) int { return cmp.Compare(b.weight(), a.weight()) })
	return found[:min(len(found), maxDifferences)]
}
