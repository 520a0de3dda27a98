package scan

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/clewtrace/clew/storage"
)

func TestRepeatedTextsShareAValue(t *testing.T) {
	const texts = maxSharedTexts + 50
	var want []storage.Value
	for n := range 2 * texts {
		text := storage.Value{Type: storage.Text, Text: fmt.Sprint(n % texts)}
		bytes := storage.Value{Type: storage.Bytes, Text: text.Text}
		for _, list := range [][]storage.Value{{text}, {bytes}, {text, text}} {
			want = append(want, storage.Value{Type: storage.List, List: list})
		}
	}
	lists := newSparseLists(len(want), true)
	for row, v := range want {
		lists.add(row, v)
	}
	for row, n := range lists.numbers {
		if got := lists.value(int(n)); !reflect.DeepEqual(got, want[row]) {
			t.Fatalf("row %d has %v, want %v", row, got, want[row])
		}
	}
	if shared := len(want) - len(lists.values); shared != maxSharedTexts {
		t.Errorf("%d rows share a value, want %d", shared, maxSharedTexts)
	}
}
