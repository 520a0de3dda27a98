package servicemap

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// sampleMinutes is the length of the samples that FindAges reads, and farthestSample their greatest distance.
	sampleMinutes  = 10
	farthestSample = 8 * 24 * hour
)

// FindAges finds out which versions ran before a minute, because a range that begins after a deployment does not show
// which one is newer. Versions are read from spans, so it takes short samples at doubling distances. read returns
// series like those of Add.
func (all Versions) FindAges(before rollups.Minute, read func(from, to rollups.Minute) ([]rollups.Series, error)) error {
	for distance := rollups.Minute(sampleMinutes); distance <= min(farthestSample, before); distance *= 2 {
		// A version with few calls may be missing from one sample, so it takes two to rule it out.
		if !all.haveRivals(distance / 4 / sampleMinutes * sampleMinutes) {
			break
		}
		series, err := read(before-distance, before-distance+sampleMinutes)
		if err != nil {
			return err
		}
		for i := range series {
			if v := all[series[i].Environment][cmp.Or(series[i].AttributeValues()...)]; v != nil {
				v.age = distance
			}
		}
	}
	return nil
}

// haveRivals reports whether an environment has several versions with requests that have at least some age.
func (all Versions) haveRivals(age rollups.Minute) bool {
	for _, vs := range all {
		n := 0
		for _, v := range vs {
			if v.age >= age && len(v.activity) > 0 {
				n++
			}
		}
		if n > 1 {
			return true
		}
	}
	return false
}

// oldestFirst orders versions by when they appeared. Where that is not known, their numbers decide, and then the
// busier one counts as the older.
func (vs versionsByName) oldestFirst(a, b Version) int {
	order := cmp.Compare(vs[b.Name].age, vs[a.Name].age)
	if order == 0 && vs[a.Name].age == 0 {
		order = cmp.Compare(a.First, b.First)
	}
	return cmp.Or(order, slices.Compare(numbersOf(a.Name), numbersOf(b.Name)), cmp.Compare(b.Calls, a.Calls))
}

var numbered = regexp.MustCompile(`^v?(\d{1,6}|\d+(?:\.\d+)+)(?:$|[-+])`)

// numbersOf returns the numbers of a version such as v1.12.0-rc1. A word or the hash of a commit has none.
func numbersOf(version string) (numbers []int) {
	match := numbered.FindStringSubmatch(version)
	if match == nil {
		return nil
	}
	for part := range strings.SplitSeq(match[1], ".") {
		n, _ := strconv.Atoi(part) // too large a number becomes the largest
		numbers = append(numbers, n)
	}
	return numbers
}
