"""redis-py with its pipelines and its lock. Prints the events that clients.test.ts reads."""

import itertools
import sys
import threading
import time

import redis

PORTS = [int(port) for port in sys.argv[1:]]
guard = threading.Lock()
holders = 0


def report(*words):
    with guard:
        print(*words, flush=True)


def add_holder(change):
    global holders
    with guard:
        holders += change
        return holders


def step(client, worker, number):
    key = f"redis-py:{worker}:{number}"
    client.pipeline().set(key, key).expire(key, 600).execute()
    report("set", worker, key)

    counter = "redis-py:resent" if worker == len(PORTS) - 1 else "redis-py:shared"
    report("counting", worker, counter)
    report("count", worker, counter, client.incr(counter))

    lock = client.lock("redis-py:lock", timeout=4)
    began = time.monotonic()
    if lock.acquire(blocking=False):
        if time.monotonic() - began < 3:
            report("holders", worker, add_holder(1))
            time.sleep(0.03)
            add_holder(-1)
        lock.release()


def work(worker, port):
    client = redis.Redis("127.0.0.1", port)
    for number in itertools.count():
        try:
            step(client, worker, number)
        except redis.RedisError as error:
            report("error", worker, error)
        time.sleep(0.04)


threads = [threading.Thread(target=work, args=pair) for pair in enumerate(PORTS)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
