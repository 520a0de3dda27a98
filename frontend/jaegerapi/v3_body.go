package jaegerapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/clewtrace/clew/frontend"
)

// v3Values returns the parameters of a v3 search. A POST request has them in a JSON body, which is
// converted to the URL parameters of the same GET request.
func (a *api) v3Values(r *http.Request) (url.Values, error) {
	if r.Method != http.MethodPost {
		return r.URL.Query(), nil
	}
	most := int64(a.cfg.MaxURLBytes)
	body, err := io.ReadAll(io.LimitReader(r.Body, most+1))
	if err != nil {
		return nil, frontend.BadParam("body", "%s", err)
	}
	if int64(len(body)) > most {
		return nil, &frontend.Error{Code: http.StatusRequestEntityTooLarge, Msg: fmt.Sprintf("the body is too long: at most %d bytes are accepted (frontend.max_url_bytes)", most)}
	}
	v := url.Values{}
	if err := flatten(v, "", body); err != nil {
		return nil, frontend.BadParam("body", `want JSON such as {"query":{"startTimeMin":"2026-01-02T15:04:05Z"}}: %s`, err)
	}
	return v, nil
}

// flatten sets a parameter for each member of a JSON object. Members that are JSON in a URL too, such as
// the filter, stay JSON.
func flatten(v url.Values, prefix string, object []byte) error {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(object, &members); err != nil {
		return err
	}
	for name, raw := range members {
		name = prefix + name
		if name == "query" || name == "query.pagination" {
			if err := flatten(v, name+".", raw); err != nil {
				return err
			}
			continue
		}
		var text string // stays empty for null
		if json.Unmarshal(raw, &text) != nil {
			text = string(raw)
		}
		v.Set(name, text)
	}
	return nil
}
