package main

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const dialTimeout = 30 * time.Second

// store is one connection to the system under test.
type store struct{ client *clientv3.Client }

func openStore(endpoint string) (store, error) {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, DialTimeout: dialTimeout,
	})
	return store{client}, err
}

func (s store) put(key, value string) error {
	_, err := s.client.Put(context.Background(), key, value)
	return err
}

func (s store) get(key string) error {
	found, err := s.client.Get(context.Background(), key)
	if err == nil && len(found.Kvs) == 0 {
		return errors.New("a prefilled key is missing")
	}
	return err
}

// watch calls seen with the event count of each message about the key.
func (s store) watch(ctx context.Context, key string, seen func(events int)) error {
	responses := s.client.Watch(ctx, key)
	go func() {
		for response := range responses {
			seen(len(response.Events))
		}
	}()
	return nil
}
