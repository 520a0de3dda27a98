package origin

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// These match errors in lower case.
var (
	storePort = regexp.MustCompile(`(:|\bport[ =])(` + anyOf(slices.Sorted(maps.Values(naming.DefaultPorts))) + `)\b`)
	storeName = regexp.MustCompile(`sql|jdbc|database|` + anyOf(slices.Sorted(maps.Keys(naming.DefaultPorts))))
	// namedHost has a group for each way to name a host. A name and a number alone may be a line of a source file.
	namedHost = regexp.MustCompile(strings.ReplaceAll(
		`(?:://(?:[^@/\s]*@)?|host=['"]?|enotfound |hostexception: )HOST|lookup HOST(?: on |:)|\bto HOST:\d|HOST/[\d.]+:\d`,
		"HOST", `([a-z][\w.-]*)`))
)

func anyOf(texts []string) string {
	for i := range texts {
		texts[i] = regexp.QuoteMeta(texts[i])
	}
	return strings.Join(texts, "|")
}

// NamesOtherPeer reports whether an error is about a database, or about a host that does not seem to be a service's. It is
// then no evidence against that service. An IP address, a local host or a gateway may stand for any service.
func NamesOtherPeer(words, service string) bool {
	words = strings.ToLower(words)
	service = strings.ToLower(service)
	mayBeStore := storeName.MatchString(service)
	if storePort.MatchString(words) {
		return !mayBeStore
	}
	isOther := storeName.MatchString(words) && !mayBeStore
	for _, groups := range namedHost.FindAllStringSubmatch(words, -1) {
		host := strings.Join(groups[1:], "")
		if strings.Contains(service, firstWord(host)) || strings.Contains(host, firstWord(service)) {
			return false
		}
		label, _, _ := strings.Cut(host, ".")
		isOther = isOther || !naming.IsLocal(host) && !dialect.NamesGateway(label)
	}
	return isOther
}

func firstWord(name string) string {
	if end := strings.IndexFunc(name, func(r rune) bool { return !unicode.IsLetter(r) }); end >= 0 {
		return name[:end]
	}
	return name
}
