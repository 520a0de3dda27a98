package mask

import (
	"regexp"
	"strings"
)

// mailAddress also matches one that is escaped for a URL or for JSON, and one whose domain was cut.
var mailAddress = regexp.MustCompile(`((?:"[^"\n@]{1,64}"|[\pL\pN_][\pL\pM\pN._%+'’-]*)(?:@|＠|%(?:25)?40|\\u0040|&#64;)` +
	`(?:(?:[\pL\pM\pN%_-]+(?:\.|%2[Ee]))+(?:xn--[a-z0-9-]+|[\pL\pM]{2,})|[\pL\pN.-]*…|localhost\b|\[[\d.]+\]))`)

func mailAddresses(text string) string {
	if !strings.ContainsAny(text, `@＠%\&`) {
		return text
	}
	return hideGroup(mailAddress, text)
}

var (
	// number matches digits in groups, as phone numbers have them.
	number = regexp.MustCompile(`((?:\+ ?|%2[Bb]|\(\+?)?\d+(?:(?:\) ?|[ \x{a0}]?[(/‐‑–-][ \x{a0}]?|[ \x{a0}.]|%20)\d+)*)`)
	// The forms of phone numbers match their digits, with a - for each separator.
	international = regexp.MustCompile(`^(?:\+|00)[1-9](?:-?\d){7,}`)
	national      = regexp.MustCompile(`^0[1-9](?:-?\d){7,}|^(?:1-)?[2-9]\d\d-\d{3}-\d{4}(?:-|$)|^(?:\d\d-\d{4,5}|1[3-9]\d-\d{4})-\d{4}$|^[6-9]\d{4}-\d{5}$`)
	paymentCard   = regexp.MustCompile(`^[2-6]\d{3}(?:-\d{4}){3}$`)
	// recipient matches the words after which any number is a phone's.
	recipient = regexp.MustCompile(`(?i)\b(?:sms|text|otp|code) (?:message )?(?:sent )?(?:to|for) $|` +
		`(?:phone|mobile|\b(?:the|to|from)['"]?) (?:number|no\.?):? ['"]?$`)
	// notAPhone matches dates and network addresses.
	notAPhone  = regexp.MustCompile(`^\d\d[./-]\d\d[./-]\d{4}\b|^\d{1,3}(?:\.\d{1,3}){3}(?:$|[ /])`)
	separators = regexp.MustCompile(`(?:%20|[^\d+])+`)
	plusSigns  = strings.NewReplacer("%2B", "+", "%2b", "+", "+ ", "+")
)

const minPhoneDigits = 8

// phoneNumbers hides those that their form tells from other numbers. A bare run of digits needs a +, a leading 0,
// or words that announce it.
func phoneNumbers(text string) string {
	if count(text, isDigit) < minPhoneDigits {
		return text
	}
	return replaceGroup(number, text, func(before, found, after string) string {
		isTime := byteAt(after, 0) == ':' && isDigit(byteAt(after, 1))
		if len(found) < minPhoneDigits || isWordByte(byteAt(after, 0)) || isTime {
			return found
		}
		// A version such as 1.2.3+20260105 and the seconds of a time follow a digit.
		isInWord := isNameByte(lastByte(before)) && isDigit(found[0]) || isDigit(lastByte(strings.TrimSuffix(before, ":")))
		if !isInWord && (isPhone(found) || recipient.MatchString(before[max(len(before)-maxPhoneBytes, 0):])) {
			return Hidden
		}
		// It may follow another number, as in "error 21211 0151 1234567".
		for i := 1; i < len(found); i++ {
			if found[i-1] == ' ' && isPhone(found[i:min(len(found), i+maxPhoneBytes)]) {
				return found[:i] + Hidden
			}
		}
		return found
	})
}

const maxPhoneBytes = 24

func isPhone(found string) bool {
	if notAPhone.MatchString(found) {
		return false
	}
	digits := strings.TrimPrefix(separators.ReplaceAllString(plusSigns.Replace(found), "-"), "-")
	isTooLong := len(digits) > 15 && !strings.ContainsAny(digits, "+-") // such as a span ID
	return !isTooLong && (international.MatchString(digits) || national.MatchString(digits) || paymentCard.MatchString(digits))
}

// IsContact reports whether a whole value is a mail address or a phone number.
func IsContact(value string) bool {
	return value != Hidden && phoneNumbers(mailAddresses(strings.TrimSpace(value))) == Hidden
}
