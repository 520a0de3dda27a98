package errorkind

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/dialect/errortext"
)

// Place is the code location of an error. It omits the line number, which changes between versions.
type Place struct {
	Function string `json:"function,omitempty"`
	File     string `json:"file,omitempty"` // without folders
	// where is the TraceQL condition for this location.
	where string
}

// frame is a line of a stack trace.
type frame struct {
	function, path string
	library        bool
	// pathFirst is set if the line names the file before the function.
	pathFirst bool
}

// otherFrame reads a frame of any runtime but Python and PHP. Go and Rust print the function on
// the line before.
func otherFrame(line, previous string, indent int) (frame, bool) {
	if call, ok := strings.CutPrefix(line, "at "); ok {
		if f, ok := methodFrame(call); ok {
			return f, true
		}
		if f, ok := rustFrame(call, previous); ok {
			return f, true
		}
		return nodeFrame(call)
	}
	if f, ok := rubyFrame(line); ok {
		return f, true
	}
	if f, ok := goFrame(line, previous); ok {
		return f, true
	}
	return translatedFrame(line, indent)
}

// translatedAt are the words that .NET Framework prints for "at" in other languages.
var translatedAt = setOf("bei à en in em в 場所 在 於 于 위치: w v konum: bij vid ved kohteessa σε عند")

// translatedFrame reads a frame of .NET in another language than English. A word that is not in
// translatedAt counts if the line is indented by three spaces, as .NET indents its frames.
func translatedFrame(line string, indent int) (frame, bool) {
	word, call, _ := strings.Cut(strings.Replace(line, "a következő helyen:", "v", 1), " ") // Hungarian
	if !translatedAt[word] && indent != 3 {
		return frame{}, false
	}
	return methodFrame(call)
}

var (
	// generated matches the numbers that compilers give to closures: lambda$run$0, func1.2, d__12.
	generated = regexp.MustCompile(`(\$|\.func|\.gowrap|__|DisplayClass)\d+([._]\d+)*`)
	// hashed matches the content hashes that bundlers put into file names.
	hashed = regexp.MustCompile(`([.-])[0-9a-f]{8,}\.`)
)

func (f frame) place(field string) Place {
	if f == (frame{}) {
		return Place{}
	}
	p := Place{Function: Clip(f.function, MaxText), File: Clip(baseName(f.path), MaxText)}
	if strings.ContainsAny(p.Function, "0123456789") {
		p.Function = generated.ReplaceAllString(p.Function, "${1}"+Gap)
	}
	if strings.HasSuffix(p.File, "js") {
		p.File = hashed.ReplaceAllString(p.File, "${1}"+Gap+".")
	}
	first, second := p.Function, p.File
	if f.pathFirst {
		first, second = second, first
	}
	p.where = contains(field, first, second)
	return p
}

