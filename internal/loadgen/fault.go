package loadgen

import (
	"errors"
	"fmt"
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
	Slow     FaultKind = "slow"    // calls take Factor times as long
	Errors   FaultKind = "errors"  // a Share of the calls fails
	Deploy   FaultKind = "deploy"  // a harmless Version is rolled out
	Creep    FaultKind = "creep"   // like Slow, but the factor grows steadily from 1 during Over
	Delay    FaultKind = "delay"   // the network adds Delay to calls; the callee's spans do not change
	Down     FaultKind = "down"    // calls fail without a span of the service, and its consumers and jobs stop
	Silent   FaultKind = "silent"  // calls, messages or runs stop without any error
	Traffic  FaultKind = "traffic" // there are Factor times as many calls, messages or runs
	Lag      FaultKind = "lag"     // messages wait Delay in their queue; the wait builds up during that time
	Status   FaultKind = "status"  // a Share of the calls is answered with Code, which is no error of the server span
	NPlusOne FaultKind = "n+1"     // each request makes Factor times as many calls to Callee or Dependency
	Retries  FaultKind = "retries" // a Share of the calls fails at once, and callers try up to Attempts times
	Node     FaultKind = "node"    // the pods of all services on one node have an Effect
	Zone     FaultKind = "zone"    // the same for all nodes of one zone
)

// faultKind describes how a kind of fault is written.
type faultKind struct {
	defaults Fault
	keys     string // besides service, from and until
	aliases  []string
}

const podKeys, requestKeys = " version pods region pod", " customer min-pages"

const placeKeys = "number effect share factor"

var faultKinds = []faultKind{
	{Fault{Kind: Slow, Factor: 4}, "operation dependency factor" + podKeys + requestKeys, nil},
	{Fault{Kind: Errors, Share: 0.3}, "operation dependency share exception message" + podKeys + requestKeys, []string{"error", "fail", "failing"}},
	{Fault{Kind: Deploy}, podKeys, nil},
	{Fault{Kind: Creep, Factor: 4, Over: 30 * time.Minute}, "operation dependency factor over" + podKeys + requestKeys, nil},
	{Fault{Kind: Delay, Delay: 200 * time.Millisecond}, "operation dependency caller delay" + podKeys, []string{"network"}},
	{Fault{Kind: Down}, "caller" + podKeys, []string{"dead"}},
	{Fault{Kind: Silent}, "operation region", []string{"silence"}},
	{Fault{Kind: Traffic, Factor: 5}, "operation factor region", nil},
	{Fault{Kind: Lag, Delay: 3 * time.Minute}, "operation delay" + podKeys, nil},
	{Fault{Kind: Status, Code: 401, Share: 0.5}, "operation code share" + podKeys + requestKeys, nil},
	{Fault{Kind: NPlusOne, Factor: 10}, "operation dependency callee factor" + podKeys + requestKeys, []string{"nplusone", "n-plus-one"}},
	{Fault{Kind: Retries, Share: 0.7, Attempts: 10}, "operation dependency share attempts" + podKeys, []string{"retry"}},
	{Fault{Kind: Node, Number: 1, Effect: Errors, Share: 1, Factor: 10}, placeKeys, nil},
	{Fault{Kind: Zone, Number: 1, Effect: Errors, Share: 1, Factor: 10}, placeKeys, nil},
}

// FaultKinds returns the kinds of faults that lie in one service or dependency.
func FaultKinds() (kinds []FaultKind) {
	for _, k := range faultKinds {
		if !k.defaults.isOfPlace() {
			kinds = append(kinds, k.defaults.Kind)
		}
	}
	return kinds
}

// kindNamed returns the kind of fault that has a name or alias.
func kindNamed(name string) (*faultKind, error) {
	var names []string
	for i := range faultKinds {
		k := &faultKinds[i]
		if name := strings.ToLower(name); name == string(k.defaults.Kind) || slices.Contains(k.aliases, name) {
			return k, nil
		}
		names = append(names, string(k.defaults.Kind))
	}
	return nil, fmt.Errorf("begins with %q: want one of %s, as in 'slow service=checkout factor=4 from=-10m'", name, strings.Join(names, ", "))
}

