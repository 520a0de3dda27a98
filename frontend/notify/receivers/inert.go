package receivers

import (
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/net/publicsuffix"
)

// Slack parses no plain text, but pages travel on by mail, SMS and other chats, whose apps find links and mentions in
// any text. So inert puts brackets into what they would find. People paste names into searches, so it leaves
// everything else as it is, and adds nothing invisible.

var (
	wwwHost = regexp.MustCompile(`(?i)\b(www)\.`)
	// hostWithPath matches a dotted name with a path. Its groups are the name up to its last dot, the last label, and
	// the port with the slash.
	hostWithPath = regexp.MustCompile(`([\pL\pN_.-]*[\pL\pN_-])\.([\pL\pN_-]+)((?::\d+)?/)`)
	ipv4         = regexp.MustCompile(`\d+\.\d+\.\d+\.\d+$`)
	// nameEnd matches the end of a name such as shop.v1.Cart/AddItem or reviews.shop:9080/*, from its last label on.
	nameEnd = regexp.MustCompile(`^([A-Z]\w+/[A-Za-z]\w*|[\w-]+:\d+/\*)[.,:;)\]}'"”\x60]*(\s|$)`)
	// commonDomain matches the top-level domains that nameEnd would take for services.
	commonDomain = regexp.MustCompile(`(?i)^(com|net|org)$`)
	// mailDomain matches the domain of a mail address, and has its last label in a group.
	mailDomain = regexp.MustCompile(`@(?:[\pL\pN_-]+\.)+([\pL\pN-]+)`)
	// mention matches an @ or a # that begins a word, unlike those of Cart#show and /users/@me.
	mention = regexp.MustCompile(`(^|[^\pL\pN/])([@#])(\pL)`)
	// broadcast matches the mentions of many people that mention leaves in a path.
	broadcast = regexp.MustCompile(`(?i)/@(channel|here|everyone)\b`)
	// unlistedDomain matches the top-level domains that apps know, but publicsuffix may not: those of countries, the
	// reserved ones, and those outside ASCII.
	unlistedDomain = regexp.MustCompile(`^([a-z]{2}|test|example|invalid)$|[^[:ascii:]]`)
)

// inert returns a text in which an app finds no URL and no mention. It also drops the characters that change the
// direction of a text or that cannot be printed, and the end of a very long text, on which the patterns are slow.
func inert(text string) string {
	text = strings.Map(func(r rune) rune {
		if r != '\n' && r != '\t' && unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return -1
		}
		return r
	}, text)
	text = Cut(text, maxTextBytes)
	text = strings.ReplaceAll(text, "://", "[:]//")
	text = wwwHost.ReplaceAllString(text, "$1[.]")
	text = breakHosts(text)
	text = mailDomain.ReplaceAllStringFunc(text, func(domain string) string {
		if isTopLevelDomain(mailDomain.FindStringSubmatch(domain)[1]) {
			return "[@]" + domain[1:]
		}
		return domain
	})
	text = broadcast.ReplaceAllString(text, "/[@]$1")
	return mention.ReplaceAllString(text, "$1[$2]$3")
}

// breakHosts puts brackets around the last dot of each public host that has a path.
func breakHosts(text string) string {
	var out strings.Builder
	written := 0
	for _, at := range hostWithPath.FindAllStringSubmatchIndex(text, -1) {
		start := at[0]
		dot := at[3]
		label := text[at[4]:at[5]]
		isPublic := isTopLevelDomain(label) || ipv4.MatchString(text[start:at[5]])
		isName := nameEnd.MatchString(text[dot+1:]) && !commonDomain.MatchString(label)
		if isPublic && !isName && !endsInPath(text[:start]) {
			out.WriteString(text[written:dot] + "[.]")
			written = dot + 1
		}
	}
	return out.String() + text[written:]
}

// endsInPath reports whether what follows a text is a segment of a path, as in /apis/networking.k8s.io/v1.
func endsInPath(text string) bool {
	before, found := strings.CutSuffix(text, "/")
	return found && !strings.HasSuffix(before, "/") && !strings.HasSuffix(before, ":")
}

func isTopLevelDomain(label string) bool {
	label = strings.ToLower(label)
	_, isListed := publicsuffix.PublicSuffix("a." + label)
	return isListed || unlistedDomain.MatchString(label)
}
