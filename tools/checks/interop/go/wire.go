package main

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/deventlab/d-engine/proto/client"
	errorpb "github.com/deventlab/d-engine/proto/error"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

const (
	largeBytes    = 1 << 20 // the maximum value size
	callsAtOnce   = 200
	canceledCalls = 20
	unreadEvents  = 12
	unreadBytes   = 256 << 10 // 3 MiB in total, below a node's per-reader buffer
)

// wire is one connection, which all calls of a check share.
type wire struct {
	service client.RaftClientServiceClient
}

// wireChecks test the transport behavior that every HTTP/2 and gRPC library relies on.
func wireChecks(address, caFile string) []check {
	on := func(run func(wire) error) func(string) error {
		return func(string) error {
			connection, err := dial(address, caFile)
			if err != nil {
				return err
			}
			defer connection.Close()
			return run(wire{client.NewRaftClientServiceClient(connection)})
		}
	}
	return []check{
		{"messages of all sizes arrive intact in both directions", on(sizes)},
		{"many calls share a connection", on(manyCalls)},
		{"a deadline ends only its own call", on(deadline)},
		{"canceled calls end and leave the connection usable", on(cancellation)},
		{"a slow reader misses nothing and blocks no other call", on(slowReader)},
	}
}

func dial(address, caFile string) (*grpc.ClientConn, error) {
	security := grpc.WithInsecure()
	if caFile != "" {
		trusted, err := credentials.NewClientTLSFromFile(caFile, "")
		if err != nil {
			return nil, err
		}
		security = grpc.WithTransportCredentials(trusted)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return grpc.DialContext(ctx, address, security, grpc.WithBlock())
}

func (w wire) put(key string, value []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	request := &client.ClientWriteRequest{Command: put(key, string(value))}
	response, err := w.service.HandleClientWrite(ctx, request)
	if err == nil && response.GetError() != errorpb.ErrorCode_SUCCESS {
		err = fmt.Errorf("put %s: %v", key, response)
	}
	return err
}

func (w wire) get(keys ...string) ([]*client.ClientResult, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	request := &client.ClientReadRequest{ConsistencyPolicy: linearizable}
	for _, key := range keys {
		request.Keys = append(request.Keys, []byte(key))
	}
	response, err := w.service.HandleClientRead(ctx, request)
	if err != nil {
		return nil, err
	}
	return response.GetReadData().GetResults(), nil
}

// watch returns once the first message confirms the watch.
func (w wire) watch(ctx context.Context, key string) (client.RaftClientService_WatchClient, error) {
	stream, err := w.service.Watch(ctx, &client.WatchRequest{Key: []byte(key)})
	if err != nil {
		return nil, err
	}
	first, err := stream.Recv()
	if err == nil && first.GetEventType() != client.WatchEventType_WATCH_EVENT_TYPE_PROGRESS {
		err = fmt.Errorf("expected progress, got %v", first)
	}
	return stream, err
}

// sizes tests lengths around the 16,384 bytes of a frame and the 65,535 of the initial window.
func sizes(w wire) error {
	var keys []string
	for _, length := range []int{0, 1, 16_300, 16_384, 65_535, 65_536, largeBytes, largeBytes} {
		key := fmt.Sprint("wire/size/", len(keys))
		keys = append(keys, key)
		value := bytes.Repeat([]byte{byte(len(keys))}, length)
		if err := w.put(key, value); err != nil {
			return err
		}
		results, err := w.get(key)
		if err != nil {
			return err
		}
		if len(results) != 1 || !bytes.Equal(results[0].GetValue(), value) {
			return fmt.Errorf("%d bytes came back corrupted", length)
		}
	}
	results, err := w.get(keys...)
	if err != nil {
		return err
	}
	return expect("values in one response", len(results), len(keys))
}

func manyCalls(w wire) error {
	if err := w.put("wire/many", []byte("value")); err != nil {
		return err
	}
	problems := make(chan error, callsAtOnce)
	var calls sync.WaitGroup
	for call := 0; call < callsAtOnce; call++ {
		calls.Add(1)
		go func() {
			defer calls.Done()
			results, err := w.get("wire/many")
			if err == nil {
				err = expect("results", len(results), 1)
			}
			problems <- err
		}()
	}
	calls.Wait()
	close(problems)
	for problem := range problems {
		if problem != nil {
			return problem
		}
	}
	return nil
}

func deadline(w wire) error {
	other, endOther := context.WithTimeout(context.Background(), timeout)
	defer endOther()
	lasting, err := w.watch(other, "wire/lasting")
	if err != nil {
		return err
	}
	short, end := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer end()
	stream, err := w.watch(short, "wire/short")
	for err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.DeadlineExceeded {
		return fmt.Errorf("expected the deadline to pass, got %v", err)
	}
	_, err = lasting.Recv()
	return err
}

func cancellation(w wire) error {
	for call := 0; call < canceledCalls; call++ {
		ctx, cancel := context.WithCancel(context.Background())
		stream, err := w.watch(ctx, "wire/canceled")
		cancel()
		for err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.Canceled {
			return fmt.Errorf("expected to be canceled, got %v", err)
		}
	}
	return w.put("wire/canceled", []byte("served on"))
}

// slowReader lets more data queue up than any window holds, then reads all of it.
func slowReader(w wire) error {
	ctx, cancel := context.WithTimeout(context.Background(), 3*timeout)
	defer cancel()
	stream, err := w.watch(ctx, "wire/slow")
	if err != nil {
		return err
	}
	for event := 0; event < unreadEvents; event++ {
		if err := w.put("wire/slow", bytes.Repeat([]byte{byte(event)}, unreadBytes)); err != nil {
			return err
		}
	}
	for event := 0; event < unreadEvents; {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		if response.GetEventType() == client.WatchEventType_WATCH_EVENT_TYPE_PROGRESS {
			continue
		}
		value := response.GetValue()
		if len(value) != unreadBytes || value[0] != byte(event) {
			return fmt.Errorf("event %d of type %v has %d bytes", event, response.GetEventType(), len(value))
		}
		event++
	}
	return nil
}
