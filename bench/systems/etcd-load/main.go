// Generates load through etcd's client. Reads one JSON request per line, and writes one JSON
// response per line.
//
//	etcd-load ENDPOINT KEYS VALUE_BYTES
//	{"operation": "put" | "linearizable", "callers": 1000, "durationMs": 1000}
//	{"operation": "event", "watchers": 1000, "durationMs": 1000}
//	{"operations": 1, "perSecond": 1, "p50Ms": 1, "p90Ms": 1, "p99Ms": 1, "p999Ms": 1, "maxMs": 1}
package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"sort"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// connections gave the highest put rate on two cores. One connection is limited by its single
// reader, and a hundred by their overhead.
const connections = 8

const stride = 7919 // as in keys.ts

type request struct {
	Operation string
	Callers   int
	// Watchers is the number of watchers on one key.
	Watchers   int
	DurationMs float64
}

type figures struct {
	Operations int     `json:"operations"`
	PerSecond  float64 `json:"perSecond"`
	P50Ms      float64 `json:"p50Ms,omitempty"`
	P90Ms      float64 `json:"p90Ms,omitempty"`
	P99Ms      float64 `json:"p99Ms,omitempty"`
	P999Ms     float64 `json:"p999Ms,omitempty"`
	MaxMs      float64 `json:"maxMs,omitempty"`
}

type loader struct {
	stores []store
	keys   []string
	value  string
	at     uint64
}

func main() {
	if len(os.Args) != 4 {
		fail(fmt.Errorf("usage: etcd-load ENDPOINT KEYS VALUE_BYTES"))
	}
	keys, err := strconv.Atoi(os.Args[2])
	check(err)
	valueBytes, err := strconv.Atoi(os.Args[3])
	check(err)
	l := &loader{value: string(bytes.Repeat([]byte{0x76}, valueBytes))}
	for i := 0; i < keys; i++ {
		key := make([]byte, 8)
		binary.BigEndian.PutUint32(key[4:], uint32(i))
		l.keys = append(l.keys, string(key))
	}
	for i := 0; i < connections; i++ {
		opened, err := openStore(os.Args[1])
		check(err)
		l.stores = append(l.stores, opened)
	}
	in := bufio.NewScanner(os.Stdin)
	out := json.NewEncoder(os.Stdout)
	for in.Scan() {
		var asked request
		check(json.Unmarshal(in.Bytes(), &asked))
		check(out.Encode(l.run(asked)))
	}
}

func (l *loader) run(asked request) figures {
	if asked.Watchers > 0 {
		return l.runEvents(asked)
	}
	started := time.Now()
	until := started.Add(time.Duration(asked.DurationMs * float64(time.Millisecond)))
	latencies := make([][]float64, asked.Callers)
	var callers sync.WaitGroup
	for caller := 0; caller < asked.Callers; caller++ {
		callers.Add(1)
		go func(caller int) {
			defer callers.Done()
			through := l.stores[caller%len(l.stores)]
			for before := time.Now(); before.Before(until); {
				l.operate(through, asked.Operation)
				after := time.Now()
				latencies[caller] = append(latencies[caller], after.Sub(before).Seconds()*1000)
				before = after
			}
		}(caller)
	}
	callers.Wait()
	elapsed := time.Since(started).Seconds()
	var all []float64
	for _, each := range latencies {
		all = append(all, each...)
	}
	return summarize(all, len(all), elapsed)
}

func summarize(latencies []float64, operations int, elapsed float64) figures {
	sort.Float64s(latencies)
	at := func(share float64) float64 {
		return latencies[int(math.Max(0, math.Ceil(share*float64(len(latencies)))-1))]
	}
	return figures{
		Operations: operations, PerSecond: float64(operations) / elapsed,
		P50Ms: at(0.5), P90Ms: at(0.9), P99Ms: at(0.99), P999Ms: at(0.999), MaxMs: at(1),
	}
}

func (l *loader) operate(through store, operation string) {
	key := l.keys[atomic.AddUint64(&l.at, stride)%uint64(len(l.keys))]
	var err error
	switch operation {
	case "put":
		err = through.put(key, l.value)
	case "linearizable":
		err = through.get(key)
	default:
		err = fmt.Errorf("no such operation: %s", operation)
	}
	check(err)
}

func check(err error) {
	if err != nil {
		fail(err)
	}
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
