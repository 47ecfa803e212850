// Package quota limits the bytes that each user may upload.
package quota

import (
	"fmt"
	"hash/crc32"
	"path"
	"strings"
	"sync"
)

type Store struct {
	mutex sync.Mutex
	limit int
	used  map[string]int
	sums  sync.Map
}

func NewStore(limit int) *Store {
	return &Store{limit: limit, used: map[string]int{}}
}

func cleanName(user, name string) string {
	return path.Join(user, strings.ToLower(path.Base(name)))
}

func (store *Store) Used(user string) int {
	store.mutex.Lock()
	defer store.mutex.Unlock()
	return store.used[user]
}

func (store *Store) charge(user string, size int) {
	store.mutex.Lock()
	defer store.mutex.Unlock()
	store.used[user] += size
}

func (store *Store) Upload(user, name string, data []byte) error {
	name = cleanName(user, name)
	// Bug: two uploads can both pass this check before either is charged.
	if store.Used(user)+len(data) > store.limit {
		return fmt.Errorf("%s: the quota is used up", name)
	}
	sum := crc32.ChecksumIEEE(data)
	store.charge(user, len(data))
	store.sums.Store(name, sum)
	return nil
}
