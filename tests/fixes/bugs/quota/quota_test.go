package quota

import (
	"fmt"
	"sync"
	"testing"
)

func TestNamesAreCleaned(t *testing.T) {
	if name := cleanName("ann", "../Photo.PNG"); name != "ann/photo.png" {
		t.Fatal(name)
	}
}

func TestQuotaHolds(t *testing.T) {
	store := NewStore(500)
	var group sync.WaitGroup
	for device := 0; device < 3; device++ {
		group.Add(1)
		go func(device int) {
			defer group.Done()
			for file := 0; file < 3; file++ {
				store.Upload("ann", fmt.Sprintf("IMG-%d-%d.png", device, file), make([]byte, 100))
			}
		}(device)
	}
	group.Wait()
	if used := store.Used("ann"); used != 500 {
		t.Fatal("bytes used:", used)
	}
}
