package mask

import (
	"regexp"
	"strings"
)

// rejectedInput matches what the validation of pydantic, Spring, Jackson, Mongoose and Python's HTTP clients quotes.
// It may be a password or a whole form. Each alternative also takes a text that was cut.
var rejectedInput = regexp.MustCompile(`(?s)input_value=(.*?)(?:, input_type=|”|$)|` +
	`rejected value \[(.*?)(?:\];|\]?(?:”|$))|` +
	`(?:from String|failed for value) \\?"(.*?)(?:\\?"(?:: | \(| at )|"?(?:”|$))|` +
	`header value:? b?'(.*?)(?:'|”|$)`)

func rejectedInputs(text string) string {
	if !strings.Contains(text, "value") {
		return text
	}
	return hideGroup(rejectedInput, text)
}

// passwordOption matches the short options of curl and of MySQL's programs, in a command line or a list of arguments.
var passwordOption = regexp.MustCompile(`[\s'"](?:-u|--user)['", =]+[^\s:'"”]+:([^\s'"”]+)|\b(?:mysql|mariadb)[^\n”]{0,200}?[\s'"]-p([^\s'"”]+)`)

func passwordOptions(text string) string {
	if !strings.Contains(text, "-u") && !strings.Contains(text, "-p") {
		return text
	}
	return hideGroup(passwordOption, text)
}