// Fault is a problem that is injected into a fleet. It propagates: callers wait for slow calls, and
// usually fail when a call fails.
type Fault struct {
	Kind FaultKind
	// Service alone selects the service's incoming calls and its jobs. Operation narrows that to a span
	// name, or to a method name without its RPC service.
	Service, Operation string
	// Dependency is the address of a database, cache or external service. The suffix ".data.svc" may be
	// omitted.
	Dependency string
	// Caller restricts Delay and Down to the calls from one service. Callee is the service that NPlusOne calls
	// more often.
	Caller, Callee string
	// Customer and MinPages restrict the fault to the requests of one customer.id, and to those whose document
	// has at least that many pages. Only the Mesh has them.
	Customer string
	MinPages int
	// Version, Region and Pod (1 to 10) restrict the fault to some of the service's pods. A version that
	// the service does not have is rolled out at From, on Pods new pods (0 means half of them), and is
	// rolled back at Until.
	Version, Region string
	Pod, Pods       int
	Factor, Share   float64
	Delay, Over     time.Duration
	Code, Attempts  int
	// Exception and Message set the exception of failed calls. Both have defaults.
	Exception, Message string
	// Number selects the Node (1 to 10) or the Zone (1 to 5). Effect is what its pods do: Errors, Slow or Down.
	Number int
	Effect FaultKind
	// From and Until limit the start times of the affected spans. Zero means no limit.
	From, Until time.Time
}

const (
	// maxFactor prevents durations from overflowing when several faults affect one trace.
	maxFactor = 1000
	// maxCallFactor and maxAttempts bound the size of a trace, and the traces that one trace adds.
	maxCallFactor, maxAttempts = 100, 20
	// maxLag bounds the messages that wait in memory.
	maxDelay, maxLag = time.Minute, time.Hour
)

var faultKeys = []string{
	"service", "operation", "dependency", "caller", "callee", "version", "pods", "region", "pod", "customer", "min-pages",
	"factor", "share", "exception", "message", "delay", "over", "code", "attempts", "number", "effect", "from", "until",
}

