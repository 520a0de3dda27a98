package loadgen

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// FaultKind is what a Fault does.
type FaultKind string

// The kinds of faults.
const (
	Slow   FaultKind = "slow"   // calls take Factor times as long
	Errors FaultKind = "errors" // a Share of the calls fails
	Deploy FaultKind = "deploy" // a harmless Version is rolled out
)

// Fault is a problem that is injected into the shop. It propagates: callers wait for slow calls, and
// usually fail when a call fails.
type Fault struct {
	Kind FaultKind
	// Service alone selects the service's incoming calls and its jobs. Operation narrows that to a span
	// name, or to a method name without its RPC service.
	Service, Operation string
	// Dependency is the address of a database, cache or external service. The suffix ".data.svc" may be
	// omitted.
	Dependency string
	// Version, Region and Pod (1 to 10) restrict the fault to some of the service's pods. A version that
	// the service does not have is rolled out at From, on Pods new pods (0 means half of them), and is
	// rolled back at Until.
	Version, Region string
	Pod, Pods       int
	Factor, Share   float64
	// Exception and Message set the exception of failed calls. Both have defaults.
	Exception, Message string
	// From and Until limit the start times of the affected spans. Zero means no limit.
	From, Until time.Time
}

// maxFactor prevents durations from overflowing when several faults affect one trace.
const maxFactor = 1000

var faultKeys = []string{"service", "operation", "dependency", "version", "pods", "region", "pod", "factor", "share", "exception", "message", "from", "until"}

// ParseFault parses a text such as `slow service=checkout version=5.2.0 factor=4 from=-10m`. Values may
// contain spaces, and may be quoted. Times are in RFC 3339, or are durations relative to at. Names are
// checked later, by New.
func ParseFault(text string, at time.Time) (Fault, error) {
	text = strings.TrimSpace(text)
	kind := text[:wordEnd(text)]
	var f Fault
	switch strings.ToLower(kind) {
	case "slow":
		f = Fault{Kind: Slow, Factor: 4}
	case "errors", "error", "fail", "failing":
		f = Fault{Kind: Errors, Share: 0.3}
	case "deploy":
		f = Fault{Kind: Deploy}
	default:
		return f, fmt.Errorf("begins with %q: want slow, errors or deploy, as in 'slow service=checkout factor=4 from=-10m'", kind)
	}
	seen := map[string]bool{}
	for rest := strings.TrimSpace(text[len(kind):]); rest != ""; {
		key, value, after, err := cutSetting(rest)
		if err != nil {
			return f, err
		}
		if seen[key] {
			return f, fmt.Errorf("has %s twice: give --fault once for each", key)
		}
		if err := f.set(key, value, at); err != nil {
			return f, fmt.Errorf("%s=%s: %w", key, value, err)
		}
		seen[key], rest = true, strings.TrimSpace(after)
	}
	return f, f.check()
}

// wordEnd returns the index at which the first word of s ends.
func wordEnd(s string) int {
	if i := strings.IndexFunc(s, unicode.IsSpace); i >= 0 {
		return i
	}
	return len(s)
}

// cutSetting removes the first key=value pair from s. An unquoted value extends to the next word that
// contains =.
func cutSetting(s string) (key, value, rest string, err error) {
	key, _, ok := strings.Cut(s[:wordEnd(s)], "=")
	if !ok {
		return "", "", "", fmt.Errorf("%q is no key=value; keys are %s", key, strings.Join(faultKeys, ", "))
	}
	key, s = strings.ToLower(key), s[len(key)+1:]
	if s != "" && (s[0] == '"' || s[0] == '\'') {
		if value, rest, ok = strings.Cut(s[1:], s[:1]); !ok {
			return "", "", "", fmt.Errorf("%s: the quote is not closed", key)
		}
		return key, value, rest, nil
	}
	for rest = s[wordEnd(s):]; ; {
		next := strings.TrimLeftFunc(rest, unicode.IsSpace)
		if next == "" || strings.Contains(next[:wordEnd(next)], "=") {
			return key, strings.Trim(s[:len(s)-len(rest)], " \t\r\n,"), rest, nil
		}
		rest = next[wordEnd(next):]
	}
}

