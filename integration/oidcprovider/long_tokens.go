package main

import (
	"crypto/rand"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
)

// withLongTokens adds n characters to the access and refresh tokens that a provider issues, and removes them from
// requests. The tokens of Entra ID have more than a thousand.
func withLongTokens(provider http.Handler, n int) http.Handler {
	if n == 0 {
		return provider
	}
	var padding string
	for len(padding) < n {
		padding += rand.Text()
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the provider refuses a part of it
		r.Body = io.NopCloser(strings.NewReader(strings.ReplaceAll(string(body), padding, "")))
		if credentials, ok := strings.CutSuffix(r.Header.Get("Authorization"), padding); ok {
			r.Header.Set("Authorization", credentials)
		}
		answer := httptest.NewRecorder()
		provider.ServeHTTP(answer, r)
		maps.Copy(w.Header(), answer.Header())
		w.WriteHeader(answer.Code)
		var tokens map[string]any
		if json.Unmarshal(answer.Body.Bytes(), &tokens) != nil {
			_, _ = answer.Body.WriteTo(w)
			return
		}
		for _, name := range []string{"access_token", "refresh_token"} {
			if token, ok := tokens[name].(string); ok {
				tokens[name] = token + padding
			}
		}
		_ = json.NewEncoder(w).Encode(tokens)
	})
}
