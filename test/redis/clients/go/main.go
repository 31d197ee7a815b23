// go-redis with redislock. Prints the events that clients.test.ts reads.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
)

var holders atomic.Int32

func step(client *redis.Client, worker int, counter, key string) error {
	ctx := context.Background()
	if err := client.Set(ctx, key, key, 10*time.Minute).Err(); err != nil {
		return err
	}
	fmt.Println("set", worker, key)

	fmt.Println("counting", worker, counter)
	count, err := client.Incr(ctx, counter).Result()
	if err != nil {
		return err
	}
	fmt.Println("count", worker, counter, count)

	began := time.Now()
	lock, err := redislock.Obtain(ctx, client, "go-redis:lock", 4*time.Second, nil)
	if errors.Is(err, redislock.ErrNotObtained) {
		return nil
	} else if err != nil {
		return err
	}
	if time.Since(began) < 3*time.Second {
		fmt.Println("holders", worker, holders.Add(1))
		time.Sleep(30 * time.Millisecond)
		holders.Add(-1)
	}
	return lock.Release(ctx)
}

func work(worker int, port, counter string) {
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port})
	for round := 0; ; round++ {
		if err := step(client, worker, counter, fmt.Sprintf("go-redis:%d:%d", worker, round)); err != nil {
			fmt.Println("error", worker, err)
		}
		time.Sleep(40 * time.Millisecond)
	}
}

func main() {
	if os.Args[1] == "cluster" {
		cluster(os.Args[2], os.Args[3:])
	}
	ports := os.Args[1:]
	last := len(ports) - 1
	for worker, port := range ports[:last] {
		go work(worker, port, "go-redis:shared")
	}
	work(last, ports[last], "go-redis:resent")
}
