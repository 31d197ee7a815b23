package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// cluster runs go-redis in cluster mode. Prints the events that cluster-mode.test.ts reads.
func cluster(port string, files []string) {
	ctx := context.Background()
	options := &redis.ClusterOptions{Addrs: []string{"127.0.0.1:" + port}}
	if os.Getenv("EXPECT_PAUSE") != "" {
		options.ClusterStateReloadInterval = time.Second
		options.ReadTimeout = 3 * time.Second
		// By default, each command and each reload that picks the paused node dials it for 25 s.
		options.DialTimeout = 2 * time.Second
		options.DialerRetries = 1
	}
	if len(files) > 0 {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(must(os.ReadFile(files[0])))
		own := must(tls.LoadX509KeyPair(files[1], files[2]))
		options.TLSConfig = &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}
	}
	client := redis.NewClusterClient(options)
	listed := false
	for round := 0; ; round++ {
		if !listed {
			keys, err := client.Keys(ctx, "first:*").Result()
			if err != nil {
				fmt.Println("error", err)
				continue
			}
			listed = true
			fmt.Println("listed", len(keys))
		}
		key := fmt.Sprintf("go-redis:%d", round)
		if err := client.Set(ctx, key, key, 0).Err(); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println("set", key)
		}
		time.Sleep(40 * time.Millisecond)
	}
}
