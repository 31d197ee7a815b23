// Puts, gets, compares and sets, transfers, and scans through one node or router.
// docs/coding/grpc.md shows how to run it.
package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	kvv1 "example/kv/v1"
)

const (
	namespace   = "accounts"
	attemptsMax = 10
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 5 {
		log.Fatal("usage: example HOST:PORT CA CERT KEY")
	}
	authority := x509.NewCertPool()
	if !authority.AppendCertsFromPEM(must(os.ReadFile(os.Args[2]))) {
		log.Fatalf("%s holds no certificate", os.Args[2])
	}
	login := must(tls.LoadX509KeyPair(os.Args[3], os.Args[4]))
	secure := credentials.NewTLS(&tls.Config{RootCAs: authority, Certificates: []tls.Certificate{login}})
	// A reply has all siblings of a key, which can exceed the default of 4 MiB.
	large := grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(18 << 20))
	connection := must(grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(secure), large))
	defer connection.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	run(ctx, kvv1.NewKvClient(connection))
}

func run(ctx context.Context, kv kvv1.KvClient) {
	ana, bob := []byte("account:ana"), []byte("account:bob")
	must(kv.Put(ctx, &kvv1.PutRequest{Namespace: namespace, Key: ana, Value: []byte("100")}))
	read := must(kv.Get(ctx, &kvv1.GetRequest{Namespace: namespace, Key: ana}))
	fmt.Printf("ana has %s\n", read.Value)

	balance := strconv.Itoa(must(strconv.Atoi(string(read.Value))) + 20)
	if must(compareAndSet(ctx, kv, ana, read.Version, balance)) {
		fmt.Println("after a deposit, ana has", balance)
	}
	if !must(compareAndSet(ctx, kv, ana, read.Version, "0")) {
		fmt.Println("a write with the old version is refused")
	}

	must(kv.Put(ctx, &kvv1.PutRequest{Namespace: namespace, Key: bob, Value: []byte("0")}))
	id := rand.Text()
	for range 2 { // The second call changes nothing.
		if !must(transfer(ctx, kv, id, ana, bob, 50)) {
			log.Fatal("ana has too little")
		}
	}

	pages := must(kv.Scan(ctx, &kvv1.ScanRequest{Namespace: namespace, Prefix: []byte("account:")}))
	var lines []string
	for page, err := pages.Recv(); !errors.Is(err, io.EOF); page, err = pages.Recv() {
		for _, entry := range must(page, err).Entries {
			lines = append(lines, fmt.Sprintf("%s = %s", entry.Key, entry.Value))
		}
	}
	slices.Sort(lines) // A scan returns keys in token order.
	fmt.Println(strings.Join(lines, "\n"))
}

// compareAndSet writes the value if the key still has the version, and reports whether it did.
func compareAndSet(ctx context.Context, kv kvv1.KvClient, key, version []byte, value string) (bool, error) {
	return transact(ctx, kv, &kvv1.Transaction{
		Id:         new(rand.Text()),
		Conditions: []*kvv1.Condition{{Key: key, Kind: "version", Version: version}},
		Writes:     []*kvv1.Write{{Key: key, Kind: "put", Value: []byte(value)}},
	})
}

// transfer moves money if the payer has enough, and reports whether it did.
// After an error it may have applied, so repeat it only with the same id.
func transfer(ctx context.Context, kv kvv1.KvClient, id string, payer, payee []byte, amount int) (bool, error) {
	return transact(ctx, kv, &kvv1.Transaction{
		Id:         &id,
		Conditions: []*kvv1.Condition{{Key: payer, Kind: ">=", Operand: strconv.Itoa(amount)}},
		Writes: []*kvv1.Write{
			{Key: payer, Kind: "add", Amount: strconv.Itoa(-amount)},
			{Key: payee, Kind: "add", Amount: strconv.Itoa(amount)},
		},
	})
}

// transact reports whether the conditions held. Its retries are safe, because an id applies once.
func transact(ctx context.Context, kv kvv1.KvClient, transaction *kvv1.Transaction) (bool, error) {
	request := &kvv1.TransactRequest{Namespace: namespace, Transaction: transaction}
	for attempt := 1; ; attempt++ {
		var trailer metadata.MD
		attemptCtx, cancel := context.WithTimeout(ctx, 2*time.Second)
		_, err := kv.Transact(attemptCtx, request, grpc.Trailer(&trailer))
		cancel()
		if err == nil {
			return true, nil
		}
		failure := failureOf(err, trailer)
		if failure.Code == "KV_CONDITION_FAILED" {
			return false, nil
		}
		if !failure.Retryable || attempt == attemptsMax {
			return false, err
		}
		transaction.Retry = new(true)
		time.Sleep(time.Duration(attempt) * 100 * time.Millisecond)
	}
}

// failureOf returns the node's error. Without one, a call may be retried if it got no reply.
func failureOf(err error, trailer metadata.MD) *kvv1.Error {
	var failure kvv1.Error
	if encoded := trailer.Get("kv-error-bin"); len(encoded) > 0 && proto.Unmarshal([]byte(encoded[0]), &failure) == nil {
		return &failure
	}
	noReply := []codes.Code{codes.Unavailable, codes.DeadlineExceeded, codes.Canceled}
	return &kvv1.Error{Retryable: slices.Contains(noReply, status.Code(err))}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
