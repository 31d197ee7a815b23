"""Standalone redis-py with its default pipelines, on unrelated keys. Prints each result as JSON."""

import json
import sys

import redis

client = redis.Redis("127.0.0.1", int(sys.argv[1]), decode_responses=True)

mixed = client.pipeline().set("bob", 100).incr("visits").hset("user:1", "name", "Ada").get("bob")
print(json.dumps(mixed.execute()))


def transfer(pipe):
    if int(pipe.get("bob")) >= 60:
        pipe.multi()
        pipe.decrby("bob", 60).incrby("ada", 60)


print(json.dumps([client.transaction(transfer, "bob", "ada") for _ in range(2)]))

bulk = client.pipeline()
for number in range(500):
    bulk.set(f"key:{number}", number).expire(f"key:{number}", 600)
print(json.dumps([all(bulk.execute()), client.delete(*(f"key:{n}" for n in range(600)))]))
