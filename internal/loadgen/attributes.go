package loadgen

// A program writes the attributes of an operation's spans, always in the same order, as instrumentation
// libraries do. Adjacent constant attributes are pre-encoded as one run of bytes.
type program []instruction

// instruction writes one attribute, or a run of constant attributes.
type instruction struct {
	kind   attributeKind
	p      chance    // probability that a rare key is present
	tag    byte      // of the field that holds the KeyValue
	key    []byte    // the encoded key; for constant, the complete fields
	values [][]byte  // for choice: complete fields
	rare   []program // for rareKey
	text   template
	lo, hi uint32
}

type attributeKind uint8

const (
	constant       attributeKind = iota
	choice                       // one of values, uniformly distributed
	skewed                       // one of values, skewed towards the first
	podRegion                    // like skewed, but the pod's region if Config.Regions is set
	textual                      // a template
	number                       // an int in [lo, hi]
	size                         // an int in [lo, hi], skewed towards small values
	amount                       // a double in [lo, hi] with two decimals
	userID                       // user.id
	httpStatus                   // the status code of the request, an int
	httpStatusText               // the same as a string, as Envoy sends it
	responseFlags                // Envoy's reason for a failure
	pageCount                    // the size of the trace's document
	grpcStatus                   // the status code of a remote procedure call
	errorType                    // present on failed spans only
	rareKey                      // one of the operation's rare keys, with probability p
)

// spec is an attribute before it is encoded for the field that will hold it.
type spec struct {
	name string
	instruction
	encode []func(tag byte, key []byte) []byte
}

// str is a string attribute whose value is a template.
func str(key, value string) spec {
	t := parseTemplate(value)
	if t.hasHole() {
		return spec{name: key, kind: textual, text: t}
	}
	return plain(key, value)
}

// plain is a string attribute whose value is not a template.
func plain(key, value string) spec {
	return fixed(key, func(tag byte, k []byte) []byte { return appendString(nil, tag, k, value) })
}

func fixed(key string, enc func(tag byte, key []byte) []byte) spec {
	return spec{name: key, kind: constant, encode: []func(byte, []byte) []byte{enc}}
}

func integer(key string, value int64) spec {
	return fixed(key, func(tag byte, k []byte) []byte { return appendInt(nil, tag, k, value) })
}

func boolean(key string, value bool) spec {
	return fixed(key, func(tag byte, k []byte) []byte { return appendBool(nil, tag, k, value) })
}

func list(key string, values ...string) spec {
	return fixed(key, func(tag byte, k []byte) []byte { return appendStrings(nil, tag, k, values) })
}

func oneOf(key string, values ...string) spec {
	s := spec{name: key, kind: choice}
	for _, v := range values {
		s.encode = append(s.encode, func(tag byte, k []byte) []byte { return appendString(nil, tag, k, v) })
	}
	return s
}

// mostly is like oneOf, but the first values are more likely than the last.
func mostly(key string, values ...string) spec {
	s := oneOf(key, values...)
	s.kind = skewed
	return s
}

// flag is a bool attribute that is true in trues out of 8 spans.
func flag(key string, trues int) spec {
	s := spec{name: key, kind: choice}
	for i := range 8 {
		s.encode = append(s.encode, func(tag byte, k []byte) []byte { return appendBool(nil, tag, k, i < trues) })
	}
	return s
}

func intIn(key string, lo, hi uint32) spec {
	return spec{name: key, kind: number, lo: lo, hi: hi}
}

func sizeIn(key string, lo, hi uint32) spec {
	return spec{name: key, kind: size, lo: lo, hi: hi}
}

func amountIn(key string, lo, hi uint32) spec {
	return spec{name: key, kind: amount, lo: lo, hi: hi}
}

func special(key string, kind attributeKind) spec {
	return spec{name: key, kind: kind}
}

// compile encodes specs for fields with the given tag.
func compile(tag byte, specs []spec) program {
	var p program
	for _, s := range specs {
		a := s.instruction
		a.tag = tag
		key := keyPart(s.name)
		if a.kind == constant {
			enc := s.encode[0](tag, key)
			if n := len(p); n > 0 && p[n-1].kind == constant {
				p[n-1].key = append(p[n-1].key, enc...)
				continue
			}
			a.key = enc
			p = append(p, a)
			continue
		}
		for _, enc := range s.encode {
			a.values = append(a.values, enc(tag, key))
		}
		a.key = key
		p = append(p, a)
	}
	return p
}

// spanState holds what attributes can depend on besides the trace.
type spanState struct {
	op      *operation
	pod     int32 // the pod that emits the span
	peer    int32 // pod at the other end of a call
	caller  int32 // pod of the parent
	outcome outcome
}

// run appends the attributes of one span, event or link.
func (g *Generator) run(dst []byte, p program, s *spanState) []byte {
	for i := range p {
		a := &p[i]
		switch a.kind {
		case constant:
			dst = append(dst, a.key...)
		case choice:
			dst = append(dst, a.values[g.rnd.below(uint32(len(a.values)))]...)
		case skewed:
			dst = append(dst, a.values[g.rnd.small(uint32(len(a.values)))]...)
		case podRegion:
			if g.cfg.Regions {
				dst = append(dst, a.values[regionOf[g.pods[s.pod].node]]...)
			} else {
				dst = append(dst, a.values[g.rnd.small(uint32(len(a.values)))]...)
			}
		case textual:
			g.text = g.fill(g.text[:0], a.text, s)
			dst = appendString(dst, a.tag, a.key, g.text)
		case number:
			dst = appendInt(dst, a.tag, a.key, int64(g.rnd.between(a.lo, a.hi)))
		case size:
			dst = appendInt(dst, a.tag, a.key, int64(g.rnd.logUniform(uint64(a.lo), uint64(a.hi))))
		case amount:
			cents := g.rnd.between(a.lo*100, a.hi*100)
			dst = appendDouble(dst, a.tag, a.key, float64(cents)/100)
		case userID:
			g.text = appendUser(g.text[:0], g.flow.user)
			dst = appendString(dst, a.tag, a.key, g.text)
		case httpStatus:
			if s.outcome.http != 0 { // there was a response
				dst = appendInt(dst, a.tag, a.key, int64(s.outcome.http))
			}
		case httpStatusText:
			dst = appendString(dst, a.tag, a.key, text(int(s.outcome.http)))
		case responseFlags:
			flags := "-"
			if s.outcome.unreachable {
				flags = "UH"
			}
			dst = appendString(dst, a.tag, a.key, flags)
		case pageCount:
			dst = appendInt(dst, a.tag, a.key, int64(g.flow.pages()))
		case grpcStatus:
			dst = appendInt(dst, a.tag, a.key, int64(s.outcome.grpc))
		case errorType:
			if f := s.outcome.fault; f != nil {
				dst = appendString(dst, a.tag, a.key, f.kind)
			}
		case rareKey:
			if g.rnd.happens(a.p) {
				g.stats.RareKeys++
				dst = g.run(dst, a.rare[g.rnd.below(uint32(len(a.rare)))], s)
			}
		}
	}
	return dst
}
