package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/clientv3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/protobuf/encoding/protowire"
)

const dialTimeout = 30 * time.Second

// store is one connection to the system under test.
type store interface {
	put(key, value string) error
	get(key string, isSerializable bool) error
	// watch returns once the key is watched, then calls seen with each message's event count.
	watch(ctx context.Context, key string, seen func(events int)) error
}

type etcdStore struct{ client *clientv3.Client }

func openEtcd(endpoint string) (store, error) {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, DialTimeout: dialTimeout,
	})
	return etcdStore{client}, err
}

func (s etcdStore) put(key, value string) error {
	_, err := s.client.Put(context.Background(), key, value)
	return err
}

func (s etcdStore) get(key string, isSerializable bool) error {
	var options []clientv3.OpOption
	if isSerializable {
		options = append(options, clientv3.WithSerializable())
	}
	found, err := s.client.Get(context.Background(), key, options...)
	if err == nil && len(found.Kvs) == 0 {
		return errors.New("a prefilled key is missing")
	}
	return err
}

func (s etcdStore) watch(ctx context.Context, key string, seen func(events int)) error {
	responses := s.client.Watch(ctx, key)
	go func() {
		for response := range responses {
			seen(len(response.Events))
		}
	}()
	return nil
}

// engineStore speaks d-engine's contract (client_api.proto) through Go's gRPC library alone.
type engineStore struct{ connection *grpc.ClientConn }

func openEngine(endpoint string) (store, error) {
	encoding.RegisterCodec(encodedCodec{})
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	connection, err := grpc.DialContext(ctx, endpoint, grpc.WithInsecure(), grpc.WithBlock())
	return engineStore{connection}, err
}

func (s engineStore) put(key, value string) error {
	insert := appendField(appendField(nil, 1, []byte(key)), 2, []byte(value))
	_, err := s.call("HandleClientWrite", appendField(nil, 2, appendField(nil, 1, insert)))
	return err
}

func (s engineStore) get(key string, isSerializable bool) error {
	policy := uint64(1) // linearizable
	if isSerializable {
		policy = 2
	}
	request := protowire.AppendTag(appendField(nil, 2, []byte(key)), 3, protowire.VarintType)
	answer, err := s.call("HandleClientRead", protowire.AppendVarint(request, policy))
	if err != nil {
		return err
	}
	if results := bytesOf(bytesOf(answer, 3), 1); results == nil {
		return errors.New("a prefilled key is missing")
	}
	return nil
}

func (s engineStore) watch(context.Context, string, func(events int)) error {
	return errors.New("events are counted through the TypeScript client")
}

// call fails on any unsuccessful response, because refusals would invalidate the measurement.
func (s engineStore) call(method string, request []byte) ([]byte, error) {
	var answer []byte
	path := "/d_engine.client.RaftClientService/" + method
	err := s.connection.Invoke(context.Background(), path, &request, &answer)
	if err != nil {
		return nil, err
	}
	if number, kind, at := protowire.ConsumeTag(answer); number == 1 && kind == protowire.VarintType {
		if code, _ := protowire.ConsumeVarint(answer[at:]); code != 0 {
			return nil, fmt.Errorf("%s was refused with code %d", method, code)
		}
	}
	return answer, nil
}

func appendField(message []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, number, protowire.BytesType), value)
}

// bytesOf returns the first field with that number, or nil.
func bytesOf(message []byte, wanted protowire.Number) []byte {
	for len(message) > 0 {
		number, _, length := protowire.ConsumeField(message)
		if length < 0 {
			return nil
		}
		if number == wanted {
			_, _, tag := protowire.ConsumeTag(message)
			value, _ := protowire.ConsumeBytes(message[tag:])
			return value
		}
		message = message[length:]
	}
	return nil
}

// encodedCodec passes through messages that are already encoded.
type encodedCodec struct{}

func (encodedCodec) Name() string { return "proto" }

func (encodedCodec) Marshal(message interface{}) ([]byte, error) {
	return *message.(*[]byte), nil
}

func (encodedCodec) Unmarshal(data []byte, message interface{}) error {
	*message.(*[]byte) = append([]byte{}, data...)
	return nil
}
