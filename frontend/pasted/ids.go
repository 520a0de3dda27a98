package pasted

import (
	"encoding/base64"
	"encoding/hex"
	"math/big"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/clewtrace/clew/storage/trace"
)

const (
	// maxIDs bounds the traces and the spans that one text may name. Each trace costs a lookup.
	maxIDs = 8
	// longID is the number of digits at which a match with a stored trace ID cannot be a coincidence. It
	// is below 16 because old clients omit leading zeros.
	longID = 13
)

// The patterns are case-insensitive. In forms, the groups named trace and span capture the IDs.
const (
	hex16  = `[0-9a-f]{16}`
	hex32  = `[0-9a-f]{32}`
	uuid   = `[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`
	xray   = `1-[0-9a-f]{8}-[0-9a-f]{24}`
	anyID  = `(?:` + xray + `|` + uuid + `|(?:0x)?[0-9a-f]{13,32}|-?\d{13,39})\b|[a-z0-9+/_-]{22}==|[a-z0-9+/_-]{11}=`
	assign = `["'“”\]]?\s*(?:=>|[=:：]|\s)\s*[\["'“”(<]*\s*`
)

func form(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?i)` + pattern) }

var (
	// whole matches a text that is an ID and nothing else.
	whole = form(`^(?:(?:0x)?[0-9a-f]{1,32}|` + anyID + `|[0-9a-f]{2,8}(?:[-: ][0-9a-f]{2,8}){1,15})$`)

	// forms match text that marks a part of itself as a trace ID. The most specific come first.
	forms = []*regexp.Regexp{
		form(`\broot\s*=\s*(?P<trace>` + xray + `)\b`), // X-Amzn-Trace-Id
		// Fields of logs, headers and URLs, but not parent_trace_id or linkedTraceId.
		form(`(?:^|[^a-z_-]|\b(?:x-b3-|x-datadog-|dd_|otel_?|ot-tracer-))(?:trace[-_. ]?id|trace|operation_id)` + assign + `(?P<trace>` + anyID + `)(?:$|[^-:]|[-:][^0-9a-f])`),
		form(`\b(?P<trace>` + hex32 + `|` + hex16 + `)-(?P<span>` + hex16 + `)\b`),                                 // traceparent, b3, sentry-trace, Spring Boot 3
		form(`\b(?P<trace>[0-9a-f]{13,32}):(?P<span>[0-9a-f]{1,16}):[0-9a-f]+:[0-9a-f]+\b`),                        // uber-trace-id
		form(`/traces?/(?P<trace>[0-9a-f]{1,32}|` + xray + `|` + uuid + `|\d{33,39})(?:$|[^\w-])`),                 // Clew, Jaeger, Zipkin, Google's log field
		form(`(?:^|[^/\w])(?P<trace>` + hex32 + `)/(?P<span>\d{1,20})\b`),                                          // X-Cloud-Trace-Context
		form(`(?:^|[\[,]) ?(?P<trace>` + hex32 + `|` + hex16 + `), ?(?P<span>` + hex16 + `)(?:, ?\w*)? ?(?:\]|$)`), // Spring Cloud Sleuth
		form(`"query":\s*"\s*(?P<trace>[0-9a-f]{13,32})\s*"`),                                                      // Grafana's Explore
		form(`trace[-_. ]?(?:id|context)` + assign + `(?P<trace>` + anyID + `)`),                                   // any other field
	}
	// guesses find what may be a trace ID in a text that does not say so.
	guesses = []*regexp.Regexp{
		form(`\b(?P<trace>` + xray + `|(?:0x)?` + hex32 + `)\b`),
		form(`\b(?P<trace>` + uuid + `|(?:0x)?` + hex16 + `)\b`),
	}
	spanForms = []*regexp.Regexp{
		form(`(?:^|[^a-z_]|\b(?:dd_|otel_?))(?:span(?:[-_. ]?id)?|uifind)` + assign + `(` + anyID + `)`),
		form(`(?:\bparent|x-datadog-parent-id)` + assign + `(` + anyID + `)`), // in a header, the span that sent it
	}
	// self is the field in which an AWS load balancer names its own segment.
	self = form(`\bself\s*=\s*` + xray)
	// datadogHigh is the upper half of a trace ID whose lower half Datadog writes in decimal.
	datadogHigh = form(`_dd\.p\.tid` + assign + `(` + hex16 + `)\b`)
	escaped     = regexp.MustCompile(`%[0-9a-fA-F]{2}`)
)

// readIDs sets Traces, Spans and Unsure. If the text certainly names a trace in hexadecimal, it
// returns those digits.
func (r *Readings) readIDs(text string) (digits string) {
	text = self.ReplaceAllString(plain(text), "")
	// A terminal or an email may have wrapped the line in the middle of an ID.
	texts := slices.Compact([]string{text, strings.NewReplacer("\r", "", "\n", "").Replace(text)})
	if joined := texts[len(texts)-1]; whole.MatchString(joined) {
		r.addTrace(joined, "")
		r.Unsure = len(joined) < longID || isDecimal(joined) && len(joined) != 16 && len(joined) != 32
		return hexDigits(joined)
	}
	high := ""
	if m := datadogHigh.FindStringSubmatch(text); m != nil {
		high = m[1]
	}
	find := func(forms []*regexp.Regexp) {
		for _, text := range texts {
			for _, f := range forms {
				for _, m := range f.FindAllStringSubmatch(text, maxIDs) {
					id := m[f.SubexpIndex("trace")]
					if len(r.Traces) == 0 {
						digits, r.Unsure = hexDigits(id), len(id) < longID
					}
					r.addTrace(id, high)
					if i := f.SubexpIndex("span"); i >= 0 {
						r.addSpan(m[i])
					}
				}
			}
		}
	}
	if find(forms); len(r.Traces) == 0 {
		find(guesses)
		digits, r.Unsure = "", len(r.Traces) > 0
	}
	for _, f := range spanForms {
		for _, m := range f.FindAllStringSubmatch(text, maxIDs) {
			r.addSpan(m[1])
		}
	}
	return digits
}

// plain undoes what happens to a text on its way: URL encoding, JSON within JSON, the colors of
// a terminal, no-break spaces and invisible marks.
func plain(text string) string {
	text = escaped.ReplaceAllStringFunc(text, func(code string) string {
		s, _ := url.PathUnescape(code) // the pattern matches valid codes only
		return s
	})
	text = strings.NewReplacer(`\"`, `"`, `\/`, "/", `\u003d`, "=", `\n`, " ", `\t`, " ", "&amp;", "&", "&quot;", `"`).Replace(color.ReplaceAllString(text, ""))
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Cf, r):
			return -1
		case unicode.Is(unicode.Zs, r):
			return ' '
		case unicode.Is(unicode.Pd, r):
			return '-'
		}
		return r
	}, text)
}

