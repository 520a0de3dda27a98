package record

import "slices"

// Selection says which records are kept. The zero Selection keeps all.
type Selection struct {
	Off bool // none
	// ErrorsOnly keeps exceptions and the records of severity ERROR and above, whatever the fields below say.
	ErrorsOnly bool
	// MinSeverity is the lowest OTLP severity number of a record that has one, and that is no exception, no event
	// of OpenTelemetry's conventions, and not listed.
	MinSeverity int
	// Listed reports whether the tenant keeps the events of a name at any severity. It may be nil.
	Listed func(name []byte) bool
	// Hides reports whether the tenant drops or hashes an attribute of records. Nothing is copied out of such an
	// attribute. It may be nil.
	Hides func(key []byte) bool
	// HidesMember is Hides for a member of a map. path has the keys from the attribute's to the member's, joined by dots,
	// and the member's begins at own. It may be nil.
	HidesMember func(path []byte, own int) bool
	// WithoutText keeps records without their body, their message and their stack trace.
	WithoutText bool
}

// conventionalEvents are the events of OpenTelemetry's semantic conventions, other than exceptions and messages.
// They are whole names, because applications name their own lines app.* and session.* too.
var conventionalEvents = []string{
	"app.crash", "app.jank", "app.screen.click", "app.widget.click", "az.resource.log", "azure.resource.log", "browser.web_vital",
	"device.app.lifecycle", "feature_flag", "feature_flag.evaluation", "rpc.message", "session.end", "session.start",
}

// keeps reports whether a record is important enough. One without a level may be an error, so it is.
func (s *Selection) keeps(r *sent, kind Kind) bool {
	switch {
	case kind == Exception:
		return true
	case s.ErrorsOnly:
		return r.severity >= levelError
	case kind == Message, r.severity == 0, int(r.severity) >= s.MinSeverity:
		return true
	case kind == Event:
		return slices.Contains(conventionalEvents, string(r.name)) || s.Listed != nil && s.Listed(r.name)
	}
	return false
}
