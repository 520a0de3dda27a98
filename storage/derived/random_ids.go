package derived

// IDs in base 32, 36, 62 or 64 have no fixed shape. They differ from names such as ListObjectsV2 in that
// they fall into many short pieces that cannot be pronounced. A piece is a run of digits, a run of capital
// letters, or a run of small letters with the capital before it.

// isRandom reports whether a word looks like a random ID.
func isRandom(word string) bool {
	noise, words := countPieces(word)
	return noise >= 5 && noise > 2*words || noise >= 7 && noise > words
}

// isRandomToken is isRandom for words that hyphens or underscores connect. Names have those more often than
// IDs do, so it asks for more.
func isRandomToken(token string) bool {
	joiners := 0
	for i := range len(token) {
		if classes[token[i]]&joiner != 0 {
			joiners++
		}
	}
	if len(token) < 16 || 5*joiners > len(token) {
		return false
	}
	noise, words := countPieces(token)
	return noise >= 6+joiners && noise > 3*words
}

// countPieces counts the pieces of a text that look like noise, and those that look like words. A long
// piece counts several times.
func countPieces(s string) (noise, words int) {
	_, has := run(s, 0, alnum|joiner)
	mixedCase := has&letter == letter
	for i := 0; i < len(s); {
		from := i
		switch class := classes[s[i]]; {
		case class&joiner != 0:
			i++
			continue
		case class&digit != 0:
			i, _ = run(s, i, digit)
			noise++
			continue
		case class&upper != 0:
			if i, _ = run(s, i, upper); i < len(s) && classes[s[i]]&lower != 0 {
				if i--; i == from {
					i, _ = run(s, i+1, lower)
				}
			}
		default:
			i, _ = run(s, i, lower)
		}
		piece := s[from:i]
		switch isAcronym := mixedCase && classes[s[i-1]]&upper != 0; {
		case isAcronym:
			noise++
		case isPronounceable(piece):
			words += 1 + len(piece)/6
		case mixedCase:
			noise++
		default:
			noise += 1 + len(piece)/5
		}
	}
	return noise, words
}

// isPronounceable reports whether some letters could be an English word.
func isPronounceable(piece string) bool {
	if len(piece) <= 2 {
		switch piece {
		case "As", "At", "By", "Id", "If", "In", "Is", "Of", "On", "Or", "To", "Up", "is", "on", "to":
			return true
		}
		return false
	}
	vowels, consonants, rare := 0, 0, 0 // consonants counts those in a row
	for i := range len(piece) {
		switch b := toLower(piece[i]); {
		case classes[b]&vowel != 0:
			vowels, consonants = vowels+1, 0
		case b == 'h' && consonants > 0: // part of ch, sh or th
		case consonants == 3 && b != 's':
			return false
		case b == 'j' || b == 'q' || b == 'x' || b == 'z':
			rare++
			fallthrough
		default:
			consonants++
		}
	}
	return 6*vowels >= len(piece) && (rare < vowels || piece == "Job" || piece == "Text" || piece == "Next")
}

// lastPiece returns the last piece of some letters, such as RFC of parseRFC.
func lastPiece(letters string) string {
	i := len(letters) - 1
	for class := classes[letters[i]] & letter; i > 0 && classes[letters[i-1]]&class != 0; {
		i--
	}
	if i > 0 && classes[letters[i]]&lower != 0 {
		i--
	}
	return letters[i:]
}
