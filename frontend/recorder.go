package frontend

import (
	"net/http"
	"time"
)

// recorder records the status of a response. It aborts a response that the client stops reading, which
// would otherwise hold its memory forever.
type recorder struct {
	http.ResponseWriter
	status  int
	timeout time.Duration // the time allowed for sendWindow bytes
	left    int           // the bytes left in the current window
}

// sendWindow is how many bytes a client must read within Config.sendTimeout.
const sendWindow = 256 << 10

// sendTimeout is how long a client may take to read one part of a response. It has a floor, because a
// short query timeout does not make the network faster.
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
			_ = http.NewResponseController(r.ResponseWriter).SetWriteDeadline(time.Now().Add(r.timeout)) // fails if the writer is not a connection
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
