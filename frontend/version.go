package frontend

import "encoding/json"

// JaegerVersion returns the JSON that Jaeger's server writes into its UI page after `const JAEGER_VERSION
// = `. It is safe inside a script or a comment. Programs such as Kiali read it from the page, up to the
// semicolon.
func JaegerVersion(version string) []byte {
	b, err := json.Marshal(struct {
		Commit  string `json:"gitCommit"`
		Version string `json:"gitVersion"`
		Built   string `json:"buildDate"`
	}{Version: version})
	if err != nil {
		panic(err) // strings always marshal
	}
	return b
}