var color = regexp.MustCompile(`\x1b\[[0-9;]*m`)

func (r *Readings) addTrace(text, high string) {
	for _, b := range values(text, len(trace.ID{})) {
		id := trace.ID(b)
		if full := id; high != "" && IsHalf(id) {
			_, _ = hex.Decode(full[:8], []byte(high)) // the pattern matches digits only
			r.Traces = appendNew(r.Traces, full)
		}
		r.Traces = appendNew(r.Traces, id)
	}
}

func (r *Readings) addSpan(text string) {
	for _, b := range values(text, len(trace.SpanID{})) {
		r.Spans = appendNew(r.Spans, trace.SpanID(b))
	}
}

func appendNew[ID comparable](all []ID, id ID) []ID {
	if id == *new(ID) || len(all) == maxIDs || slices.Contains(all, id) {
		return all
	}
	return append(all, id)
}

// IsHalf reports whether an ID has only 64 bits, and so may be the lower half of a longer one. Datadog's
// log fields and older B3 propagators keep only that half.
func IsHalf(id trace.ID) bool { return [8]byte(id[:8]) == [8]byte{} }

func isDecimal(text string) bool { return strings.Trim(text, "0123456789") == "" }

// hexDigits returns the digits of an ID in plain hexadecimal, and nothing for any other form.
func hexDigits(text string) string {
	text = strings.TrimPrefix(strings.ToLower(text), "0x")
	if len(text) == 35 && strings.HasPrefix(text, "1-") {
		text = strings.ReplaceAll(text[2:], "-", "")
	}
	if len(text) > 32 || strings.Trim(text, "0123456789abcdef") != "" {
		return ""
	}
	return text
}

// values returns the IDs of size bytes that text may represent, most likely first.
func values(text string, size int) (out [][]byte) {
	add := func(digits string, base int) {
		n, ok := new(big.Int).SetString(digits, base)
		if ok && n.Sign() < 0 && n.IsInt64() { // Java prints a long with a sign
			n.SetUint64(uint64(n.Int64()))
		}
		if ok && n.Sign() >= 0 && n.BitLen() <= 8*size {
			out = append(out, n.FillBytes(make([]byte, size)))
		}
	}
	if strings.HasSuffix(text, "=") {
		if b, err := base64.StdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/").Replace(text)); err == nil {
			add(hex.EncodeToString(b), 16)
		}
		return out
	}
	add(hexDigits(text), 16)
	if isDecimal(strings.TrimPrefix(text, "-")) {
		add(text, 10)
		if len(text) > 16 && len(text) <= 20 {
			slices.Reverse(out) // no hexadecimal ID has this length
		}
	} else if digits := strings.NewReplacer("-", "", ":", "", " ", "").Replace(text); digits != text && (len(digits) == 32 || len(digits) == 16) {
		add(digits, 16)
	}
	return out
}
