package gateway

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/gzip" // registers gzip
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/internal/shorten"
)

const (
	maxAuditedMessage = 64 << 10 // bytes of a call that are decoded
	maxQueryText      = 2000     // bytes in the log
	maxDepth          = 4        // of nested messages
)

// queryText returns the parameters of a request over HTTP without escapes.
func queryText(r *http.Request) string { return unescaped(r.URL.RawQuery) }

func unescaped(parameters string) string {
	text, err := url.QueryUnescape(parameters)
	if err != nil {
		text = parameters
	}
	return shorten.Bytes(text, maxQueryText)
}

// grpcMessageText returns the request message of a call as text. The component can still read the whole
// body. All calls that read traces have one message.
func grpcMessageText(r *http.Request) string {
	begin := make([]byte, 5) // the compressed flag and the length
	n, err := io.ReadFull(r.Body, begin)
	message := []byte{}
	if err == nil {
		message, _ = io.ReadAll(io.LimitReader(r.Body, int64(min(binary.BigEndian.Uint32(begin[1:]), maxAuditedMessage)))) // the component sees the same error
	}
	r.Body = &replayedBody{io.MultiReader(bytes.NewReader(begin[:n]), bytes.NewReader(message), r.Body), r.Body}
	if begin[0] == 1 {
		c := encoding.GetCompressor(r.Header.Get("Grpc-Encoding"))
		if c == nil {
			return "(compressed)" // no component knows the compressor either
		}
		plain, err := c.Decompress(bytes.NewReader(message))
		if err != nil {
			return "(compressed)"
		}
		message, _ = io.ReadAll(io.LimitReader(plain, maxAuditedMessage)) // use whatever could be decompressed
	}
	text, _ := protoText(message, 0)
	return shorten.Bytes(text, maxQueryText)
}

// bodyText returns the beginning of a body, such as a call of MCP. The component can still read all of it.
func bodyText(r *http.Request) string {
	text, _ := io.ReadAll(io.LimitReader(r.Body, maxQueryText+1)) // the component sees the same error
	r.Body = &replayedBody{io.MultiReader(bytes.NewReader(text), r.Body), r.Body}
	return shorten.Bytes(string(text), maxQueryText)
}

// formText returns the parameters of a form and of the URL without escapes. The component can still read the form.
func formText(r *http.Request) string {
	form, _ := io.ReadAll(io.LimitReader(r.Body, maxAuditedMessage)) // the component sees the same error
	r.Body = &replayedBody{io.MultiReader(bytes.NewReader(form), r.Body), r.Body}
	return unescaped(strings.Trim(string(form)+"&"+r.URL.RawQuery, "&"))
}

type replayedBody struct {
	io.Reader
	io.Closer
}

// protoText writes a protobuf message of unknown type as text with field numbers, as protoc --decode_raw
// does. ok is false if b is not a message.
func protoText(b []byte, depth int) (text string, ok bool) {
	var out []string
	ok = true
	for len(b) > 0 {
		num, kind, n := protowire.ConsumeField(b)
		if n < 0 {
			ok = false
			break
		}
		_, _, tag := protowire.ConsumeTag(b)
		value := b[tag:n]
		text := ""
		switch kind {
		case protowire.VarintType:
			v, _ := protowire.ConsumeVarint(value)
			text = strconv.FormatUint(v, 10)
		case protowire.BytesType:
			v, _ := protowire.ConsumeBytes(value)
			text = protoValueText(v, depth)
		default:
			text = hex.EncodeToString(value)
		}
		out = append(out, strconv.Itoa(int(num))+": "+text)
		b = b[n:]
	}
	return strings.Join(out, ", "), ok
}

func protoValueText(b []byte, depth int) string {
	maybeMessage := len(b) > 0 && b[0] == '\n' // the tag of a string in field 1, with which hardly any text begins
	if !maybeMessage && utf8.Valid(b) && !bytes.ContainsFunc(b, func(r rune) bool { return !unicode.IsPrint(r) && !unicode.IsSpace(r) }) {
		return string(b)
	}
	if depth < maxDepth {
		if text, ok := protoText(b, depth+1); ok {
			return "{" + text + "}"
		}
	}
	return hex.EncodeToString(b)
}
