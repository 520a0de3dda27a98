package frontend

import "testing"

func TestOrigins(t *testing.T) {
	for entry, valid := range map[string]bool{
		"*": true, "http://localhost:*": true, " https://A.example.com/ ": true, "vscode-file://vscode-app": true,
		"example.com": false, "null": false, "": false, "https://example.com/app": false, "https://a.test, https://b.test": false, "https://*.*.test": false,
	} {
		c := DefaultConfig()
		c.MCPAllowedOrigins = []string{entry}
		if err := c.Validate(); (err == nil) != valid {
			t.Errorf("%q: %v", entry, err)
		}
	}
	if all := (Origins{"*"}); !all.Has("https://any.test") || all.Has("null") || all.Has("") {
		t.Error("* must allow every origin but null")
	}
}
