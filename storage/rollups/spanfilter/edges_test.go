package spanfilter

import "testing"

// Clients put the condition into URLs, and each of its terms costs time.
func TestEdgeConditionIsShort(t *testing.T) {
	for _, server := range []string{"", "orders", "postgresql/orders", "localhost:81", "rabbitmq (temporary)"} {
		condition, err := EdgeFilter{Client: "shop", Server: server, Failed: true}.Condition()
		if t.Log(len(condition)); err != nil || len(condition) > 24<<10 {
			t.Errorf("%q: %d bytes, %v", server, len(condition), err)
		}
	}
}