// ParseFault parses a text such as `slow service=checkout version=5.2.0 factor=4 from=-10m`. Values may
// contain spaces, and may be quoted. Times are in RFC 3339, or are durations relative to at. Names are
// checked later, by New.
func ParseFault(text string, at time.Time) (Fault, error) {
	text = strings.TrimSpace(text)
	kind := text[:wordEnd(text)]
	k, err := kindNamed(kind)
	if err != nil {
		return Fault{}, err
	}
	f := k.defaults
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
		"region": &f.Region, "exception": &f.Exception, "message": &f.Message, "caller": &f.Caller, "callee": &f.Callee, "customer": &f.Customer,
	}
	numbers := map[string]*int{"code": &f.Code, "attempts": &f.Attempts, "min-pages": &f.MinPages, "number": &f.Number}
	durations := map[string]*time.Duration{"delay": &f.Delay, "over": &f.Over}
	switch {
	case !slices.Contains(faultKeys, key):
		return fmt.Errorf("no such key; there are %s", strings.Join(faultKeys, ", "))
	case value == "":
		return errors.New("the value is missing")
	case texts[key] != nil:
		*texts[key] = strings.ToValidUTF8(value, "\uFFFD")
	case numbers[key] != nil:
		if *numbers[key], err = strconv.Atoi(value); err != nil {
			return errors.New("want a whole number")
		}
	case durations[key] != nil:
		if *durations[key], err = time.ParseDuration(strings.ReplaceAll(value, " ", "")); err != nil {
			return errors.New("want a duration, such as 200ms or 30m")
		}
	case key == "effect":
		f.Effect = FaultKind(strings.ToLower(value))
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

// keysInUse returns the keys whose fields are set, except for those that every kind takes.
func (f *Fault) keysInUse() (keys []string) {
	for key, set := range map[string]bool{
		"operation": f.Operation != "", "dependency": f.Dependency != "", "caller": f.Caller != "", "callee": f.Callee != "",
		"version": f.Version != "", "pods": f.Pods != 0, "region": f.Region != "", "pod": f.Pod != 0,
		"customer": f.Customer != "", "min-pages": f.MinPages != 0, "factor": f.Factor != 0, "share": f.Share != 0,
		"exception": f.Exception != "", "message": f.Message != "", "delay": f.Delay != 0, "over": f.Over != 0,
		"code": f.Code != 0, "attempts": f.Attempts != 0, "number": f.Number != 0, "effect": f.Effect != "",
	} {
		if set {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// check validates a fault, except for the names that depend on the topology.
func (f *Fault) check() error {
	k, err := kindNamed(string(f.Kind))
	if err != nil {
		return err
	}
	if f.isOfPlace() {
		if err := f.checkPlace(); err != nil {
			return err
		}
	}
	keys := strings.Fields(k.keys)
	for _, key := range f.keysInUse() {
		if !slices.Contains(keys, key) {
			return fmt.Errorf("%s takes no %s; its keys are service, %s, from, until", f.Kind, key, strings.Join(keys, ", "))
		}
	}
	switch {
	case k.defaults.Kind != f.Kind:
		return fmt.Errorf("kind %q: write %q", f.Kind, k.defaults.Kind)
	case (f.Kind == Slow || f.Kind == Creep) && (f.Factor == 1 || !within(f.Factor, 1, maxFactor)):
		return fmt.Errorf("factor=%g: want more than 1, and at most %d", f.Factor, maxFactor)
	case f.Kind == NPlusOne && (f.Factor == 1 || !within(f.Factor, 1, maxCallFactor)):
		return fmt.Errorf("factor=%g: want more than 1, and at most %d", f.Factor, maxCallFactor)
	case f.Kind == Traffic && (f.Factor == 0 || f.Factor == 1 || !within(f.Factor, 0, maxCallFactor)):
		return fmt.Errorf("factor=%g: want between 0 and 1 for a fall, or up to %d for a surge; silent stops all traffic", f.Factor, maxCallFactor)
	case slices.Contains(keys, "share") && (f.Share == 0 || !within(f.Share, 0, 1)):
		return fmt.Errorf("share=%g: want more than 0 and at most 1, or a percentage such as 30%%", f.Share)
	case f.Kind == Delay && (f.Delay <= 0 || f.Delay > maxDelay):
		return fmt.Errorf("delay=%v: want more than 0, and at most %v", f.Delay, maxDelay)
	case f.Kind == Lag && (f.Delay <= 0 || f.Delay > maxLag):
		return fmt.Errorf("delay=%v: want more than 0, and at most %v", f.Delay, maxLag)
	case f.Kind == Creep && (f.Over <= 0 || f.From.IsZero()):
		return errors.New("creep needs a start and a positive length, as in from=-40m over=30m")
	case f.Kind == Status && (f.Code < 400 || f.Code > 499):
		return fmt.Errorf("code=%d: want an HTTP status from 400 to 499; use errors for failures of the server", f.Code)
	case f.Kind == Retries && (f.Attempts < 2 || f.Attempts > maxAttempts):
		return fmt.Errorf("attempts=%d: want 2 to %d", f.Attempts, maxAttempts)
	case f.Kind == Deploy && f.Version == "":
		return errors.New("deploy takes a service and a version")
	case f.Dependency != "" && (f.Caller != "" || f.Callee != ""):
		return errors.New("dependency cannot be combined with caller or callee: service names the caller of a dependency")
	case f.Pods != 0 && f.Version == "":
		return errors.New("pods says how many get a new version: add version=…, or write pod=… for one pod")
	case f.Pod < 0 || f.Pod > podsPerService || f.Pods < 0 || f.Pods > podsPerService:
		return fmt.Errorf("a service has the pods 1 to %d", podsPerService)
	case f.MinPages < 0 || f.MinPages > maxPages:
		return fmt.Errorf("min-pages=%d: documents have 1 to %d pages", f.MinPages, maxPages)
	case !f.Until.IsZero() && !f.Until.After(f.From):
		return errors.New("until must be after from")
	}
	return nil
}
