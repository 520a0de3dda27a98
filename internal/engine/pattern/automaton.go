package pattern

import (
	"encoding/binary"
	"maps"
	"regexp/syntax"
	"slices"
	"sync"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage"
)

const (
	// maxAutomatonBytes and maxAutomatonWork limit the states that one automaton builds. Work counts instructions.
	maxAutomatonBytes = 128 << 10
	maxAutomatonWork  = 1 << 19
	// maxClasses limits the width of the table. Characters beyond the last class are left to package regexp.
	maxClasses = 200
)

// A state is the offset of its row in the table. These values are not states.
const (
	notBuilt uint32 = iota
	rejected
	accepted
	firstState
)

// automaton is a deterministic automaton for a program of package regexp. It takes one step for each character,
// whatever the expression, and builds its states when a text first reaches them. It is safe for concurrent use.
type automaton struct {
	prog      *syntax.Prog
	openEnded bool // any text may follow a match
	// The characters from one bound up to the next are a class, which no instruction divides. The last class is the
	// end of the text.
	bounds []rune
	ascii  [utf8.RuneSelf]uint8 // classes
	// table has the next state by state and class. A larger copy replaces it when it is full.
	table atomic.Pointer[[]atomic.Uint32]

	mu       sync.Mutex
	states   []threads
	known    map[threads]uint32
	contexts syntax.EmptyOp // that the program tests
	bytes    int
	work     int
	isFull   atomic.Bool
}

// threads is what a state stands for.
type threads struct {
	next   string // the instructions that follow, ascending, as uvarints
	before rune   // like the previous character as far as anchors can tell; -1 at the beginning
}

// newAutomaton returns an automaton for a sequence that must match a whole string, or nil.
func newAutomaton(parts []*syntax.Regexp) *automaton {
	a := &automaton{known: map[threads]uint32{}}
	if n := len(parts) - 1; n >= 0 && isAnything(parts[n]) {
		a.openEnded = true
		parts = parts[:n]
	}
	var err error
	a.prog, err = syntax.Compile((&syntax.Regexp{Op: syntax.OpConcat, Sub: parts}).Simplify())
	if err != nil || !a.findClasses() {
		return nil
	}
	a.table.Store(new([]atomic.Uint32))
	a.stateOf(threads{encode([]uint32{uint32(a.prog.Start)}), -1})
	return a
}

// findClasses returns false if the program names a surrogate, which package regexp treats in several ways.
func (a *automaton) findClasses() bool {
	bounds := map[rune]bool{0: true, unicode.MaxRune + 1: true}
	divide := func(ranges ...rune) {
		for i, r := range ranges {
			bounds[r+rune(i%2)] = true
		}
	}
	seen := map[*rune]bool{} // repetitions share their ranges
	for _, inst := range a.prog.Inst {
		switch {
		case inst.Op == syntax.InstEmptyWidth:
			a.contexts |= syntax.EmptyOp(inst.Arg)
			divide('\n', '\n', '0', '9', 'A', 'Z', '_', '_', 'a', 'z')
		case len(inst.Rune) == 1 && !utf8.ValidRune(inst.Rune[0]):
			return false
		case len(inst.Rune) == 1:
			for _, r := range casesOf(inst.Rune[0], syntax.Flags(inst.Arg)) {
				divide(r, r)
			}
		case len(inst.Rune) > 1 && !seen[&inst.Rune[0]]:
			seen[&inst.Rune[0]] = true
			divide(inst.Rune...)
		}
	}
	a.bounds = slices.Sorted(maps.Keys(bounds))
	a.bounds = slices.Clone(a.bounds[:min(len(a.bounds), maxClasses)])
	for r := range a.ascii {
		a.ascii[r] = uint8(a.classOf(rune(r)))
	}
	return true
}

func (a *automaton) classOf(r rune) uint32 {
	next, _ := slices.BinarySearch(a.bounds, r+1)
	return uint32(next - 1)
}

