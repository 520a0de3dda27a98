package limits

import (
	"bytes"
	"testing"
)

// TestFlips has every bit of the object wrong once: no other limits come of it. Who knows of
// no checksum reads the object as it is.
func TestFlips(t *testing.T) {
	store := newStore(t)
	s := open(t, quick(), store)
	want, _, err := s.Patch(t.Context(), "acme", []byte(`{"ingest":{"drop_attributes":["span.a"]},"query":{"max_results":5}}`))
	if err != nil {
		t.Fatal(err)
	}
	sound, _, err := store.Read(t.Context(), "acme/"+Object, "")
	if err != nil {
		t.Fatal(err)
	}
	var v any
	if _, err := s.parse(sound); err != nil || decodeJSON(sound, &v) != nil {
		t.Errorf("the release before cannot read %q: %v", sound, err)
	}
	for _, raw := range [][]byte{sound, want, append(bytes.Clone(want), '\n')} {
		if got, err := unseal(raw); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%q is %s, %v", raw, got, err)
		}
	}
	for bit := range 8 * len(sound) {
		bad := bytes.Clone(sound)
		bad[bit/8] ^= 1 << (bit % 8)
		doc, err := unseal(bad)
		if err == nil {
			_, err = s.parse(doc)
		}
		if err == nil {
			t.Errorf("bit %d: %q is read as %s", bit, bad, doc)
		}
	}
}
