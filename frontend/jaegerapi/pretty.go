package jaegerapi

import "net/http"

// pretty returns a writer that indents JSON if on is set, and otherwise w.
func pretty(w http.ResponseWriter, on bool) http.ResponseWriter {
	if !on {
		return w
	}
	return &prettyWriter{ResponseWriter: w}
}

// prettyWriter is a streaming json.Indent. Its input must contain no white space between tokens.
type prettyWriter struct {
	http.ResponseWriter
	buf             []byte
	depth           int
	inText, escaped bool
	opened          bool // the last byte began an object or a list, which may be empty
}

func (p *prettyWriter) Write(b []byte) (int, error) {
	p.buf = p.buf[:0]
	for _, c := range b {
		if p.inText {
			p.buf = append(p.buf, c)
			p.inText, p.escaped = p.escaped || c != '"', !p.escaped && c == '\\'
		} else {
			p.outsideText(c)
		}
	}
	if _, err := p.ResponseWriter.Write(p.buf); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (p *prettyWriter) outsideText(c byte) {
	closes := c == '}' || c == ']'
	if closes {
		p.depth--
	}
	if p.opened != closes {
		p.newLine()
	}
	p.buf = append(p.buf, c)
	p.opened, p.inText = c == '{' || c == '[', c == '"'
	switch {
	case p.opened:
		p.depth++
	case c == ',':
		p.newLine()
	case c == ':':
		p.buf = append(p.buf, ' ')
	}
}

func (p *prettyWriter) newLine() {
	p.buf = append(p.buf, '\n')
	for range p.depth {
		p.buf = append(p.buf, "    "...)
	}
}