// match reports whether s matches. ok is false if that needs more states or classes than the automaton may have.
func (a *automaton) match(s string) (matches, ok bool) {
	table := *a.table.Load()
	end := uint32(len(a.bounds) - 1)
	state := firstState
	for i := 0; state >= firstState; {
		class := end
		if i < len(s) && s[i] < utf8.RuneSelf {
			class = uint32(a.ascii[s[i]])
			i++
		} else if i < len(s) {
			r, size := utf8.DecodeRuneInString(s[i:])
			i += size
			class = a.classOf(r)
			if class == end {
				return false, false
			}
		}
		next := table[state+class].Load()
		if next == notBuilt {
			next = a.build(state, class)
			table = *a.table.Load()
		}
		state = next
	}
	return state == accepted, state != notBuilt
}

// build returns the state after a class, and enters it into the table. It returns notBuilt at the limits.
func (a *automaton) build(state, class uint32) uint32 {
	if a.isFull.Load() {
		return notBuilt
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	char := a.bounds[class]
	if int(class) == len(a.bounds)-1 {
		char = -1
	}
	next := a.step(a.states[int(state-firstState)/len(a.bounds)], char)
	(*a.table.Load())[state+class].Store(next)
	if a.bytes > maxAutomatonBytes || a.work > maxAutomatonWork {
		a.isFull.Store(true)
	}
	return next
}

// step advances all threads by a character, which is -1 at the end of the text.
func (a *automaton) step(from threads, char rune) uint32 {
	context := syntax.EmptyOpContext(from.before, char)
	visited := storage.NewBitmap(len(a.prog.Inst))
	var next []uint32
	for open := decode(from.next); len(open) > 0; {
		pc := int(open[len(open)-1])
		open = open[:len(open)-1]
		if visited.Has(pc) {
			continue
		}
		visited.Set(pc)
		a.work++
		switch inst := &a.prog.Inst[pc]; inst.Op {
		case syntax.InstMatch:
			if a.openEnded || char < 0 {
				return accepted
			}
		case syntax.InstAlt, syntax.InstAltMatch:
			open = append(open, inst.Out, inst.Arg)
		case syntax.InstNop, syntax.InstCapture:
			open = append(open, inst.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(inst.Arg)&^context == 0 {
				open = append(open, inst.Out)
			}
		case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
			if char >= 0 && inst.MatchRune(char) {
				next = append(next, inst.Out)
			}
		}
	}
	if len(next) == 0 {
		return rejected
	}
	return a.stateOf(threads{encode(next), a.likeOf(char)})
}

// likeOf returns one character for all that the program's anchors cannot tell apart.
func (a *automaton) likeOf(char rune) rune {
	switch {
	case char == '\n' && a.contexts&syntax.EmptyBeginLine != 0:
		return '\n'
	case syntax.IsWordChar(char) && a.contexts&(syntax.EmptyWordBoundary|syntax.EmptyNoWordBoundary) != 0:
		return 'a'
	}
	return ' '
}

// stateOf returns the state of some threads, and adds it if it is new.
func (a *automaton) stateOf(t threads) uint32 {
	if state, ok := a.known[t]; ok {
		return state
	}
	state := firstState + uint32(len(a.states)*len(a.bounds))
	a.known[t] = state
	a.states = append(a.states, t)
	a.bytes += 96 + len(t.next) + 8*len(a.bounds) // the table may be twice as large as needed
	table := *a.table.Load()
	if size := int(state) + len(a.bounds); size > len(table) {
		larger := make([]atomic.Uint32, 2*size)
		for i := range table {
			larger[i].Store(table[i].Load())
		}
		a.table.Store(&larger)
	}
	return state
}

func encode(instructions []uint32) string {
	slices.Sort(instructions)
	var text []byte
	for _, pc := range slices.Compact(instructions) {
		text = binary.AppendUvarint(text, uint64(pc))
	}
	return string(text)
}

func decode(text string) (instructions []uint32) {
	for rest := []byte(text); len(rest) > 0; {
		pc, n := binary.Uvarint(rest)
		instructions = append(instructions, uint32(pc))
		rest = rest[n:]
	}
	return instructions
}
