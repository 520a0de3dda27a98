package deletion

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

const hashKeyBytes = 32

// KeyedHash returns the HMAC-SHA256 of a text under the tenant's key, which it creates on first use. Equal
// queries of a tenant have equal hashes. No API returns the key, so a reader of receipts cannot test guesses.
func KeyedHash(ctx context.Context, store backend.Store, id tenant.ID, text string) (string, error) {
	key, err := hashKey(ctx, store, string(id)+"/deletions/key")
	if err != nil {
		return "", fmt.Errorf("key for the hashes of deletion queries: %w", err)
	}
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return "hmac-sha256:" + hex.EncodeToString(h.Sum(nil)), nil
}

func hashKey(ctx context.Context, store backend.Store, name string) ([]byte, error) {
	check := func(key []byte) ([]byte, error) {
		if len(key) != hashKeyBytes {
			return nil, fmt.Errorf("%s: %w: delete it, and Clew creates a new key", name, ErrDamaged)
		}
		return key, nil
	}
	doc := document.Doc[[]byte]{Key: name, Encode: check, Decode: check}
	v, err := doc.Update(ctx, store, func(key []byte) ([]byte, bool, error) {
		if key != nil {
			return key, false, nil
		}
		key = make([]byte, hashKeyBytes)
		_, _ = rand.Read(key) // never fails
		return key, true, nil
	})
	return v.Value, err
}

// literals matches the strings of a TraceQL query, and its long numbers.
var literals = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|` + "`[^`]*`" + `|\b\d{4,}\b`)

// minMasked is the length of the shortest value that Mask replaces. Shorter ones occur in any text.
const minMasked = 4

// Mask replaces the values that a query names with "***" in a text, such as an error or a user's reason.
func Mask(text, query string) string {
	var values []string
	for _, literal := range literals.FindAllString(query, -1) {
		if plain, err := strconv.Unquote(literal); err == nil {
			values = append(values, plain)
		}
		values = append(values, strings.Trim(literal, "\"`"))
	}
	slices.SortFunc(values, func(a, b string) int { return len(b) - len(a) }) // a value may contain another
	for _, v := range values {
		if len(v) >= minMasked {
			text = strings.ReplaceAll(text, v, "***")
		}
	}
	return text
}
