package servicemap

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const (
	// sampleMinutes is the length of the samples that FindAges reads, and farthestSample their greatest distance.
	sampleMinutes  = 10
	farthestSample = 8 * 24 * hour
	// nearSamples is the number of samples that are read in turn. They mostly lie in the same blocks, and often suffice.
	nearSamples = 3
)

// FindAges finds out which versions ran before a minute, because a range that begins after a deployment does not show
// which one is newer. Versions may have to be read from spans, so it takes short samples at doubling distances. read
// returns series like those of Add, and is called concurrently.
func (all Versions) FindAges(ctx context.Context, before rollups.Minute, read func(ctx context.Context, from, to rollups.Minute) ([]rollups.Series, error)) error {
	var ahead sync.WaitGroup
	defer ahead.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var samples []*ageSample
	for distance := rollups.Minute(sampleMinutes); distance <= min(farthestSample, before); distance *= 2 {
		samples = append(samples, &ageSample{distance: distance, done: make(chan struct{})})
	}
	start := func(s *ageSample) {
		ahead.Go(func() {
			defer close(s.done)
			s.series, s.err = read(ctx, before-s.distance, before-s.distance+sampleMinutes)
		})
	}
	for n, s := range samples {
		// A version with few calls may be missing from one sample, so it takes two to rule it out.
		if !all.haveRivals(s.distance / 4 / sampleMinutes * sampleMinutes) {
			break
		}
		switch {
		case n < nearSamples || redact.FromContext(ctx) != nil: // for a restricted user, a needless sample is a scan
			start(s)
		case n == nearSamples:
			for _, far := range samples[n:] {
				start(far)
			}
		}
		if <-s.done; s.err != nil {
			return s.err
		}
		for i := range s.series {
			if v := all[s.series[i].Environment][cmp.Or(s.series[i].AttributeValues()...)]; v != nil {
				v.age = s.distance
			}
		}
	}
	return nil
}

// ageSample is one sample of FindAges. series and err are set when done is closed.
type ageSample struct {
	distance rollups.Minute
	done     chan struct{}
	series   []rollups.Series
	err      error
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
