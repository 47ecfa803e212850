package coin

import (
	"crypto/rand"
	"testing"
)

func TestCoin(t *testing.T) {
	t.Run("broken", func(t *testing.T) { t.Fatal("always") })
	t.Run("flaky", func(t *testing.T) {
		side := []byte{0}
		if rand.Read(side); side[0] >= 128 {
			t.Errorf("tails: %d", side[0])
		}
	})
	t.Run("sound", func(t *testing.T) {})
}
