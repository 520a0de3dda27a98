package traceql

// Operator precedence levels, from lowest to highest. As in Tempo, `&&` and `||` have the same precedence:
// `a || b && c` is `(a || b) && c`.
const (
	levelNone = iota
	levelLogic
	levelCompare
	levelAdd
	levelUnary
	levelMul
	levelPow
)

// operators maps each operator symbol to its precedence and its two meanings: between fields or numbers,
// and between spansets. OpNone means that the symbol is invalid in that position.
var operators = map[string]struct {
	level          int
	field, spanset Op
}{
	"&&":  {levelLogic, OpAnd, OpAnd},
	"||":  {levelLogic, OpOr, OpOr},
	"=":   {levelCompare, OpEqual, OpNone},
	"!=":  {levelCompare, OpNotEqual, OpNone},
	"=~":  {levelCompare, OpRegex, OpNone},
	"!~":  {levelCompare, OpNotRegex, OpNotSibling},
	">":   {levelCompare, OpGreater, OpChild},
	">=":  {levelCompare, OpGreaterEqual, OpNone},
	"<":   {levelCompare, OpLess, OpParent},
	"<=":  {levelCompare, OpLessEqual, OpNone},
	">>":  {levelCompare, OpNone, OpDescendant},
	"<<":  {levelCompare, OpNone, OpAncestor},
	"~":   {levelCompare, OpNone, OpSibling},
	"!>":  {levelCompare, OpNone, OpNotChild},
	"!<":  {levelCompare, OpNone, OpNotParent},
	"!>>": {levelCompare, OpNone, OpNotDescendant},
	"!<<": {levelCompare, OpNone, OpNotAncestor},
	"&>":  {levelCompare, OpNone, OpUnionChild},
	"&<":  {levelCompare, OpNone, OpUnionParent},
	"&>>": {levelCompare, OpNone, OpUnionDescendant},
	"&<<": {levelCompare, OpNone, OpUnionAncestor},
	"&~":  {levelCompare, OpNone, OpUnionSibling},
	"+":   {levelAdd, OpAdd, OpNone},
	"-":   {levelAdd, OpSub, OpNone},
	"*":   {levelMul, OpMul, OpNone},
	"/":   {levelMul, OpDiv, OpNone},
	"%":   {levelMul, OpMod, OpNone},
	"^":   {levelPow, OpPow, OpNone},
}

// symbols maps each operator to its symbol.
var symbols = func() (s [OpUnionSibling + 1]string) {
	for text, o := range operators {
		s[o.field], s[o.spanset] = text, text
	}
	s[OpNone], s[OpNot] = "", "!"
	return s
}()

func (o Op) String() string { return symbols[o] }

func (o Op) level() int { return operators[symbols[o]].level }

func (o Op) compares() bool { return o >= OpEqual && o <= OpLessEqual }

func (o Op) calculates() bool { return o >= OpAdd && o <= OpPow }

// mistakes maps operators of other languages to a hint about the TraceQL equivalent.
var mistakes = map[string]string{
	"==":       "equality is `=`",
	"===":      "equality is `=`",
	"<>":       "inequality is `!=`",
	"~=":       "a regular expression is matched with `=~`",
	"&":        "both conditions: `&&`",
	"and":      "both conditions: `&&`",
	"or":       "either condition: `||`",
	"not":      "the opposite is `!`, as in `!(…)`",
	"in":       "to match one of several values, use `=~ \"a|b\"`",
	"like":     "to match a substring, use `=~ \".*part.*\"`",
	"contains": "to match a substring, use `=~ \".*part.*\"`",
	"where":    "conditions go in braces: `{ … }`",
	"null":     "a missing value is `nil`",
	"limit":    "a limit follows an order: `order by start limit 10`",
}
