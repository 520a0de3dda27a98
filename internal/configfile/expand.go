package configfile

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
)

// Variables gives the values of ${NAME}, as os.LookupEnv does. With nil, nothing is expanded.
type Variables func(name string) (value string, ok bool)

// Environment is the Variables of the files that the operator has written for Clew. Never use it for the body of a
// request, a stored object or another program's file: whoever writes those could read the server's secrets.
func Environment(name string) (value string, ok bool) { return os.LookupEnv(name) }

var (
	variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	groupNumber  = regexp.MustCompile(`^\d+$`)
	namedGroup   = regexp.MustCompile(`\(\?P?<(\w+)>`)
	// foreignVariable matches a value that ends in a variable of a shell, Kubernetes, Windows or a template.
	foreignVariable = regexp.MustCompile(`(^|\s)(\$[A-Z_][A-Z0-9_]*|\$[A-Za-z_]+|\$\(\w+\)|%[A-Za-z_]{3,}%|\{\{.*\}\})$`)
)

// errForeignVariable is for a secret. Taken as text, the name of its variable would be the secret.
var errForeignVariable = errors.New("looks like a variable, but only ${NAME} is expanded; write that. " +
	"If this text is the secret itself, put it into a variable")

// expand replaces ${NAME} with the variable NAME. ${NAME:-default} gives the default if NAME is unset or empty. $${
// gives a literal ${, and any other $ is literal. So are the groups of a regular expression: ${1}, and ${name} in a
// text that has (?P<name>…). Variables' values are not expanded again. An unset variable without a default is an error.
func expand(text string, variables Variables) (string, error) {
	if variables == nil || !strings.Contains(text, "${") {
		return text, nil
	}
	groups := map[string]bool{}
	for _, match := range namedGroup.FindAllStringSubmatch(text, -1) {
		groups[match[1]] = true
	}
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(text, "${")
		out.WriteString(before)
		if !found {
			return out.String(), nil
		}
		if strings.HasSuffix(before, "$") {
			out.WriteByte('{')
			text = rest
			continue
		}
		inside, after, closed := strings.Cut(rest, "}")
		switch {
		case !closed:
			return "", errors.New("${ is not closed by }; write $${ for a literal ${")
		case groups[inside], groupNumber.MatchString(inside):
			out.WriteString("${" + inside + "}")
		default:
			value, err := variables.valueOf(inside)
			if err != nil {
				return "", err
			}
			out.WriteString(value)
		}
		text = after
	}
}

// valueOf returns the value for NAME or NAME:-default.
func (v Variables) valueOf(reference string) (string, error) {
	name, fallback, hasFallback := strings.Cut(reference, ":-")
	if !variableName.MatchString(name) { // it may be a part of a password
		return "", errors.New("${…} is not ${NAME} or ${NAME:-default}; write $${ for a literal ${")
	}
	if strings.Contains(fallback, "${") {
		return "", fmt.Errorf("the default of ${%s} holds a variable, which is not expanded", name)
	}
	value, ok := v(name)
	switch {
	case hasFallback && (!ok || value == ""):
		return fallback, nil
	case !ok:
		return "", fmt.Errorf("the environment variable %s is not set; set it, or write ${%s:-default}", name, name)
	}
	return value, nil
}

// Escape returns the value that stands for a text in a file with variables.
func Escape(text string) string { return strings.ReplaceAll(text, "${", "$${") }
