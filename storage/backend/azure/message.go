package azure

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
)

// noise matches the parts of Azure's texts that differ for each request, or that repeat the whole request.
var noise = regexp.MustCompile(`(?s)\s(RequestId:|(Server used following s|S)tring to sign).*`)

// messageOf returns Azure's explanation of an error response, with its details, such as the name of a header
// that it refuses. The text is one line without credentials, and is empty if the response has no explanation.
func messageOf(res *http.Response) string {
	var document struct {
		XMLName  xml.Name `xml:"Error"`
		Elements []struct {
			XMLName xml.Name
			Text    string `xml:",chardata"`
		} `xml:",any"`
	}
	body, err := runtime.Payload(res)
	if err != nil || xml.Unmarshal(body, &document) != nil {
		return ""
	}
	var parts []string
	for _, e := range document.Elements {
		text := noise.ReplaceAllString(withoutCredentials(e.Text, res.Request), "")
		text = strings.TrimSuffix(strings.Join(strings.Fields(text), " "), ".")
		switch name := e.XMLName.Local; {
		case name == "Code" || text == "":
		case name == "Message":
			parts = append(parts, text)
		default:
			parts = append(parts, name+": "+text)
		}
	}
	return fmt.Sprintf("%.600s", strings.Join(parts, "; "))
}

// withoutCredentials hides the signature or token of a request in a text. Azure quotes those that it refuses.
func withoutCredentials(text string, r *http.Request) string {
	authorization := r.Header.Get("Authorization") // "SharedKey ACCOUNT:SIGNATURE" or "Bearer TOKEN"
	signature := r.URL.Query().Get("sig")
	for _, secret := range []string{
		authorization[strings.LastIndexAny(authorization, " :")+1:],
		signature, url.QueryEscape(signature), strings.ReplaceAll(signature, " ", "+"),
	} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "<secret>")
		}
	}
	return text
}
