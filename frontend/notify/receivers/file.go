// Package receivers reads the operator's file of receivers and routes, and sends one message to Slack, PagerDuty
// or a webhook. No error of this package contains a secret of the file.
package receivers

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
)

// File is the content of a receivers file. docs/notifications.md describes the keys.
type File struct {
	Receivers []*Receiver `yaml:"receivers"`
	Routes    []Route     `yaml:"routes"`
}

// Receiver is one destination of notifications. It has one of Slack, PagerDuty and Webhook.
type Receiver struct {
	Name      string     `yaml:"name"`
	Slack     *Slack     `yaml:"slack"`
	PagerDuty *PagerDuty `yaml:"pagerduty"`
	Webhook   *Webhook   `yaml:"webhook"`
}

var validName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_-]{0,62}$`)

// Read reads a receivers file and the files that it names. The error lists every mistake.
func Read(path string, multitenancy bool) (*File, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	f := &File{}
	err = configfile.Decode(text, f, configfile.Environment)
	if errors.Is(err, configfile.ErrEmpty) { // it may be being written
		return nil, fmt.Errorf("%s is empty: for no receivers write `receivers: []`", path)
	}
	var written struct {
		Routes []map[string]any `yaml:"routes"`
	}
	if err == nil {
		err = configfile.DecodeForeign(text, &written)
	}
	if err != nil {
		return nil, configfile.In(path, err)
	}
	if slices.Contains(f.Receivers, nil) {
		return nil, fmt.Errorf("%s: receivers: an item is empty", path)
	}
	if len(written.Routes) != len(f.Routes) {
		return nil, fmt.Errorf("%s: routes: an item is empty", path)
	}
	var errs []error
	for i, r := range f.Receivers {
		if !validName.MatchString(r.Name) {
			errs = append(errs, fmt.Errorf("%s: receiver number %d: name: want up to 63 letters, digits, - and _", path, i+1))
		} else if err := f.checkReceiver(r, path); err != nil {
			errs = append(errs, fmt.Errorf("%s: receiver %s: %w", path, r.Name, err))
		}
	}
	for i := range f.Routes {
		if err := cmp.Or(f.checkRoute(&f.Routes[i], multitenancy), checkWritten(written.Routes[i])); err != nil {
			errs = append(errs, fmt.Errorf("%s: route number %d: %w", path, i+1, err))
		}
	}
	return f, errors.Join(errs...)
}

func (f *File) checkReceiver(r *Receiver, path string) error {
	switch {
	case f.Receiver(r.Name) != r:
		return errors.New("it is listed twice")
	case len(r.services()) != 1:
		return errors.New("want exactly one of slack, pagerduty and webhook")
	case !slices.ContainsFunc(f.Routes, func(route Route) bool { return slices.Contains(route.Receivers, r.Name) }):
		return fmt.Errorf("no route names it: to send it everything, write routes: [{receivers: [%s]}]", r.Name)
	}
	if err := r.service().load(path); err != nil {
		return fmt.Errorf("%s: %w", r.Type(), err)
	}
	return nil
}

// Receiver returns the receiver with a name, or nil.
func (f *File) Receiver(name string) *Receiver {
	for _, r := range f.Receivers {
		if r.Name == name {
			return r
		}
	}
	return nil
}

// loadSecret completes the secret of a key from the file that the key with the suffix _file names. from is the
// receivers file.
func loadSecret(secret *setting.Secret, key, file, from string) error {
	if file != "" && *secret != "" {
		return fmt.Errorf("set either %s or %s_file, not both", key, key)
	}
	text := string(*secret)
	if file != "" {
		// The errors leave out the name, which is the secret itself if the two keys were confused.
		located, err := setting.Locate(file, from)
		if err != nil {
			return fmt.Errorf("%s_file: cannot expand ~: use the full path", key)
		}
		content, err := os.ReadFile(located)
		if cause, ok := errors.AsType[*fs.PathError](err); ok {
			return fmt.Errorf("%s_file: %w", key, cause.Err)
		}
		text = bom.Decode(string(content))
	}
	*secret = setting.Secret(strings.TrimSpace(text))
	if file != "" && *secret == "" {
		return fmt.Errorf("%s_file: the file is empty", key)
	}
	return nil
}

// loadURL is loadSecret for the key url.
func loadURL(secret *setting.Secret, file, from string) error {
	if err := loadSecret(secret, "url", file, from); err != nil {
		return err
	}
	u, err := url.Parse(string(*secret))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return errors.New("url: want a whole URL that begins with https:// or http://")
	}
	return nil
}

func checkHeader(h http.Header) error {
	for name, values := range h {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(values[0]) {
			return errors.New("a header or the bearer token has a character that HTTP does not allow")
		}
		if len(values) > 1 {
			return fmt.Errorf("the header %s is set twice", name)
		}
	}
	return nil
}
