package errorkind

import (
	"regexp"
	"strings"

	"github.com/clewtrace/clew/storage/dialect/errortext"
)

// link is one of the exceptions that a stack trace prints.
type link struct {
	typ, message string
	frames
	wrapper *link // nil for the outermost
	wraps   bool  // it has a cause, so it is not a root cause
	// handled is set if the wrapper was raised while this exception was being handled, and does not name
	// it as its cause.
	handled bool
	// typeLast: the stack trace prints the message before the type.
	typeLast bool
	indent   int
}

// maxLinks bounds the exceptions that are read of one stack trace.
const maxLinks = 256

// chain is the exceptions of a stack trace, in the order in which it prints them.
type chain []*link

// add appends a cause of wrapper, which may be nil.
func (c *chain) add(l, wrapper *link) *link {
	if l.wrapper = wrapper; wrapper != nil {
		wrapper.wraps = true
	}
	*c = append(*c, l)
	return l
}

// wrap appends the wrapper of an exception, for runtimes that print the cause first.
func (c *chain) wrap(l, cause *link) *link {
	c.add(l, cause.wrapper)
	cause.wrapper, l.wraps = l, true
	return l
}

// readChain reads a stack trace of Java, Go, Python, Node, .NET, Ruby, PHP or Rust.
func readChain(stack string) chain {
	if _, below, ok := strings.Cut(stack, "\npanic("); ok { // the frames above belong to the code that recovered
		stack = below
	}
	if isPython(stack) {
		return readPython(stack)
	}
	r := chainReader{suppressedAt: -1}
	for raw := range strings.Lines(stack) {
		line := strings.TrimSpace(raw)
		if line != "" && len(r.chain) < maxLinks {
			r.read(line, len(raw)-len(strings.TrimLeft(raw, " \t")))
		}
		r.previous = line
	}
	return r.chain
}

// chainReader reads the stack traces that print an exception before its frames.
type chainReader struct {
	chain
	current      *link // owns the next frames
	previous     string
	suppressedAt int   // indentation of Java's "Suppressed:" that is being skipped; -1: none
	members      *link // Node's AggregateError whose list is being read
	listed       bool  // in the list below Rust's "Caused by:"
	phpPath      string
	messageNext  bool // the previous line ended with "type:"
}

func (r *chainReader) read(line string, indent int) {
	if r.suppressedAt >= 0 && indent >= r.suppressedAt && (indent > 0 || !strings.HasPrefix(line, "Caused by")) {
		return
	}
	r.suppressedAt = -1
	messageNext := r.messageNext
	r.messageNext = false
	if r.current == nil {
		r.current = r.add(r.header(line, indent), nil)
		r.readArrows(line, indent)
	} else if r.readCause(line, indent) || r.readArrows(line, indent) {
		return
	}
	f, ok := otherFrame(line, r.previous, indent)
	if !ok {
		f, ok = r.phpFrame(line)
	}
	if ok {
		r.current.offer(f)
	}
	if messageNext && !ok && indent == 0 && line != phpFrames {
		r.current.message = line[:min(len(line), maxScanned)]
	}
}

var (
	rubyHeader = regexp.MustCompile("^\\S.*?:\\d+:in [`'].*?': (?:(.*) \\(([A-Z][\\w:]*)\\)|([A-Z][\\w:]*))$")
	nodeMember = regexp.MustCompile(`^\[?\w*(Error|Exception)\b( \[\w+\])?(:|$)`)
	rustNumber = regexp.MustCompile(`^\d+: `)
)

