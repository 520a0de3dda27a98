package errorkind

import (
	"strings"

	"github.com/clewtrace/clew/storage/dialect/errortext"
)

// frames has the frames of one exception that may be its location.
type frames struct {
	// frame is the innermost application frame outside of calls to databases.
	frame frame
	// inCall is the innermost frame within such a call that no list has. It is a driver's or a pool's, unless it has the
	// vendor of the caller.
	inCall frame
	// first is the innermost frame that its own line does not show to be a library's, if it was found by offer.
	first frame
}

// offer takes the frames of an exception, the innermost first.
func (all *frames) offer(f frame) {
	if !f.library && all.first == (frame{}) {
		all.first = f
	}
	if all.frame == (frame{}) && !f.library && !errortext.IsLaterLibrary(f.function, f.path) {
		all.frame = f
	}
	if all.frame != (frame{}) && errortext.CallsDatabase(f.function) {
		if all.inCall == (frame{}) {
			all.inCall = all.frame
		}
		all.frame = frame{}
	}
}

// nearestFrame returns the application frame of an exception, or else that of its nearest wrapper with one.
func (l *link) nearestFrame() frame {
	outer := l
	for outer.frame == (frame{}) && outer.wrapper != nil {
		outer = outer.wrapper
	}
	if l.inCall != (frame{}) && vendorOf(l.inCall.function) == vendorOf(outer.frame.function) {
		return l.inCall
	}
	return outer.frame
}

// vendorOf returns the first two parts of a function's name, such as com.example. If the name has no domain, as in
// .NET, it returns the first.
func vendorOf(function string) string {
	const longestDomain = 3
	first, rest, _ := strings.Cut(function, ".")
	if len(first) > longestDomain {
		return first
	}
	second, _, _ := strings.Cut(rest, ".")
	return first + "." + second
}

// useFirstFrames locates each exception of a chain by frames.first.
func (c chain) useFirstFrames() {
	for _, l := range c {
		if l.first != (frame{}) && l.first != l.frame {
			l.frames = frames{frame: l.first}
		}
	}
}
