"""redis-py in cluster mode. Prints the events that cluster-mode.test.ts reads."""

import itertools
import sys
import time

import redis

files = dict(zip(["ssl_ca_certs", "ssl_certfile", "ssl_keyfile"], sys.argv[2:]))
tls = {"ssl": True, **files} if files else {}
client = redis.RedisCluster("127.0.0.1", int(sys.argv[1]), **tls)

listed = None
for number in itertools.count():
    key = f"redis-py:{number}"
    try:
        if listed is None:
            client.pipeline().incr("ana").incr("bob").execute()
            listed = list(client.scan_iter("first:*"))
            print("listed", len(listed), flush=True)
        client.set(key, key)
        print("set", key, flush=True)
    except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
        print("error", error, flush=True)
    time.sleep(0.04)
