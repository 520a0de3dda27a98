package strict

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Params checks that each parameter in the URL of a request is one of known, and is given once. Ignoring one
// such as dryRun would destroy what the sender wanted to keep.
func Params(r *http.Request, known ...string) error {
	v, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return errors.New("the parameters in the URL are malformed")
	}
	return checkParams(v, known)
}

// OnlyParams is like Params, for a request that takes no body. It accepts the empty JSON that some clients always
// send.
func OnlyParams(r *http.Request, known ...string) error {
	const longestEmpty = 64
	body, err := io.ReadAll(io.LimitReader(r.Body, longestEmpty+1))
	if err != nil {
		return fmt.Errorf("read the body: %w", err)
	}
	text := string(bytes.Join(bytes.Fields(body), nil))
	if len(body) > longestEmpty || text != "" && text != "{}" && text != "null" {
		return errors.New("this request takes no body")
	}
	return Params(r, known...)
}

// Form is like Params, for a request whose parameters may also be in a form. It fills r.Form.
func Form(r *http.Request, known ...string) error {
	if r.ParseForm() != nil {
		return errors.New("the parameters are malformed or too long")
	}
	const inMemory = 1 << 20
	err := r.ParseMultipartForm(inMemory)
	if err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return errors.New("the form is malformed or too long")
	}
	return checkParams(r.Form, known)
}

func checkParams(v url.Values, known []string) error {
	for _, name := range slices.Sorted(maps.Keys(v)) {
		switch {
		case len(known) == 0:
			return errors.New("this request takes no parameters")
		case !slices.Contains(known, name):
			return errors.New("this request takes no parameters other than " + strings.Join(known, ", "))
		case len(v[name]) > 1:
			return fmt.Errorf("parameter %s is given twice", name)
		}
	}
	return nil
}