// readCause reports whether a line begins or announces another exception.
func (r *chainReader) readCause(line string, indent int) bool {
	if r.listed = r.listed && indent > 0; r.listed {
		if item := rustNumber.FindString(line); item != "" || strings.HasPrefix(r.previous, "Caused by") {
			// The backtrace that follows belongs to the whole chain, and so to its last link.
			r.current = r.add(&link{message: line[len(item):]}, r.current)
		}
		return true
	}
	if r.members != nil && indent <= r.members.indent {
		r.members = nil
	}
	label, rest, _ := strings.Cut(line, ":")
	rest = strings.TrimSpace(rest)
	switch {
	case label == "Suppressed":
		r.suppressedAt = indent
	case label == "Caused by" && rest == "":
		r.listed = true
	case strings.HasPrefix(rest, "[CIRCULAR REFERENCE") || strings.HasPrefix(rest, "[Circular"):
	case strings.EqualFold(label, "Caused by") || label == "[cause]" || label == "cause" && nodeMember.MatchString(rest):
		wrapper := r.current
		for label == "[cause]" && wrapper.indent >= indent && wrapper.wrapper != nil {
			wrapper = wrapper.wrapper
		}
		r.current = r.add(r.header(rest, indent), wrapper)
	case label == "Wrapped by":
		r.current = r.wrap(r.header(rest, indent), r.current)
	case strings.HasPrefix(line, "Next ") && r.previous == "" && r.phpPath != "":
		r.current = r.wrap(r.header(line[len("Next "):], indent), r.current)
	case label == "[errors]" || label == "errors" && rest == "[":
		r.members = r.current
	case r.members != nil && nodeMember.MatchString(line):
		r.current = r.add(r.header(line, indent), r.members)
	case indent == 0 && strings.Contains(line, ":in ") && !strings.HasPrefix(line, "from "):
		if m := rubyHeader.FindStringSubmatch(line); m != nil {
			r.current = r.add(&link{typ: m[2] + m[3], message: m[1], typeLast: true}, r.current)
		}
		return false // the line is a frame too
	default:
		return false
	}
	return true
}

// innerNumber matches "(Inner Exception #1)" in any language.
var innerNumber = regexp.MustCompile(`^[(（][^()]{1,40}\d[)）] ?`)

// readArrows reads what .NET prints of inner exceptions, and reports whether the line has some.
// It relies on the punctuation alone, because .NET translates the words.
func (r *chainReader) readArrows(line string, indent int) (found bool) {
	// "--- End of inner exception stack trace ---" is indented; "--- End of stack trace from
	// previous location ---" is not.
	if indent > 0 && strings.HasPrefix(line, "--- ") && r.current.wrapper != nil {
		r.current = r.current.wrapper
	}
	for _, text := range strings.Split(line, "---> ")[1:] {
		text, _, _ = strings.Cut(text, "<---")
		number := innerNumber.FindString(text)
		l := r.header(strings.TrimSpace(text[len(number):]), 0)
		if !strings.Contains(l.typ, ".") && !strings.HasSuffix(l.typ, "Exception") || len(r.chain) >= maxLinks {
			continue
		}
		wrapper := r.current
		for number != "" && wrapper.wrapper != nil && !strings.HasSuffix(wrapper.typ, "AggregateException") {
			wrapper = wrapper.wrapper
		}
		r.current, found = r.add(l, wrapper), true
	}
	return found
}

var (
	// headerForm matches a type, optional type arguments, optional codes such as " (0x80004005)",
	// " (-2146893022)", " (00000005, 0xFFFDFFFF)" or " [ERR_X]", and a message.
	headerForm = regexp.MustCompile("^([\\pL_$][\\pL\\pN_$.\\\\+`/]*(?:::\\w+)*)(?:\\[[^:]*\\]| \\(-?\\w+(?:, -?\\w+)?\\)| \\[\\w+\\])?(?: ?:(?: (.*))?)?$")
	phpOrigin  = regexp.MustCompile(`^(?:.*Uncaught )?(.*) in (.+\.php):\d+$`)
)

// header reads "type: message". A text of another form is a message without a type.
func (r *chainReader) header(text string, indent int) *link {
	if strings.Contains(text, ".php:") {
		if m := phpOrigin.FindStringSubmatch(text); m != nil {
			text, r.phpPath = m[1], m[2]
		}
	}
	text = strings.TrimSuffix(strings.TrimSuffix(text, " {"), ",") // Node prints fields and further members next
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		text = text[1 : len(text)-1]
	}
	l := linkOf(text)
	l.indent = indent
	r.messageNext = l.typ != "" && l.message == "" && strings.HasSuffix(text, ":")
	return l
}

