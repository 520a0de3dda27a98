package record

import (
	"maps"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/dialect"
)

// OTLP's severity numbers. Each level has four.
const (
	levelTrace = 1
	levelDebug = 5
	levelInfo  = 9
	levelWarn  = 13
	levelError = 17
	levelFatal = 21

	maxSeverity = 24
)

// severities has the number of each name that common loggers give a level.
var severities = func() map[string]uint64 {
	all := map[string]uint64{}
	for severity, names := range map[uint64]string{
		levelTrace:    "trace trac trce trc t verbose vrb v finest silly",
		levelDebug:    "debug debu dbug dbg d fine finer config",
		levelInfo:     "info inf i information informational success http",
		levelInfo + 1: "notice",
		levelWarn:     "warn warning wrn w",
		levelError:    "error erro eror err e severe fail exception",
		levelFatal:    "fatal fata ftl f critical crit crt c alert emergency emerg panic pani pnc dpanic assert",
	} {
		for name := range strings.FieldsSeq(names) {
			all[name] = severity
		}
	}
	return all
}()

var colourCode = regexp.MustCompile(`\x1b\[[0-9;]*m`)

// SeverityOf returns the OTLP severity number of the name of a logger's level, or 0 if it is unknown.
func SeverityOf(level string) uint64 {
	if strings.Contains(level, "\x1b") {
		level = colourCode.ReplaceAllString(level, "")
	}
	name := strings.ToLower(strings.Trim(level, " \t\r\n[]<>:"))
	name = strings.TrimPrefix(name, "severity_number_")
	name = strings.TrimPrefix(name, "log_") // syslog's LOG_ERR
	if number, ok := strings.CutPrefix(name, "level "); ok {
		return unnamedInPython(number)
	}
	if severity, ok := severities[name]; ok {
		return severity
	}
	at := strings.IndexAny(name, "+-0123456789")
	if at < 2 { // E4 is more likely a code than a level
		return 0
	}
	severity := int64(severities[name[:at]])
	n, err := strconv.ParseInt(name[at:], 10, 16)
	switch {
	case severity == 0 || err != nil:
		return 0
	case name[at] == '+' || name[at] == '-': // slog's ERROR+2
		return uint64(min(max(severity+n, 1), maxSeverity))
	case n >= 1 && n <= 4: // OpenTelemetry's ERROR2
		return uint64(severity + n - 1)
	}
	return 0
}

// unnamedInPython returns the severity of a level that Python prints as "Level 45": that of the named level below it.
func unnamedInPython(number string) uint64 {
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n <= 0 {
		return 0
	}
	return max(pythonScale[min(n/10*10, 50)], levelTrace)
}

// scale has the severities of a logger's numeric levels.
type scale map[int64]uint64

var (
	// The numbers of pino and Bunyan, of Monolog, and of Logback do not overlap. Those below 10 are left out: 4 is a
	// warning in syslog and an error in .NET.
	commonScale = scale{
		10: levelTrace, 20: levelDebug, 30: levelInfo, 40: levelWarn, 50: levelError, 60: levelFatal,
		100: levelDebug, 200: levelInfo, 250: levelInfo + 1, 300: levelWarn, 400: levelError, 500: levelFatal, 550: levelFatal, 600: levelFatal,
		700: levelDebug, 800: levelInfo, 900: levelWarn, 1000: levelError, // of java.util.logging, whose lower numbers are also Monolog's
		5000: levelTrace, 10000: levelDebug, 20000: levelInfo, 30000: levelWarn, 40000: levelError, 50000: levelFatal,
	}
	// Python's numbers are those of pino, but each means one level more. The other numbers keep their meaning.
	pythonScale = func() scale {
		s := maps.Clone(commonScale)
		maps.Copy(s, scale{10: levelDebug, 20: levelInfo, 30: levelWarn, 40: levelError, 50: levelFatal})
		return s
	}()
	syslogScale = scale{0: levelFatal, 1: levelFatal, 2: levelFatal, 3: levelError, 4: levelWarn, 5: levelInfo + 1, 6: levelInfo, 7: levelDebug}
	otlpScale   = func() scale {
		s := scale{}
		for n := range int64(maxSeverity) {
			s[n+1] = uint64(n + 1)
		}
		return s
	}()
)

// scaleIn returns the usual scale of the loggers of a telemetry.sdk.language.
func scaleIn(language []byte) scale {
	if string(language) == "python" {
		return pythonScale
	}
	return commonScale
}

// scaleOf returns the scale of the numbers under a key, or nil if the key holds no level. It ignores case and
// punctuation, as in log.level, LogLevel and @level.
func (r *sent) scaleOf(key []byte) scale {
	if string(key) == "PRIORITY" { // of journald; spelt otherwise, it is an application's own
		return syslogScale
	}
	var letters [24]byte
	if len(key) > len(letters) {
		return nil
	}
	name := letters[:0]
	for _, c := range key {
		if strings.IndexByte("._-@", c) < 0 {
			name = append(name, c|0x20) // in lower case
		}
	}
	switch string(name) {
	case "level", "loglevel", "levelname", "levelvalue", "lvl", "severity", "logseverity", "severitytext":
		return r.usual
	case "levelno":
		return pythonScale
	case "syslogseverity":
		return syslogScale
	case "severitynumber":
		return otlpScale
	}
	return nil
}

// of returns the severity of a level that is a name or a number, or 0.
func (s scale) of(level string) uint64 {
	n, err := strconv.ParseInt(level, 10, 64)
	if err != nil {
		return SeverityOf(level)
	}
	return s[n]
}

// findSeverity sets the severity of a record that has no valid number, from its text or else from the places where
// loggers put their level. A shipper that is not told of those leaves them there.
func (r *sent) findSeverity() {
	if r.severity >= 1 && r.severity <= maxSeverity {
		return
	}
	number := int64(r.severity)
	r.severity = max(r.usual.of(string(r.severityText)), r.usual[number])
	if r.severity > 0 || r.kind() == Message {
		return
	}
	l := r.fieldsOfLine()
	r.severity = l.level
	if r.severity == 0 && l.found[dialect.InfoByDefault].known != nil {
		r.severity = levelInfo
	}
}

// raise considers a field of the record's line for its level. value is an AnyValue.
func (r *sent) raise(key, value []byte) {
	var severity uint64
	switch numbers := r.scaleOf(key); {
	case string(key) == "status":
		severity = severityOfStatus(scalarOf(value))
	case numbers == nil:
	case len(r.name) > 0: // a number in an event such as battery.low is one of its facts
		severity = SeverityOf(scalarOf(value))
	default:
		severity = numbers.of(scalarOf(value))
	}
	r.line.level = max(r.line.level, severity)
}

// severityOfStatus reads Datadog's level. Applications have a status of their own, such as "success" or a letter, so
// only a word for an error counts.
func severityOfStatus(status string) uint64 {
	severity := SeverityOf(status)
	if severity < levelError || len(status) == 1 {
		return 0
	}
	return severity
}

// scalarOf returns a string or a number in an AnyValue as text, or else "". Parsers of JSON make doubles of integers.
func scalarOf(value []byte) string {
	switch f := memberOf(value); f.Num {
	case valueInt:
		return strconv.FormatInt(int64(f.Val), 10)
	case valueDouble:
		return strconv.FormatFloat(math.Float64frombits(f.Val), 'f', -1, 64)
	}
	return string(textOf(value))
}
