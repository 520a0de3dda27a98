package frontend

import (
	"net/http"
	"time"
)

// recorder remembers the status of a response, and ends one that the client does not read: it would hold
// its memory for ever.
type recorder struct {
	http.ResponseWriter
	status   int
	patience time.Duration // for sendWindow bytes
	left     int           // of these
}

// sendWindow is how many bytes a client has to take within Config.sendTimeout.
const sendWindow = 256 << 10

// sendTimeout is how long a client may take for a piece of an answer. A short time for queries does not
// make networks quicker.
func (c *Config) sendTimeout() time.Duration { return max(c.QueryTimeout, minSendTimeout) }

const minSendTimeout = 10 * time.Second

func (r *recorder) WriteHeader(code int) {
	if r.status == 0 && code >= 200 {
		r.status = code
	}
	r.ResponseWriter.WriteHeader(code)
}

func (r *recorder) Write(b []byte) (written int, err error) {
	if r.status == 0 {
		r.status = http.StatusOK
	}
	for {
		if r.left == 0 {
			r.left = sendWindow
			_ = http.NewResponseController(r.ResponseWriter).SetWriteDeadline(time.Now().Add(r.patience)) // only connections have one
		}
		n, err := r.ResponseWriter.Write(b[written:min(len(b), written+r.left)])
		if written, r.left = written+n, r.left-n; err != nil || written == len(b) {
			return written, err
		}
	}
}

// Unwrap lets http.ResponseController reach the connection.
func (r *recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }

func (r *recorder) code() int {
	if r.status == 0 {
		return http.StatusOK
	}
	return r.status
}
