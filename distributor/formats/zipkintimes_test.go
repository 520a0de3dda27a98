package formats

import (
	"fmt"
	"regexp"
	"testing"
)

// A retry is a copy only if the start does not depend on the arrival.
func TestUndatedSpansTakeTimesOfTheirRequest(t *testing.T) {
	const spans = `[
		{"traceId":"1","id":"1","name":"root","duration":900},
		{"traceId":"1","id":"2","name":"first","parentId":"1","timestamp":100,"duration":10},
		{"traceId":"1","id":"3","name":"second","parentId":"1","timestamp":200,"duration":50},
		{"traceId":"1","id":"4","name":"child","parentId":"3","duration":7},
		{"traceId":"1","id":"5","name":"orphan","parentId":"f","duration":7},
		{"traceId":"2","id":"6","name":"annotated in 2100","duration":7,"annotations":[{"timestamp":4102444800000000,"value":"a"}]},
		{"traceId":"2","id":"7","name":"its child","parentId":"6","duration":7}%s]`
	want := [][2]uint64{{100, 900}, {100, 10}, {200, 50}, {200, 7}, {100, 7}, {4102444800000000, 7}, {4102444800000000, 7}}
	shortID := regexp.MustCompile(`d":"(.)"`) // API v1 wants all digits
	for api, last := range map[string]string{
		"v2": "",
		"v1": `,{"traceId":"3","id":"8","timestamp":1,"binaryAnnotations":[{"key":"a","value":"b"}]}`,
	} {
		got := readAll(t, ZipkinJSON, shortID.ReplaceAll(fmt.Appendf(nil, spans, last), []byte(`d":"000000000000000$1"`)))
		for i, w := range want {
			s := got[i]
			if uint64(s.StartTimestamp()) != 1000*w[0] {
				t.Errorf("%s: %q starts at %d ns, want %d µs", api, s.Name(), s.StartTimestamp(), w[0])
			}
			if api == "v1" { // its translator reads a duration only with a timestamp, and dates by annotations itself
				continue
			}
			if took := uint64(s.EndTimestamp() - s.StartTimestamp()); took != 1000*w[1] {
				t.Errorf("%q takes %d ns, want %d µs", s.Name(), took, w[1])
			}
			if isMarked, hadTime := s.tag(noStart) == "true", i == 1 || i == 2; isMarked == hadTime {
				t.Errorf("%q has %s = %v", s.Name(), noStart, s.tag(noStart))
			}
		}
	}
}
