package instrumentation

import (
	"strconv"
	"strings"
)

var (
	// failureEvent is a short name such as "job failed". A sentence is a log line, which may be about anything.
	failureEvent = patternOf(`(?i:(\w+[ .:/-]){0,2}\w*(fail|failed|failure|error|errored|errors))`)
	// denial is such a name that says the opposite, as "no errors" does.
	denial = patternOf(`(?i:(.*[ .:/_-])?(no|not|without|zero|0)[ .:/_-]?(fail|error).*)`)
	// failureState is the value of an attribute such as job.state, and noError that of an attribute for errors that has none.
	failureState = patternOf(`(?i:fail|failed|failure|error|errored|exception|fatal|crashed|dead)`)
	noError      = patternOf(`(?i:|0|0\.0|false|no|none|null|nil|<nil>|undefined|n/a|ok|success|no_?error|_other|\[\]|\{\})`)
	untrue       = patternOf(`(?i:false)`)
)

// A clue is the way in which an attribute speaks of a failure.
type clue int

const (
	noClue      clue = iota
	errorClue        // it holds an error, or counts errors
	successClue      // it is false
	stateClue        // its value is a word for a failure
)

// aboutOthers are words in the keys of settings, of earlier attempts and of errors that were handled.
var aboutOthers = []string{
	"max", "limit", "threshold", "rate", "ratio", "on", "handler", "handled", "retry", "retries", "attempts", "previous", "last", "cache", "flag", "log",
	"ignore", "ignored", "allow", "allowed", "expected",
}

// aboutHandling are the last words in the keys of settings for what to do after a failure, such as "failure_ttl".
var aboutHandling = []string{"policy", "strategy", "mode", "callback", "ttl", "queue", "topic", "url"}

func clueOf(key keyWords) clue {
	switch {
	case key.has(aboutOthers...), key.endsWith(aboutHandling...):
		return noClue
	case key.has("error", "errors", "err", "exception", "failed", "failure"):
		return errorClue
	case key.endsWith("success", "successful", "succeeded", "ok"):
		return successClue
	case key.endsWith("status", "state", "result", "outcome"):
		return stateClue
	}
	return noClue
}

// condition returns the TraceQL condition that an attribute speaks of a failure.
func (c clue) condition(key string) string {
	comparisons := map[clue][]string{
		errorClue:   {"= true", "> 0", "< 0", "!~ " + strconv.Quote(noError.text)},
		successClue: {"= false", untrue.comparison()},
		stateClue:   {failureState.comparison()},
	}[c]
	return "(" + field(key) + " " + strings.Join(comparisons, " || "+field(key)+" ") + ")"
}

// ottl is condition for the Collector. ok says whether it holds for a value.
func (c clue) ottl(key, value string) (condition string, ok bool) {
	switch c {
	case errorClue:
		return isPresent(key) + " and not " + isMatch(attribute(key), noError), !noError.whole.MatchString(value)
	case successClue:
		return isMatch(attribute(key), untrue), untrue.whole.MatchString(value)
	case stateClue:
		return isMatch(attribute(key), failureState), failureState.whole.MatchString(value)
	}
	return "", false
}
