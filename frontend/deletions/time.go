package deletions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/setting"
)

const timeForms = "use a time such as 2026-01-02T15:04:05Z, a date in UTC such as 2026-01-02, now, now-2h, or seconds since 1970"

// A number that bounds a deletion must be a time within these years before and after now. Any other has lost or
// gained a digit, or is a date in an unknown notation.
const numberYearsAgo, numberYearsAhead = 10, 1

// Time is a JSON string or number that ParseBound reads. It is empty if the field is absent.
type Time string

// UnmarshalJSON implements json.Unmarshaler.
func (t *Time) UnmarshalJSON(b []byte) error {
	text := string(b)
	if text == "null" { // Request.mayBeNull decides
		return nil
	}
	if b[0] == '"' {
		if err := json.Unmarshal(b, &text); err != nil {
			return err
		}
	}
	if text == "" { // an unset variable in a script must not widen the range
		return fmt.Errorf("start or end is empty: %s, or leave the field out", timeForms)
	}
	*t = Time(text)
	return nil
}

// ParseBound is ParseTime for the start or the end of a deletion. It also refuses zero and implausible numbers.
func ParseBound(text string, now time.Time) (uint64, error) {
	nanos, err := ParseTime(text, now)
	if err != nil {
		return 0, err
	}
	if nanos == 0 {
		return 0, fmt.Errorf("%.40q is the time 0, which an unset variable gives too: give a later time, or leave it out", text)
	}
	at := time.Unix(0, int64(nanos))
	plausible := at.After(now.AddDate(-numberYearsAgo, 0, 0)) && at.Before(now.AddDate(numberYearsAhead, 0, 0))
	if isNumber(strings.TrimSpace(text)) && !plausible {
		return 0, fmt.Errorf("%.40q, counted from 1970, is %s: write that if you mean it, or %s", text, timeText(nanos), timeForms)
	}
	return nanos, nil
}

// ParseEnd is ParseBound for the end of a deletion, whose start is 0 if it has none. It also refuses a time such as
// now-6m if months would give a range too, because minutes then delete far more.
func ParseEnd(text string, start uint64, now time.Time) (uint64, error) {
	nanos, err := ParseBound(text, now)
	if err != nil {
		return 0, err
	}
	text = strings.TrimSpace(text)
	days, doubted := monthsAgo(text)
	if doubted && start < uint64(now.AddDate(0, 0, -days).UnixNano()) {
		minutes, months := minutesOrMonths(text)
		return 0, ambiguous(text, minutes, months)
	}
	return nanos, nil
}

// monthsAgo is setting.MonthsInDays for a time such as now-6m.
func monthsAgo(text string) (days int, doubted bool) {
	return setting.MonthsInDays(strings.TrimPrefix(strings.ToLower(text), "now-"))
}

// minutesOrMonths returns both readings of a relative time with the unit m, in spellings that are never refused.
func minutesOrMonths(text string) (minutes, months string) {
	months = "months (use days, as in now-90d)"
	if days, doubted := monthsAgo(text); doubted {
		months = fmt.Sprintf("months (now-%dd)", days)
	}
	text = strings.ToLower(text)
	if strings.HasSuffix(text, "m") {
		text += "0s"
	}
	return "minutes (" + text + ")", months
}

func ambiguous(text, one, other string) error {
	return fmt.Errorf("%.40q is ambiguous: it can mean %s or %s; write the one that you mean", text, one, other)
}

// ParseTime returns a time in Unix nanoseconds. If a text can be read in two ways, the error names both.
func ParseTime(text string, now time.Time) (uint64, error) {
	text = strings.TrimSpace(text)
	nanos, ok := readTime(text, now)
	if one, other := twoReadings(text, now); one != "" {
		return 0, ambiguous(text, one, other)
	}
	if !ok {
		return 0, fmt.Errorf("%.40q: %s", text, timeForms)
	}
	return nanos, nil
}

func readTime(text string, now time.Time) (nanos uint64, ok bool) {
	if rest, relative := strings.CutPrefix(strings.ToLower(text), "now"); relative {
		ago, err := time.Duration(0), error(nil)
		if rest != "" {
			ago, err = setting.ParseDuration(strings.TrimPrefix(rest, "-"))
		}
		if err != nil || ago < 0 || rest != "" && rest[0] != '-' {
			return 0, false
		}
		return uint64(max(now.Add(-ago).UnixNano(), 0)), true
	}
	if day, err := time.Parse(time.DateOnly, text); err == nil {
		text = day.Format(time.RFC3339)
	}
	nanos, set, err := frontend.TimeParam(url.Values{"t": {asRFC3339(text)}}, "t")
	return nanos, set && err == nil
}

// spelledTime matches a date, a time of day whose seconds may be missing, and the rest.
var spelledTime = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d)(:[\d.]+)? ?(.*)$`)

// asRFC3339 respells a time such as 2026-01-02 15:04 UTC. It leaves any other text as it is, and adds no time zone.
func asRFC3339(text string) string {
	part := spelledTime.FindStringSubmatch(text)
	if part == nil {
		return text
	}
	zone := part[4]
	if strings.EqualFold(zone, "UTC") {
		zone = "Z"
	}
	return part[1] + "T" + part[2] + cmp.Or(part[3], ":00") + zone
}

// twoReadings returns what an ambiguous text can mean. Both results are empty for any other text.
func twoReadings(text string, now time.Time) (one, other string) {
	nanos, readable := readTime(text, now)
	if date, ok := compactDate(text); ok {
		counted := "a time after the year 2262"
		if readable {
			counted = timeText(nanos)
		}
		return date.Format(time.RFC3339) + " (a date without separators)", counted + " (a number counted from 1970)"
	}
	if readable && strings.Contains(text, "M") && !strings.Contains(strings.ToLower(text), "ms") { // Grafana's unit for months
		return minutesOrMonths(text)
	}
	if at, err := time.Parse("2006-01-02T15:04:05", asRFC3339(text)); err == nil {
		return at.Format(time.RFC3339Nano) + " (UTC)", "local time (add its offset, such as +01:00)"
	}
	dayFirst, dayErr := time.Parse("2/1/2006", text)
	monthFirst, monthErr := time.Parse("1/2/2006", text)
	if dayErr == nil && monthErr == nil && !dayFirst.Equal(monthFirst) {
		return dayFirst.Format(time.DateOnly), monthFirst.Format(time.DateOnly)
	}
	return "", ""
}

// compactDate reads a number as YYYYMMDDhhmmss, or as the beginning of that. Further digits are ignored. Times
// counted from 1970 begin with digits below 1970 until the year 2032.
func compactDate(text string) (time.Time, bool) {
	const layout = "20060102150405"
	digits, _, _ := strings.Cut(text, ".")
	n := min(len(digits), len(layout))
	if !isNumber(text) || n < len("2006") || n%2 != 0 {
		return time.Time{}, false
	}
	date, err := time.Parse(layout[:n], digits[:n])
	return date, err == nil && date.Year() >= 1970 && date.Year() < 2200
}

func isNumber(text string) bool { return strings.Trim(text, "0123456789.") == "" }

func timeText(nanos uint64) string { return time.Unix(0, int64(nanos)).UTC().Format(time.RFC3339) }
