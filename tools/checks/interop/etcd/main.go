// Tests a cluster with etcd's Go client, and prints the result of each check:
//
//	etcdclient ENDPOINT,…
//	{"name": "a mutex admits one holder at a time", "problem": null}
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/client/v3/kubernetes"
)

const (
	holders = 4
	rounds  = 10
	changes = 200
)

var endpoints []string

func main() {
	endpoints = strings.Split(os.Args[1], ",")
	check("a mutex admits one holder at a time", mutex)
	check("an election has one leader, visible to observers", election)
	check("an STM transaction is applied atomically", transaction)
	check("objects are created, listed and deleted as in Kubernetes", objects)
	check("a watch sees each change once, in order, and its progress", watch)
	check("thousands of short watches do not break the connection", shortWatches)
	check("users can do only what their roles allow", users)
}

func check(name string, rule func(context.Context, *clientv3.Client) error) {
	ctx, stop := context.WithTimeout(context.Background(), 30*time.Second)
	defer stop()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	if err == nil {
		defer client.Close()
		err = rule(ctx, client)
	}
	var problem *string
	if err != nil {
		text := err.Error()
		problem = &text
	}
	line, _ := json.Marshal(map[string]*string{"name": &name, "problem": problem})
	fmt.Println(string(line))
}

// shortWatches cancels each watch immediately, which resets a stream. A pending call on the
// same connection fails if the node mistakes that for a flood.
func shortWatches(ctx context.Context, client *clientv3.Client) error {
	waiting, err := etcdserverpb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	for range 4500 {
		watcher := clientv3.NewWatcher(client)
		created := <-watcher.Watch(ctx, "short", clientv3.WithCreatedNotify())
		watcher.Close()
		if !created.Created {
			return fmt.Errorf("a watch was not created: %v", created.Err())
		}
	}
	if err := waiting.Send(&etcdserverpb.LeaseKeepAliveRequest{}); err != nil {
		return err
	}
	_, err = waiting.Recv()
	return err
}

// mutex has several clients increment a counter under the lock.
func mutex(ctx context.Context, client *clientv3.Client) error {
	if _, err := client.Put(ctx, "counter", "0"); err != nil {
		return err
	}
	ended := make(chan error)
	for range holders {
		go func() { ended <- count(ctx) }()
	}
	for range holders {
		if err := <-ended; err != nil {
			return err
		}
	}
	return expect(ctx, client, "counter", strconv.Itoa(holders*rounds))
}

func count(ctx context.Context) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	if err != nil {
		return err
	}
	defer client.Close()
	session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
	if err != nil {
		return err
	}
	defer session.Close()
	lock := concurrency.NewMutex(session, "/lock")
	for range rounds {
		if err := lock.Lock(ctx); err != nil {
			return err
		}
		read, err := client.Get(ctx, "counter")
		if err != nil {
			return err
		}
		number, _ := strconv.Atoi(string(read.Kvs[0].Value))
		if _, err := client.Put(ctx, "counter", strconv.Itoa(number+1)); err != nil {
			return err
		}
		if err := lock.Unlock(ctx); err != nil {
			return err
		}
	}
	return nil
}

func election(ctx context.Context, client *clientv3.Client) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
	if err != nil {
		return err
	}
	defer session.Close()
	candidate := concurrency.NewElection(session, "/election")
	observed := candidate.Observe(ctx)
	if err := candidate.Campaign(ctx, "one"); err != nil {
		return err
	}
	if seen := <-observed; string(seen.Kvs[0].Value) != "one" {
		return fmt.Errorf("the leader is seen as %q", seen.Kvs[0].Value)
	}
	return candidate.Resign(ctx)
}

func transaction(ctx context.Context, client *clientv3.Client) error {
	_, err := concurrency.NewSTM(client, func(memory concurrency.STM) error {
		memory.Put("copy", memory.Get("counter")+"!")
		return nil
	})
	if err != nil {
		return err
	}
	return expect(ctx, client, "copy", strconv.Itoa(holders*rounds)+"!")
}

