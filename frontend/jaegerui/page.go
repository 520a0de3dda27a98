package jaegerui

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/configfile"
)

// The placeholders that Jaeger's server replaces in the page.
var (
	configPlaceholder  = regexp.MustCompile(`JAEGER_CONFIG *= *DEFAULT_CONFIG;`)
	scriptPlaceholder  = regexp.MustCompile(`(?m)^\s*// JAEGER_CONFIG_JS.*\n.*\n`)
	versionPlaceholder = regexp.MustCompile(`JAEGER_VERSION *= *DEFAULT_VERSION;`)
	backendPlaceholder = regexp.MustCompile(`JAEGER_(BACKEND|STORAGE)_CAPABILITIES *= *DEFAULT_(?:BACKEND|STORAGE)_CAPABILITIES;`)
	basePlaceholder    = regexp.MustCompile(`<base +href="/" +data-inject-target="BASE_URL" */?>`)
)

// defaultConfig enables the optional UI features that Clew supports.
const defaultConfig = `{"archiveEnabled":true,"dependencies":{"menuEnabled":true},"monitor":{"menuEnabled":true}}`

// capabilities tells the UI which features the backend supports.
const capabilities = `{"archiveStorage":true,"metricsStorage":true,"searchWithoutServiceName":true,"aiAssistant":false}`

// page is the UI's index page with every placeholder replaced except the base URL.
type page struct{ html []byte }

// newPage inserts the configuration and the version into the index page. file is the name of the
// configuration file, or empty if there is none, and config is its content.
func newPage(index []byte, file string, config []byte, version string) (*page, error) {
	if !configPlaceholder.Match(index) && !scriptPlaceholder.Match(index) && !versionPlaceholder.Match(index) {
		return nil, errors.New("ui.path: index.html has none of the marks of the Jaeger UI: is it a build of packages/jaeger-ui?")
	}
	replace := func(mark *regexp.Regexp, with string) {
		index = mark.ReplaceAllFunc(index, func([]byte) []byte { return []byte(with) })
	}
	switch ext := strings.ToLower(filepath.Ext(file)); {
	case file == "":
		replace(configPlaceholder, "JAEGER_CONFIG = "+defaultConfig+";")
	case ext == ".json":
		object, err := scriptJSON(config)
		if err != nil {
			return nil, fmt.Errorf("ui.config_file: %s: %w", file, err)
		}
		replace(configPlaceholder, "JAEGER_CONFIG = "+object+";")
	case ext == ".js":
		if !bytes.Contains(config, []byte("UIConfig")) {
			return nil, fmt.Errorf("ui.config_file: %s defines no function UIConfig", file)
		}
		if bytes.Contains(bytes.ToLower(config), []byte("</script")) {
			return nil, fmt.Errorf("ui.config_file: %s contains </script>, which would end it", file)
		}
		replace(scriptPlaceholder, string(config)+"\n")
	default:
		return nil, fmt.Errorf("ui.config_file: %s is neither .json nor .js", file)
	}
	replace(versionPlaceholder, "JAEGER_VERSION = "+string(frontend.JaegerVersion(version))+";")
	index = backendPlaceholder.ReplaceAll(index, []byte("JAEGER_${1}_CAPABILITIES = "+capabilities+";"))
	return &page{index}, nil
}

// scriptJSON escapes a JSON object for embedding in a script element.
func scriptJSON(b []byte) (string, error) {
	b, err := configfile.JSON(b)
	if err == nil {
		err = json.Unmarshal(b, new(map[string]json.RawMessage))
	}
	if err != nil {
		return "", fmt.Errorf("want a JSON object: %w", err)
	}
	var out bytes.Buffer
	json.HTMLEscape(&out, b)
	return out.String(), nil
}

// withBase returns the page for a base path. Older UI builds read the base from a tag, and newer builds
// detect it.
func (p *page) withBase(href string) []byte {
	tag := []byte(`<base href="` + html.EscapeString(href) + `" />`)
	return basePlaceholder.ReplaceAllFunc(p.html, func([]byte) []byte { return tag })
}
