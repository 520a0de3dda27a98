package linkpattern

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Step transforms a value before it is substituted.
type Step struct {
	// Name is add, pad_start, iso, millis, seconds, nanos, json, rison or path.
	Name string `json:"name"`
	// Number is the amount for add, or the length to which pad_start pads with Text.
	Number int64  `json:"number,omitempty"`
	Text   string `json:"text,omitempty"`
}

// own lists the built-in names, which are not attributes. Times are in microseconds, as in Jaeger.
var own = []string{
	"traceID", "traceName", "spanID", "spanName", "startTime", "endTime", "duration",
	"trace.traceID", "trace.traceName", "trace.startTime", "trace.endTime", "trace.duration",
}

// placeholder parses the text between #{ and }.
func placeholder(inside string) (Part, error) {
	all := strings.Split(inside, "|")
	p := Part{Name: strings.TrimSpace(all[0])}
	if p.Name == "" {
		return p, errors.New("name an attribute, or one of " + strings.Join(own[:7], ", "))
	}
	for _, name := range own {
		if strings.EqualFold(name, p.Name) {
			p.Name = name
		}
	}
	for _, text := range all[1:] {
		s, err := step(strings.Fields(text))
		if err != nil {
			return p, err
		}
		p.Steps = append(p.Steps, s)
	}
	return p, nil
}

func step(words []string) (s Step, err error) {
	if len(words) > 0 {
		s.Name, words = strings.ToLower(words[0]), words[1:]
	}
	if s.Name == "epoch_micros_to_date_iso" { // Jaeger's name
		s.Name = "iso"
	}
	switch s.Name {
	case "add":
		text := strings.Join(words, " ")
		if d, err := time.ParseDuration(text); err == nil {
			s.Number = d.Microseconds()
		} else if s.Number, err = strconv.ParseInt(text, 10, 53); err != nil {
			return s, errors.New("add wants a whole number or a duration, such as add -5m")
		}
	case "pad_start":
		if len(words) == 2 {
			s.Number, err = strconv.ParseInt(words[0], 10, 8)
			s.Text = words[1]
		}
		if err != nil || s.Number < 1 || utf8.RuneCountInString(s.Text) != 1 {
			return s, errors.New("pad_start wants a length up to 127 and a character, such as pad_start 32 0")
		}
	case "iso", "seconds", "millis", "nanos", "json", "rison", "path":
		if len(words) > 0 {
			return s, fmt.Errorf("nothing may follow %s: put a | before %.40s", s.Name, words[0])
		}
	default:
		return s, fmt.Errorf("there is no step %.40q; there are add, iso, seconds, millis, nanos, pad_start, json, rison and path", s.Name)
	}
	return s, nil
}
