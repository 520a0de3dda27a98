package servicemap

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// The spans of a busy environment say nothing about the versions that a quiet one has had.
func TestMarkerNeedsEarlierSpansOfItsEnvironment(t *testing.T) {
	series := func(environment, version string, at rollups.Minute, calls float64) rollups.Series {
		key := rollups.Key{Service: "shop", Environment: environment, Attributes: rollups.JoinAttributes(version, "", "", "", "")}
		return rollups.Series{Key: key, Points: []rollups.Point{{Minute: at, Calls: calls}}}
	}
	for earlier, want := range map[float64]int{19: 0, 20: 1} {
		marks := Marks([]rollups.Series{series("prod", "1", 100, 1000), series("test", "1", 100, earlier), series("test", "2", 110, 100)}, 105)
		if len(marks) != want {
			t.Errorf("after %v spans: %+v", earlier, marks)
		}
	}
}

// In a tenant's first minutes, a canary that was there all along may not have had a call yet.
func TestNoMarkerInTheFirstMinutes(t *testing.T) {
	series := func(version string, at rollups.Minute) rollups.Series {
		key := rollups.Key{Service: "shop", Attributes: rollups.JoinAttributes(version, "", "", "", "")}
		return rollups.Series{Key: key, Points: []rollups.Point{{Minute: at, Calls: 100}}}
	}
	for at, want := range map[rollups.Minute]int{101: 0, 102: 0, 103: 1} {
		marks := Marks([]rollups.Series{series("1", 100), series("1-rc", at)}, 50)
		if len(marks) != want {
			t.Errorf("first seen in minute %d: %+v", at, marks)
		}
	}
}

func TestVersionsAreComparedWithTheOneReplaced(t *testing.T) {
	versions := Versions{}
	serve := func(version string, from, to rollups.Minute, calls float64) {
		s := rollups.Series{Service: "shop", Role: derived.RoleRequest, Attributes: rollups.JoinAttributes(version)}
		for m := from; m < to; m++ {
			s.Points = append(s.Points, rollups.Point{Minute: m, Calls: calls})
		}
		versions.Add([]rollups.Series{s})
	}
	serve("first", 100, 110, 100)
	serve("small", 100, 110, 10)
	serve("second", 110, 120, 100)
	serve("undone", 120, 125, 100)
	serve("second", 125, 140, 100)
	serve("canary", 130, 140, 5)
	serve("third", 140, 150, 100)
	want := map[string]string{"small": "first", "second": "first", "undone": "second", "canary": "second", "third": "second"}
	service := traffic.NewReader(nil, traffic.Rules{}, 100, 150).Profile(traffic.Service{Name: "shop"})
	list, _ := versions.List(service, Window{From: 100, To: 150, Step: 1}, 1, 20)
	got := map[string]string{}
	for _, v := range list {
		if v.Against != nil {
			got[v.Name] = *v.Against
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("baselines %v, want %v", got, want)
	}
}

func TestMarksOfRollouts(t *testing.T) {
	// A release has the values of ReleaseFields, and so many calls in each of its minutes.
	type release struct {
		values   string
		from, to rollups.Minute
		calls    float64
	}
	for want, releases := range map[string][]release{
		"2@10":                           {{"1,a,,shop,r1", 0, 10, 100}, {"2,b,,shop,r2", 10, 20, 100}, {",,,,r1", 0, 9, 100}, {",,,,r2", 9, 20, 100}},
		"container.image.tag b@10":       {{"1,a,,shop,r1", 0, 10, 100}, {"1,b,,shop,r2", 10, 20, 100}},
		"container.image.tags b@10":      {{",,[a],shop,", 0, 10, 100}, {",,[b],shop,", 10, 20, 100}},
		"container.image.name shop:b@10": {{",,,shop:a,", 0, 10, 100}, {",,,shop:b,", 10, 20, 100}},
		"k8s.replicaset.name r2@10":      {{"1,latest,,shop,r1", 0, 10, 100}, {"1,latest,,shop,r2", 10, 20, 100}},
		"2@10 1@15":                      {{"1,,,,r1", 0, 10, 100}, {"2,,,,r2", 10, 15, 100}, {"1,,,,r1", 15, 20, 100}},
		"":                               {{"1,,,,", 0, 10, 100}, {"1,a,,shop,r1", 10, 20, 100}},
		"k8s.replicaset.name jobs@5":     {{"1,,,,web", 0, 30, 100}, {"1,,,,jobs", 5, 7, 100}, {"1,,,,jobs", 15, 17, 100}, {"1,,,,jobs", 25, 27, 100}},
		"2@5":                            {{"1,,,,", 0, 20, 100}, {"2,,,,", 5, 6, 1}, {"2,,,,", 15, 16, 1}},
	} {
		var series []rollups.Series
		for _, r := range releases {
			s := rollups.Series{Service: "pay", Attributes: rollups.JoinAttributes(strings.Split(r.values, ",")...)}
			for at := r.from; at < r.to; at++ {
				p := rollups.Point{Minute: at}
				p.Calls = r.calls
				s.Points = append(s.Points, p)
			}
			series = append(series, s)
		}
		var got []string
		for _, m := range Marks(series, 0) {
			got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s@%d", m.Attribute, m.Version, m.At/60e3)))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