func baseName(path string) string { return path[strings.LastIndexAny(path, `/\`)+1:] }

// withoutLine cuts ":12" or ":12:7" off a path; ok is false if it has neither.
func withoutLine(s string) (path string, ok bool) {
	for range 2 {
		rest := strings.TrimRight(s, "0123456789")
		if len(rest) == len(s) || !strings.HasSuffix(rest, ":") {
			break
		}
		s, ok = rest[:len(rest)-1], true
	}
	return s, ok
}

// pythonFrame reads: File "/app/cart.py", line 12, in add
func pythonFrame(line string) (frame, bool) {
	rest, ok := strings.CutPrefix(strings.TrimLeft(line, "| "), `File "`) // exception groups have a margin
	if !ok {
		return frame{}, false
	}
	path, rest, ok := strings.Cut(rest, `", line `)
	_, function, _ := strings.Cut(rest, ", in ")
	return frame{function, path, strings.HasPrefix(path, "<") || errortext.ContainsAny(path, errortext.PythonPaths), true}, ok
}

// methodFrame reads what follows "at" in Java and .NET:
//
//	java.base/com.shop.Cart.add(Cart.java:12) ~[cart.jar:1.0]
//	Shop.Cart.Add(Item item) in C:\src\Cart.cs:line 12
func methodFrame(call string) (frame, bool) {
	function, rest, _ := strings.Cut(call, "(")
	inside, rest, ok := strings.Cut(rest, ")")
	if !ok || strings.Contains(function, " ") || !strings.Contains(function, ".") {
		return frame{}, false
	}
	proxy := strings.Contains(function, "$$") || strings.Contains(function, "$Proxy")
	f := frame{function: function[strings.LastIndexByte(function, '/')+1:]}
	if path, ok := dotnetPath(rest); ok {
		f.path = path
	} else if path, ok := withoutLine(inside); ok {
		f.path = path
	}
	f.library = proxy || errortext.HasAnyPrefix(f.function, errortext.Namespaces)
	return f, true
}

// dotnetLine matches the end of a frame in any language: ":line 12", ":Zeile 12.", ", sor: 12"
// in Hungarian, " içinde: satır 12" in Turkish.
var dotnetLine = regexp.MustCompile(`( içinde)?[ \x{a0}]?[:,] ?\pL+:? \d+\.?(<---)?$`)

// dotnetPath reads the file from what follows the arguments: " in C:\src\Cart.cs:line 12".
func dotnetPath(rest string) (string, bool) {
	end := tail(rest, 48)
	at := dotnetLine.FindStringIndex(end)
	if at == nil {
		return "", false
	}
	path := strings.TrimSpace(rest[:len(rest)-len(end)+at[0]])
	if _, name, ok := strings.Cut(path, " "); ok && !strings.ContainsAny(path, `/\`) {
		path = name // without the word for "in"; before a folder it does no harm
	}
	return path, true
}

var rustFunction = regexp.MustCompile(`^\d+: +(?:0x[0-9a-f]+ - )?(.+?)(?:::h[0-9a-f]{16})?$`)

// rustFrame reads "./src/cart.rs:12:7" below "3: shop::cart::add".
func rustFrame(source, previous string) (frame, bool) {
	path, ok := withoutLine(source)
	if !ok || !strings.HasSuffix(path, ".rs") {
		return frame{}, false
	}
	f := frame{path: path, library: errortext.ContainsAny(path, errortext.RustPaths)}
	if m := rustFunction.FindStringSubmatch(previous); m != nil {
		f.function = m[1]
	}
	return f, true
}

// nodeFrame reads what follows "at": async Cart.add (/app/cart.js:12:7), or the path alone.
func nodeFrame(call string) (frame, bool) {
	call = strings.TrimRight(strings.TrimPrefix(call, "async "), " {,") // fields of the error follow, or another error
	function, source, named := strings.Cut(call, " (")
	if !named {
		function, source = "", call
	}
	path, ok := withoutLine(strings.TrimSuffix(source, ")"))
	library := errortext.ContainsAny(path, errortext.NodePaths) || errortext.HasAnyPrefix(path, []string{"node:", "internal/", "<anonymous>"})
	return frame{function: function, path: path, library: library}, ok
}

// rubyFrame reads: from /app/cart.rb:12:in 'Cart#add'. Before Ruby 3.4 the first quote is a backtick.
func rubyFrame(line string) (frame, bool) {
	source, rest, ok := strings.Cut(strings.TrimPrefix(line, "from "), ":in ")
	path, numbered := withoutLine(source)
	if !ok || !numbered || !errortext.HasAnyPrefix(rest, []string{"'", "`"}) {
		return frame{}, false
	}
	function, _, _ := strings.Cut(rest[1:], "'")
	return frame{function, path, errortext.ContainsAny(path, errortext.RubyPaths), true}, true
}

// goFrame reads "/src/cart.go:12 +0x1d" below "shop/cart.(*Cart).Add(0xc0001, {0x1, 0x2})".
func goFrame(line, function string) (frame, bool) {
	source, _, _ := strings.Cut(line, " +0x")
	path, ok := withoutLine(source)
	if !ok || !strings.HasSuffix(path, ".go") {
		return frame{}, false
	}
	if open := strings.LastIndexByte(function, '('); open >= 0 && strings.HasSuffix(function, ")") {
		function = function[:open]
	}
	end := strings.IndexAny(function, "./")
	if end < 0 || strings.Contains(function, " ") { // "created by", or no frame
		return frame{}, false
	}
	standard := slices.Contains(errortext.GoStandard, function[:end]) && (function[end] == '/' || !strings.Contains(function, "/")) // go.example.com/… is not
	return frame{function: function, path: path, library: standard || errortext.ContainsAny(path, errortext.GoPaths)}, true
}
