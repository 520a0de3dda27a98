package record

import (
	"bytes"
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
)

// The exception of a line is copied into the attributes that an SDK would have sent, because queries select those.
// semconv.LogCopiedFrom names the attributes that it came from, so that redacting them removes the copy.

// exception has the texts of an exception. Each may be empty.
type exception struct{ typ, message, stack string }

// noErrors are what loggers print for an error that is absent.
var noErrors = []string{"", "<nil>", "nil", "null", "none", "undefined", "false", "-", "NoneType: None"}

func meansNoError(text []byte) bool {
	text = bytes.TrimSpace(text)
	return slices.ContainsFunc(noErrors, func(none string) bool { return len(none) == len(text) && strings.EqualFold(none, string(text)) })
}

var errorRoles = []dialect.LogRole{dialect.ErrorType, dialect.ErrorMessage, dialect.ErrorStack, dialect.ErrorFrames}

// copyException gives a record the exception in its line, unless that comes from an attribute that the tenant hides.
// The record must have its severity.
func (r *sent) copyException(hides func(key []byte) bool) {
	if r.hasException || !r.mayBeLine() {
		return
	}
	e, sources := r.exception()
	// Without a stack trace, an error in a line of INFO is a part of what the line reports.
	if e.typ+e.message == "" || e.stack == "" && (e.message == "" || r.severity > 0 && r.severity < levelWarn) {
		return
	}
	if hides != nil && (slices.ContainsFunc(sources, hides) || hides([]byte(semconv.LogCopiedFrom))) {
		return
	}
	from := string(bytes.Join(slices.CompactFunc(sources, bytes.Equal), []byte(" ")))
	for _, a := range [][2]string{
		{semconv.ExceptionType, e.typ}, {semconv.ExceptionMessage, e.message}, {semconv.ExceptionStack, e.stack}, {semconv.LogCopiedFrom, from},
	} {
		if a[1] != "" {
			r.addAttribute(field(appendText(nil, a[0], a[1]), eventAttributes))
		}
	}
}

// exception returns the exception in the fields of a record's line, or else in its text, and the keys of the attributes
// that have it.
func (r *sent) exception() (e exception, sources [][]byte) {
	l := r.fieldsOfLine()
	for _, role := range errorRoles {
		if f := &l.found[role]; f.known != nil {
			sources = append(sources, f.stored)
		}
	}
	if len(sources) > 0 || r.fromSDK {
		return l.exception(), sources
	}
	text, stored := r.plainText()
	if len(text) > MaxLine || !bytes.Contains(text, []byte("\n ")) && !bytes.Contains(text, []byte("\n\t")) { // frames are indented
		return exception{}, nil
	}
	return headOf(stackIn(string(text))), [][]byte{stored}
}

// thrownType is the type of an exception, as the first line of a stack trace has it.
const thrownType = `[\w.$]*(?:Exception|Error)(?:\$\w+)?(?::| \[| \(|\r?\n)`

// stackStarts find where a stack trace begins. One that has a line of its own comes first, because the message before
// it may quote another exception.
var stackStarts = []*regexp.Regexp{regexp.MustCompile(`\n[ \t]*` + thrownType), regexp.MustCompile(thrownType)}

// stackIn returns the stack trace that follows a logger's prefix and message, or "".
func stackIn(text string) string {
	if before, _, ok := strings.Cut(text, pythonHeading); ok {
		return text[strings.LastIndexByte(before, '\n')+1:]
	}
	beforeFrames := text[:max(firstFrame(text), 0)]
	for _, start := range stackStarts {
		if at := start.FindStringIndex(beforeFrames); at != nil {
			return strings.TrimSpace(text[at[0]:])
		}
	}
	return ""
}

// exception returns the exception of a line. The type and the message that it lacks are those in its stack trace.
func (l *line) exception() exception {
	e := exception{
		typ:     string(l.found[dialect.ErrorType].text()),
		message: string(l.found[dialect.ErrorMessage].text()),
		stack:   linesIn(l.found[dialect.ErrorStack].value),
	}
	if e.stack == "" && hasFrames(e.message) {
		e.stack = e.message
		e.message = ""
	}
	head := headOf(e.stack)
	if e.typ == "" && head.typ != "" {
		return head
	}
	e.message = cmp.Or(e.message, head.message)
	if frames := &l.found[dialect.ErrorFrames]; e.stack == "" && frames.known != nil {
		e.stack = frames.printed(e)
	}
	return e
}

// linesIn returns an AnyValue that is a text, or a list of lines.
func linesIn(value []byte) string {
	var lines []string
	for element := range fields(field(value, valueList)) {
		lines = append(lines, string(textOf(element.Data)))
	}
	return cmp.Or(strings.Join(lines, "\n"), string(textOf(value)))
}

// maxFrames bounds the frames that are printed.
const maxFrames = 100

// printed returns a field with the role ErrorFrames as a stack trace.
func (f *found) printed(e exception) string {
	var frames []string
	for frame := range fields(field(f.value, valueList)) {
		valueOf := func(key string) string { return scalarOf(valueIn(field(frame.Data, valueMap), 1, key)) }
		frames = append(frames, os.Expand(f.Frame, valueOf)+"\n")
		if len(frames) == maxFrames {
			break
		}
	}
	parts := map[string]string{"error": strings.Trim(e.typ+": "+e.message, ": "), "frames": strings.Join(frames, "")}
	return os.Expand(f.Stack, func(name string) string { return parts[name] })
}

// pythonHeading comes before the frames of each exception in Python.
const pythonHeading = "Traceback (most recent call last):\n"

func hasFrames(text string) bool {
	return strings.Contains(text, pythonHeading) || firstFrame(text) >= 0
}

// firstFrame returns where the frames of Java, Node or .NET begin, or -1.
func firstFrame(stack string) int {
	at := 0
	for line := range strings.Lines(stack) {
		rest := strings.TrimLeft(line, " \t")
		if len(rest) < len(line) && strings.HasPrefix(rest, "at ") {
			return at
		}
		at += len(line)
	}
	return -1
}

// headOf returns the outermost exception of a stack trace. One that only says where a line was logged has neither a
// type nor a message.
func headOf(stack string) exception {
	head := stack
	if strings.Contains(stack, pythonHeading) {
		head = pythonHead(stack)
	} else if at := firstFrame(stack); at >= 0 {
		head, _, _ = strings.Cut(stack[:at], " ---> ") // the causes in .NET
	}
	head = strings.TrimSpace(head)
	before, message, _ := strings.Cut(head, ":")
	typ, code, _ := strings.Cut(before, " ")
	isType := !strings.ContainsAny(typ, "\n\t/") && (code == "" || code[0] == '[' || code[0] == '(')
	switch isFramed := hasFrames(stack); {
	case isType && (isFramed || strings.HasSuffix(typ, "Exception") || strings.HasSuffix(typ, "Error")):
		return exception{typ, strings.TrimSpace(message), stack}
	case isFramed:
		return exception{message: head, stack: stack}
	}
	return exception{}
}

// pythonHead returns what follows the frames of the last exception. A group has a margin, and its members after it.
func pythonHead(stack string) string {
	if _, group, ok := strings.Cut(stack, "+ Exception Group "+pythonHeading); ok {
		group, _, _ = strings.Cut(group, "\n  +-+")
		stack = pythonHeading + strings.ReplaceAll("\n"+group, "\n  | ", "\n")[1:]
	}
	rest := stack[strings.LastIndex(stack, pythonHeading)+len(pythonHeading):]
	for strings.HasPrefix(rest, " ") {
		_, rest, _ = strings.Cut(rest, "\n")
	}
	return rest
}
