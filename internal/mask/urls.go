package mask

import (
	"regexp"
	"strings"
)

var (
	// urlLogin reaches to the last @, because a password may have any character. The second form is a login that was cut.
	urlLogin = regexp.MustCompile(`:(?://|\\/\\/)(?:([^\s/:?#"”]*(?::[^\s"”]*)?)@|([^\s/:@]+:[^\s/@]*)…)|(?i:%3A%2F%2F)([^\s/&]+?)%40`)
	// portAndPath matches what urlLogin takes for a login in http://host:80/@me.
	portAndPath = regexp.MustCompile(`^[^:]*:\d{1,5}(?:[/?#,]|$)`)
	// mailHeader matches what bareLogin takes for a login in mailto:ann@example.com.
	mailHeader = regexp.MustCompile(`(?i)^(?:mailto|e?mail|to|from):`)
	// bareLogin matches those of MySQL's driver for Go and of Oracle.
	bareLogin = regexp.MustCompile(`(?:^|[\s"'“(=])([\w.-]+:[^\s/"”][^\s"”]*)@[\w(\[]|:(?:thin|oci):([^\s@]+)@`)
)

// logins hides the user and the password in URLs and in the names of data sources.
func logins(text string) string {
	if !strings.ContainsAny(text, "@%"+ellipsis) {
		return text
	}
	text = replaceGroup(urlLogin, text, func(_, login, _ string) string {
		if portAndPath.MatchString(login) {
			return login
		}
		return Hidden
	})
	return replaceGroup(bareLogin, text, func(_, login, after string) string {
		isImage := strings.HasPrefix(after, "@sha256:")
		if isImage || mailHeader.MatchString(login) || portAndPath.MatchString(login) || strings.Contains(login, Hidden) {
			return login
		}
		return Hidden
	})
}

const (
	parameterName = `[\pL\pN_.%$\[\]-]+`
	// ampersand also has its forms in HTML and in JSON.
	ampersand = `(?:&amp;|&|\\u0026)`
	// parameterValue may have a few spaces, if another parameter follows.
	parameterValue = `[^\s&”]*(?:(?: [^\s&”]+){1,4}&[^\s&”=]+=[^\s&”]*)?`
	moreParameters = `(?:` + ampersand + parameterValue + `)*`
)

var (
	// queryString matches one after a ? or a #, one that has several parameters, and one without names after a path.
	queryString = regexp.MustCompile(`[?#&](` + parameterName + `=` + parameterValue + moreParameters + `)|(` +
		parameterName + `=[^\s&”?]*` + ampersand + parameterName + `=` + parameterValue + moreParameters + `)|/[\w.~{}-]*\?(\w` + parameterValue + moreParameters + `)`)
	namedParameter = regexp.MustCompile(`^(?:amp;)?` + parameterName + `=`)
	// encodedParameter matches one in a URL that is itself a value. Its value includes the parameters after it.
	encodedParameter = regexp.MustCompile(`(?i)\w%(?:25)?3D([^\s&”]+)`)
)

// queries hides the values of query strings and of fragments.
func queries(text string) string {
	if !strings.ContainsAny(text, `?#&\`) {
		return text
	}
	return replaceGroup(queryString, text, func(_, query, _ string) string { return parameters(query) })
}

// parameters hides the values of a query string, and the parameters that have no name.
func parameters(query string) string {
	all := strings.Split(query, "&")
	for i, p := range all {
		name := namedParameter.FindString(p)
		if name != "" && strings.HasPrefix(p[len(name):], "=") { // the padding of base64
			name = ""
		}
		all[i] = name + hide(p[len(name):])
	}
	return strings.Join(all, "&")
}

func encodedQueries(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	return replaceGroup(encodedParameter, text, func(_, value, _ string) string { return hide(value) })
}
