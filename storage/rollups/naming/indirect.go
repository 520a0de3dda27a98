package naming

import (
	"regexp"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
)

// This file finds the peers that only a proxy's route or the connection string of a database names.

// Unnamed is the Upstream of a proxy that has passed a call on, but does not say to whom.
const Unnamed = "*"

func upstreamOf(v storage.Value) string {
	if StringOf(v) == "" {
		return ""
	}
	if name := dialect.CalleeIn(v.Text); name != "" {
		return name
	}
	return Unnamed
}

// The values of Reply.
const (
	OwnReply   = "own" // the proxy has answered for a reason of its own
	OtherReply = "other"
)

func replyOf(v storage.Value) string {
	switch {
	case StringOf(v) == "":
		return ""
	case dialect.IsOwnReply(v.Text):
		return OwnReply
	}
	return OtherReply
}

// ShortForms returns a name and its beginnings, such as details for details.shop.svc.
func ShortForms(name string) (forms []string) {
	for i := 1; i < len(name); i++ {
		if strings.IndexByte("._-", name[i]) >= 0 {
			forms = append(forms, name[:i])
		}
	}
	return append(forms, name)
}

// PrefersUpstream reports whether the Upstream of a call names its peer, and not its URLHost. The URL of a gateway has the
// site's own name, but that of a sidecar has what the application has called the same peer.
func PrefersUpstream(upstream, urlHost string) bool {
	if upstream == "" || upstream == Unnamed {
		return false
	}
	rest, isShortForm := strings.CutPrefix(upstream, urlHost)
	return urlHost == "" || !isShortForm || rest != "" && strings.IndexByte("._-", rest[0]) < 0
}

// dialectKeys returns the attributes from which dialects read one of the conventions. They are for readers of spans as they
// were sent, because the graph reads through the dialects.
func dialectKeys(key string) (keys []string) {
	for _, m := range dialect.Current().Giving(storage.Field{Of: storage.OfSpan, Key: key}) {
		if m.Key != "" {
			keys = append(keys, m.Key)
		}
	}
	return keys
}

// AnyHostPattern is for DataSourcePattern.
const AnyHostPattern = `[a-z0-9_][a-z0-9._-]*`

// DataSourcePattern matches the connection strings whose host matches a pattern: URLs, those of Oracle's driver, and lists of
// keys and values. It matches none in which the host could be a part of a password.
func DataSourcePattern(host string) string {
	const (
		beforeInURL  = `(?:[a-z0-9:+._-]+://(?:[^/?#;]*@)?|jdbc:oracle:[^?]*@(?://)?)`
		afterInURL   = `(?:(?::[0-9]+)?(?:[/?;,\\][^@]*)?|:[0-9]+:\w+)`
		beforeInList = `(?:[^'"{:]*[; ])?(?:server|host|data source) *= *(?:tcp:)?`
		afterInList  = `(?:(?::[0-9]|[;,\\ ]).*)?`
	)
	return `(?i)` + beforeInURL + host + afterInURL + `|` + beforeInList + host + afterInList
}

var dataSource = regexp.MustCompile(`^(?:` + DataSourcePattern(`(`+AnyHostPattern+`)`) + `)$`)

// dataSourceOf returns the host in a connection string, unless it is local.
func dataSourceOf(v storage.Value) string {
	found := dataSource.FindStringSubmatch(StringOf(v))
	if found == nil || IsLocal(found[1]+found[2]) {
		return ""
	}
	return strings.ToLower(found[1] + found[2])
}
