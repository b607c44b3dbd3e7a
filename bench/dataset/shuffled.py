"""Lists or reads the files of generated_bucket.ts through a mount, and prints their number.

  shuffled.py ROOT list
  shuffled.py ROOT read FILES DIRECTORIES COUNT SEED

"read" takes the same random sample of COUNT files each time, in an order that depends on the seed.
"""
import multiprocessing
import os
import random
import sys

PROCESSES = 32
root, work, *numbers = sys.argv[1:]


def read(number):
    key = f"data/{number % directories}/{number}.jpg"
    with open(f"{root}/{key}", "rb", buffering=0) as file:
        assert file.read() == key.ljust(1024).encode(), key


if work == "list":
    print(sum(len(names) for _, _, names in os.walk(f"{root}/data")))
else:
    files, directories, count, seed = map(int, numbers)
    with multiprocessing.get_context("fork").Pool(PROCESSES) as pool:
        sample = random.Random(0).sample(range(files), files)[:count]
        random.Random(seed).shuffle(sample)
        print(len(pool.map(read, sample, chunksize=64)))