func (f *Fault) set(key, value string, at time.Time) (err error) {
	texts := map[string]*string{
		"service": &f.Service, "operation": &f.Operation, "dependency": &f.Dependency, "version": &f.Version,
		"region": &f.Region, "exception": &f.Exception, "message": &f.Message,
	}
	switch {
	case !slices.Contains(faultKeys, key):
		return fmt.Errorf("no such key; there are %s", strings.Join(faultKeys, ", "))
	case value == "":
		return errors.New("the value is missing")
	case texts[key] != nil:
		*texts[key] = strings.ToValidUTF8(value, "\uFFFD")
	case key == "pod":
		f.Pod, err = podNumber(value)
	case key == "pods" && strings.EqualFold(value, "all"):
		f.Pods = podsPerService
	case key == "pods":
		f.Pods, err = podNumber(value)
	case key == "factor":
		if f.Factor, err = strconv.ParseFloat(strings.TrimSuffix(value, "x"), 64); err != nil {
			return errors.New("want a number, such as 4 or 1.5")
		}
	case key == "share":
		number, percent := strings.CutSuffix(value, "%")
		if f.Share, err = strconv.ParseFloat(strings.TrimSpace(number), 64); err != nil {
			return errors.New("want a share, such as 0.3 or 30%")
		}
		if percent {
			f.Share /= 100
		}
	case key == "from":
		f.From, err = faultTime(value, at)
	default:
		f.Until, err = faultTime(value, at)
	}
	return err
}

func podNumber(s string) (int, error) {
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 || n > podsPerService {
		return 0, fmt.Errorf("want a number from 1 to %d", podsPerService)
	}
	return n, nil
}

func faultTime(s string, at time.Time) (time.Time, error) {
	if strings.EqualFold(s, "now") {
		return at, nil
	}
	if d, err := time.ParseDuration(s); err == nil {
		return at.Add(d), nil
	}
	t, err := time.Parse(time.RFC3339Nano, s)
	if err != nil {
		return t, errors.New("want a time before or after --at, such as -10m or 30s, or one like 2026-01-02T03:04:05Z")
	}
	return t, nil
}

// check validates a fault, except for the names that depend on the topology.
func (f *Fault) check() error {
	switch {
	case f.Kind != Slow && f.Kind != Errors && f.Kind != Deploy:
		return fmt.Errorf("kind %q: want slow, errors or deploy", f.Kind)
	case f.Kind == Slow && (math.IsNaN(f.Factor) || f.Factor <= 1 || f.Factor > maxFactor):
		return fmt.Errorf("factor=%g: want more than 1, and at most %d", f.Factor, maxFactor)
	case f.Kind == Errors && (math.IsNaN(f.Share) || f.Share <= 0 || f.Share > 1):
		return fmt.Errorf("share=%g: want more than 0 and at most 1, or a percentage such as 30%%", f.Share)
	case f.Kind != Slow && f.Factor != 0:
		return errors.New("factor belongs to slow")
	case f.Kind != Errors && (f.Share != 0 || f.Exception != "" || f.Message != ""):
		return errors.New("share, exception and message belong to errors")
	case f.Kind == Deploy && (f.Version == "" || f.Operation != "" || f.Dependency != ""):
		return errors.New("deploy takes a service and a version, and no operation or dependency")
	case f.Pods != 0 && f.Version == "":
		return errors.New("pods says how many get a new version: add version=…, or write pod=… for one pod")
	case f.Pod < 0 || f.Pod > podsPerService || f.Pods < 0 || f.Pods > podsPerService:
		return fmt.Errorf("a service has the pods 1 to %d", podsPerService)
	case !f.Until.IsZero() && !f.Until.After(f.From):
		return errors.New("until must be after from")
	}
	return nil
}
