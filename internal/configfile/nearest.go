package configfile

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/clewtrace/clew/internal/spelling"
)

var keyCharacters = regexp.MustCompile(`^[\pL\pN_.*/-]+$`) // with a bound, it would take longer to compile than Clew takes to start

// isPlainKey reports whether errors may quote a key. After a missing space or colon, as in {token:abc}, a key includes
// its value.
func isPlainKey(key string) bool {
	return utf8.RuneCountInString(key) <= 200 && keyCharacters.MatchString(key)
}

func shown(key string) string {
	if isPlainKey(key) {
		return key
	}
	return "…"
}

// UnknownKey returns the message for a key that is none of the valid ones.
func UnknownKey(key string, valid []string) string { return unknownKey("", key, valid, nil) }

// unknownKey is UnknownKey for the section with a prefix, which is empty or ends with a dot. all may have the whole
// keys of all sections.
func unknownKey(prefix, name string, valid, all []string) string {
	choices := "valid keys are " + strings.Join(valid, ", ")
	if !isPlainKey(name) {
		return "unknown key, or no space after its colon; " + choices
	}
	if near := nearestName(name, valid); near != "" {
		choices = "did you mean " + prefix + near + "?"
	} else if near := nearestKey(prefix+name, all); near != "" {
		choices = "did you mean " + near + "?"
	}
	return fmt.Sprintf("unknown key %s%s; %s", prefix, name, choices)
}

// nearestName returns the name that is most like a misspelt one, or "" if none is close.
func nearestName(name string, names []string) (best string) {
	least := max(len(name)/3+1, 2)
	for _, other := range names {
		d := spelling.Distance(name, other, least)
		if len(name) > 3 && (strings.HasPrefix(other, name) || strings.HasPrefix(name, other)) {
			d = min(d, 1)
		}
		if d < least {
			best = other
			least = d
		}
	}
	return best
}

// nearestKey returns the key with the same name in another section, or else a similar key, or "".
func nearestKey(key string, keys []string) string {
	name := "." + key[strings.LastIndexByte(key, '.')+1:]
	var namesakes []string
	for _, other := range keys {
		if strings.HasSuffix("."+other, name) {
			namesakes = append(namesakes, other)
		}
	}
	return cmp.Or(closest(key, namesakes, 1<<10), closest(key, keys, len(key)/4+1))
}

// closest returns the key with the smallest edit distance below a limit, or "".
func closest(key string, keys []string, limit int) (best string) {
	for _, other := range keys {
		if d := spelling.Distance(key, other, limit); d < limit {
			best = other
			limit = d
		}
	}
	return best
}
