package setting

import (
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	// maxMonths is the largest number of minutes that may have been meant as months.
	maxMonths = 36
	// daysInMonth is the average, rounded up.
	daysInMonth = 30.44
	// roundMinutes divides the numbers that people use for minutes, and hardly for months.
	roundMinutes = 5
)

var onlyMinutes = regexp.MustCompile(`^\+?([0-9.]+)m$`)

// MonthsInDays reports whether a duration such as 6m may have been meant as months, and how many days those
// are. Multiples of five, such as 30m, are minutes. So are other spellings, such as 360s and 6m0s.
func MonthsInDays(text string) (days int, ambiguous bool) { return monthsInDays(text, false) }

func monthsInDays(text string, evenIfRound bool) (days int, ambiguous bool) {
	match := onlyMinutes.FindStringSubmatch(text)
	if match == nil {
		return 0, false
	}
	months, err := strconv.ParseFloat(match[1], 64)
	if err != nil || months == 0 || months > maxMonths || !evenIfRound && math.Mod(months, roundMinutes) == 0 {
		return 0, false
	}
	return int(math.Ceil(months * daysInMonth)), true
}

// Doubt checks the text from which Set has filled v. If the text is probably a slip that would destroy data
// or stop writes, Doubt puts a safe value into v, and returns the cause, the remedy and that value. Otherwise it
// returns "".
//
// Callers refuse such a value where a person is there to correct it. A server only warns, because it must
// start with every configuration that an earlier release accepted.
func (f *Field) Doubt(v reflect.Value, text string) string {
	problem, safe := f.doubt(text)
	if problem == "" {
		return ""
	}
	if err := SetText(v, safe); err != nil {
		panic(fmt.Sprintf("setting: key %s: safe value %q: %v", f.Key, safe, err))
	}
	return fmt.Sprintf("%s. Until then, a server uses %s", problem, safe)
}

func (f *Field) doubt(text string) (problem, safe string) {
	if instead, ok := f.tag.Lookup("months"); ok {
		return f.doubtMonths(text, instead)
	}
	if least, ok := f.tag.Lookup("needsunit"); ok {
		return doubtUnit(strings.TrimSpace(text), least)
	}
	return "", ""
}

func (f *Field) doubtMonths(text, instead string) (problem, safe string) {
	days, ambiguous := monthsInDays(text, instead == "always")
	if !ambiguous {
		return "", ""
	}
	problem = fmt.Sprintf("%s is ambiguous, because m means minutes: for months write %dd, and for minutes write %[1]s0s", text, days)
	if instead != "true" && instead != "always" {
		return problem, instead
	}
	longest, err := ParseDuration(f.tag.Get("max"))
	if err == nil {
		days = min(days, int(longest/(24*time.Hour)))
	}
	return problem, fmt.Sprintf("%dd", days)
}

func doubtUnit(text, least string) (problem, safe string) {
	n, err := strconv.ParseFloat(text, 64)
	limit, _ := ParseBytes(least) // a tag that cannot be read doubts nothing
	if err != nil || n == 0 || n >= float64(limit) {
		return "", ""
	}
	example := "%[1]sKiB or %[1]sB"
	if limit >= minPlainLimit {
		example = "%[1]sGiB or %[1]sMiB"
	}
	return fmt.Sprintf("%s has no unit, and would mean %[1]s bytes: write a unit, as in "+example, text), "0"
}

// MayBeDoubted reports whether a slip in the field's value could destroy data or stop writes.
func (f *Field) MayBeDoubted() bool { return f.tag.Get("months")+f.tag.Get("needsunit") != "" }

// Text formats the field's value, or one of its elements, so that Set reads it back without a doubt.
func (f *Field) Text(v reflect.Value) string {
	text := Text(v)
	problem, _ := f.doubt(text)
	switch {
	case problem == "":
		return text
	case v.Type() == typeDuration:
		return text + "0s"
	}
	return text + "B"
}
