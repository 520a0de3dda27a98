package mcpapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"unicode/utf8"
)

// The characters of an answer. Clients commonly take 25,000 tokens from a tool, and JSON has 2 to 3 characters a token.
const (
	defaultChars = 40_000
	leastChars   = 4000
)

const (
	// enoughEntries and enoughText are what lists and strings keep while the route can still be asked for less.
	enoughEntries = 10
	enoughText    = 1000
	// leastText keeps IDs and cursors whole.
	leastText = 200
	// maxRequests limits how often a call asks its route.
	maxRequests = 4
)

var charsArgument = argument{name: "max_chars", description: "The longest answer, in characters; 40000 without it. A shortened answer begins with leftOut."}

func parseChars(text string) (int, error) {
	most, err := strconv.Atoi(cmp.Or(text, strconv.Itoa(defaultChars)))
	if err != nil || most < leastChars {
		return 0, fmt.Errorf("argument max_chars: want a number of at least %d", leastChars)
	}
	return min(most, maxAnswer), nil
}

// ranks has the importance of an entry, by the name of its list.
type ranks map[string]func(*value) float64

// shortening says what matters in the answers of a tool. It names members at any depth.
type shortening struct {
	// advice completes "To get the rest, ".
	advice string
	// details are the members that go first, such as the points of charts.
	details []string
	// rank is for the lists that do not have the most important first.
	rank ranks
	// whole has the lists that would be wrong without their ends, such as a tree, or a page before its cursor. The route
	// must shorten those: fewer changes a request so that they get a share of their length. It returns what the answer
	// will lack, or "" if it cannot ask for less. The last answer is null if it was too long to read.
	whole []string
	fewer func(v url.Values, last *value, share float64) string
}

// fitting is the search for an answer of at most most characters.
type fitting struct {
	*shortening
	most    int
	unasked string // the result of fewer
}

// fit returns the answer to a request in at most most characters. One that fits is not changed. Any other loses its
// details, the ends of long texts, and its least important entries, and says so. JSON keeps its structure.
func (s *shortening) fit(most int, v url.Values, get func() (reply, error)) (string, error) {
	f := &fitting{shortening: s}
	for requests := 1; ; requests++ {
		got, err := get()
		mayRepeat := requests < maxRequests && s.fewer != nil
		if errors.Is(err, errTooLong) && mayRepeat && f.askForLess(v, &value{}, 0.1) {
			continue
		}
		if err != nil {
			return "", err
		}
		f.most = most - length(got.note)
		if text := f.explain(got.body, nil); length(text) <= f.most {
			return text + got.note, nil
		}
		answer := parseObject(got.body)
		if answer == nil {
			return cutText(got.body, f.most) + got.note, nil
		}
		answer.eachList(s.sort)
		enough := cut{entries: enoughEntries, text: enoughText, details: s.details, whole: s.whole}
		// The margin is for the parts of the answer that do not shrink.
		const margin = 0.85
		share := float64(f.most) / float64(length(f.explain(enough.apply(answer, maxAnswer))))
		if share >= 1 || !mayRepeat || !f.askForLess(v, answer, margin*share) {
			return f.longest(answer, enough) + got.note, nil
		}
	}
}

func (f *fitting) askForLess(v url.Values, last *value, share float64) bool {
	unasked := f.fewer(v, last, share)
	f.unasked = cmp.Or(unasked, f.unasked)
	return unasked != ""
}

func (s *shortening) sort(list *value) {
	rank := s.rank[list.name]
	if rank == nil {
		return
	}
	ranks := make(map[*value]float64, len(list.items))
	for _, item := range list.items {
		ranks[item] = rank(item)
	}
	slices.SortStableFunc(list.items, func(a, b *value) int { return cmp.Compare(ranks[b], ranks[a]) })
}

// longest returns as much of an answer as fits. Room goes to entries first, and then to texts.
func (f *fitting) longest(answer *value, c cut) string {
	write := func() string { return f.explain(c.apply(answer, utf8.UTFMax*f.most)) }
	fits := func() bool { return length(write()) <= f.most }
	raise := func(limit *int) {
		// The steps grow until the answer is too long, and then shrink. Writing a short answer costs little.
		growing := true
		for step := *limit; step > 0 && *limit < f.most; {
			*limit += step
			if !fits() {
				*limit -= step
				growing = false
			}
			if growing {
				step *= 2
			} else {
				step /= 2
			}
		}
	}
	c.entries = 1
	if !fits() {
		c.text = leastText
	}
	if !fits() {
		c.whole = nil
	}
	raise(&c.entries)
	raise(&c.text)
	return cutText(write(), f.most) // deeply nested maps may still be too long
}

// explain begins an answer with what it lacks, if anything.
func (f *fitting) explain(text string, losses []string) string {
	if f.unasked != "" {
		losses = slices.Insert(losses, 0, f.unasked)
	}
	if len(losses) == 0 {
		return text
	}
	return withMember(text, "leftOut", struct {
		What []string `json:"what"`
		How  string   `json:"how"`
	}{losses, "To get the rest, " + f.advice + ", or raise max_chars."})
}