func objects(ctx context.Context, _ *clientv3.Client) error {
	client, err := kubernetes.New(clientv3.Config{Endpoints: endpoints})
	if err != nil {
		return err
	}
	defer client.Close()
	const key = "/registry/pods/a"
	created, err := client.Kubernetes.OptimisticPut(ctx, key, []byte("1"), 0, kubernetes.PutOptions{})
	if err != nil || !created.Succeeded {
		return fmt.Errorf("created: %v, %v", created.Succeeded, err)
	}
	again, err := client.Kubernetes.OptimisticPut(
		ctx, key, []byte("2"), 0, kubernetes.PutOptions{GetOnFailure: true})
	if err != nil || again.Succeeded || string(again.KV.Value) != "1" {
		return fmt.Errorf("created again: %v, %v", again, err)
	}
	list, err := client.Kubernetes.List(ctx, "/registry/pods/", kubernetes.ListOptions{Limit: 500})
	if err != nil || len(list.Kvs) != 1 {
		return fmt.Errorf("listed: %v, %v", list.Kvs, err)
	}
	revision := list.Kvs[0].ModRevision
	deleted, err := client.Kubernetes.OptimisticDelete(ctx, key, revision, kubernetes.DeleteOptions{})
	if err != nil || !deleted.Succeeded {
		return fmt.Errorf("deleted: %v, %v", deleted.Succeeded, err)
	}
	return nil
}

func watch(ctx context.Context, client *clientv3.Client) error {
	watching := clientv3.WithRequireLeader(ctx)
	updates := client.Watch(watching, "w", clientv3.WithPrefix(), clientv3.WithPrevKV())
	for at := range changes {
		if _, err := client.Put(ctx, fmt.Sprintf("w%d", at%7), strconv.Itoa(at)); err != nil {
			return err
		}
	}
	if err := client.RequestProgress(watching); err != nil {
		return err
	}
	seen := 0
	for progress := false; seen < changes || !progress; {
		answer, isOpen := <-updates
		if !isOpen || answer.Err() != nil {
			return fmt.Errorf("ended after %d: %v", seen, answer.Err())
		}
		progress = progress || answer.IsProgressNotify()
		for _, event := range answer.Events {
			if string(event.Kv.Value) != strconv.Itoa(seen) {
				return fmt.Errorf("change %d is %q", seen, event.Kv.Value)
			}
			seen++
		}
	}
	return nil
}

// users enables authentication, checks it on each member, and disables it again.
func users(ctx context.Context, client *clientv3.Client) error {
	steps := []func() error{
		func() error { _, err := client.UserAdd(ctx, "root", "secret"); return err },
		func() error { _, err := client.RoleAdd(ctx, "root"); return err },
		func() error { _, err := client.UserGrantRole(ctx, "root", "root"); return err },
		func() error { _, err := client.UserAdd(ctx, "reader", "word"); return err },
		func() error { _, err := client.RoleAdd(ctx, "readers"); return err },
		func() error {
			right := clientv3.PermissionType(clientv3.PermRead)
			_, err := client.RoleGrantPermission(ctx, "readers", "w", "x", right)
			return err
		},
		func() error { _, err := client.UserGrantRole(ctx, "reader", "readers"); return err },
		func() error { _, err := client.AuthEnable(ctx); return err },
	}
	for at, step := range steps {
		if err := step(); err != nil {
			return fmt.Errorf("step %d: %w", at, err)
		}
	}
	if _, err := client.Get(ctx, "w1"); !errors.Is(err, rpctypes.ErrUserEmpty) {
		return fmt.Errorf("an anonymous client got %v", err)
	}
	if err := reads(ctx); err != nil {
		return err
	}
	root, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, Username: "root", Password: "secret"})
	if err != nil {
		return err
	}
	defer root.Close()
	if _, err := root.Put(ctx, "counter", "1"); err != nil {
		return err
	}
	if _, err = root.AuthDisable(ctx); err != nil {
		return err
	}
	for user, role := range map[string]string{"root": "root", "reader": "readers"} {
		if _, err := client.UserDelete(ctx, user); err != nil {
			return err
		}
		if _, err := client.RoleDelete(ctx, role); err != nil {
			return err
		}
	}
	return nil
}

func reads(ctx context.Context) error {
	reader, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, Username: "reader", Password: "word"})
	if err != nil {
		return err
	}
	defer reader.Close()
	// One for each member, in turn.
	for range endpoints {
		if _, err := reader.Get(ctx, "w1"); err != nil {
			return err
		}
		if _, err := reader.Put(ctx, "w1", ""); !errors.Is(err, rpctypes.ErrPermissionDenied) {
			return fmt.Errorf("a write by a read-only user got %v", err)
		}
	}
	if answer := <-reader.Watch(ctx, "w", clientv3.WithPrefix(), clientv3.WithRev(2)); answer.Err() != nil {
		return answer.Err()
	}
	refused := <-reader.Watch(ctx, "counter")
	if !refused.Canceled {
		return errors.New("a user could watch keys without read permission")
	}
	return nil
}

func expect(ctx context.Context, client *clientv3.Client, key, value string) error {
	read, err := client.Get(ctx, key)
	if err != nil {
		return err
	}
	if string(read.Kvs[0].Value) != value {
		return fmt.Errorf("%s is %q, expected %q", key, read.Kvs[0].Value, value)
	}
	return nil
}
