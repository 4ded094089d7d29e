package main

import (
	"context"
	"sync/atomic"
	"time"
)

const putsAhead = 16 // as in event-load.ts

// runEvents puts to a watched key as fast as the watchers keep up, at most putsAhead puts ahead of
// them, and returns once all events have arrived.
func (l *loader) runEvents(asked request) figures {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	key := "event"
	var seen int64
	progress := make(chan struct{}, 1)
	count := func(events int) {
		atomic.AddInt64(&seen, int64(events))
		select {
		case progress <- struct{}{}:
		default:
		}
	}
	for n := 0; n < asked.Watchers; n++ {
		check(l.stores[n%len(l.stores)].watch(ctx, key, count))
	}
	reached := func(puts int) {
		for atomic.LoadInt64(&seen) < int64(puts*asked.Watchers) {
			<-progress
		}
	}
	started := time.Now()
	until := started.Add(time.Duration(asked.DurationMs * float64(time.Millisecond)))
	puts := 0
	for ; time.Now().Before(until); puts++ {
		reached(puts - putsAhead)
		check(l.stores[0].put(key, l.value))
	}
	reached(puts)
	events := puts * asked.Watchers
	return figures{Operations: events, PerSecond: float64(events) / time.Since(started).Seconds()}
}