func linkOf(text string) *link {
	text = text[:min(len(text), maxScanned)]
	if m := headerForm.FindStringSubmatch(text); m != nil {
		return &link{typ: m[1], message: m[2]}
	}
	return &link{message: text}
}

// phpFrames is the line between an exception and its frames.
const phpFrames = "Stack trace:"

var (
	phpCall = regexp.MustCompile(`^#\d+ (?:(.+)\(\d+\): |\[internal function\]: )?([^(]+)`)
	// phpFile matches the file that follows a message, which may have several lines.
	phpFile = regexp.MustCompile(`^(?:.* )?in (.+\.php):\d+$`)
)

// phpFrame reads "#0 /app/Api.php(20): Shop\Cart->add()". The file is the caller's, so the
// function lies in the file of the line before.
func (r *chainReader) phpFrame(line string) (frame, bool) {
	if line == phpFrames {
		if m := phpFile.FindStringSubmatch(r.previous); m != nil {
			r.phpPath = m[1]
		}
	}
	if line[0] != '#' {
		return frame{}, false
	}
	m := phpCall.FindStringSubmatch(line)
	if m == nil {
		return frame{}, false
	}
	f := frame{function: m[2], path: r.phpPath, pathFirst: true}
	f.library = !strings.HasSuffix(f.path, ".php") || errortext.ContainsAny(f.path, errortext.PHPPaths)
	if r.phpPath = m[1]; m[1] == "" {
		r.phpPath = "[none]"
	}
	return f, true
}

// isPython reports whether the first frame of a stack trace is Python's. A message may quote
// the stack trace of another runtime.
func isPython(stack string) bool {
	before, _, ok := strings.Cut(stack, `File "`)
	return ok && !strings.Contains(before, "\tat ") && !strings.Contains(before, "   at ") && strings.Contains(stack, `", line `)
}

// readPython reads a traceback. Python prints the frames before the exception and the cause
// before its wrapper. Members of an exception group follow it, each level behind its own margin.
func readPython(stack string) (c chain) {
	var (
		latest          []*link // by level
		next            link    // has the frames so far
		chained, closed bool    // next wraps the latest; the latest's message may go on
		handled         bool
	)
	for raw := range strings.Lines(stack) {
		text, level := strings.TrimRight(raw, " \r\n"), 0
		if inner := strings.TrimLeft(text, " "); strings.HasPrefix(inner, "+-") {
			next, chained, closed = link{}, false, false
			continue
		} else if strings.HasPrefix(inner, "|") || strings.HasPrefix(inner, "+ Exception Group") {
			level = min(max(0, (len(text)-len(inner)-2)/2), len(latest))
			text = strings.TrimPrefix(inner[1:], " ")
		}
		f, isFrame := pythonFrame(strings.TrimSpace(text))
		switch {
		case isFrame && !f.library:
			next.frame = f // the innermost comes last
		case strings.HasPrefix(text, "The above exception was the direct cause"), strings.HasPrefix(text, "During handling of the above exception"):
			next, chained, closed, handled = link{}, level < len(latest), false, text[0] == 'D'
		case isFrame || closed || text == "" || text[0] == ' ' || len(c) >= maxLinks:
		default:
			l := linkOf(text)
			if l.typ == "" { // "Traceback (most recent call last):"
				continue
			}
			l.frame = next.frame
			switch {
			case chained && level < len(latest):
				latest[level].handled = handled
				c.wrap(l, latest[level])
			case level > 0:
				c.add(l, latest[level-1])
			default:
				c.add(l, nil)
			}
			latest = append(latest[:level], l)
			next, chained, closed = link{}, false, true
		}
	}
	if next.frame != (frame{}) { // the traceback is cut off, or has frames alone
		if len(latest) > 0 && chained {
			latest[0].handled = handled
			c.wrap(&next, latest[0])
		} else if len(c) == 0 || len(c) == 1 && c[0].frame == (frame{}) {
			c = chain{&next}
		}
	}
	return c
}
