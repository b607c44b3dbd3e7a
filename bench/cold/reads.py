"""Reads a mounted folder or a bucket, with the commands of ColdReads.java and two more.

    reads.py FOLDER                        reads.py BUCKET ENDPOINT KEY SECRET
    reads.py --make FOLDER                 writes a Parquet file and a model, and prints their sums
"""
import os
import sys
import zlib
from concurrent.futures import ThreadPoolExecutor

import numpy
import pyarrow
import safetensors.numpy
from pyarrow import compute, fs, parquet

MIB = 1 << 20
FOOTER = 64 << 10


def query(table):
    return compute.sum(table.filter(compute.field("c3") < 1 << 30)["c11"]).as_py() % (1 << 32)


def weigh(tensors):
    return sum(zlib.crc32(tensor) for tensor in tensors.values())


def make(folder):
    random = numpy.random.default_rng(1)
    table = pyarrow.table({f"c{n}": random.integers(1 << 31, size=MIB) for n in range(16)})
    parquet.write_table(table, f"{folder}/parquet", row_group_size=MIB // 4, use_dictionary=False)
    tensors = {f"layer{n:02}": random.random(2 * MIB, dtype="float32") for n in range(32)}
    safetensors.numpy.save_file(tensors, f"{folder}/safetensors")
    print(query(table), weigh(tensors))


def whole(path):
    crc = 0
    with files.open_input_file(path) as file:
        # Each read of a bucket is a request.
        while piece := file.read(MIB if is_mounted else 16 * MIB):
            crc = zlib.crc32(piece, crc)
    return crc


def parts(path):
    with files.open_input_file(path) as file:
        size = file.size()
        return zlib.crc32(file.read_at(FOOTER, size - FOOTER) + file.read_at(MIB, size // 3))


def columns(path):
    with files.open_input_file(path) as file:
        return query(parquet.ParquetFile(file, pre_buffer=True).read(["c3", "c11"]))


def model(path):
    if is_mounted:
        return weigh(safetensors.numpy.load_file(path))
    with files.open_input_file(path) as file:
        return weigh(safetensors.numpy.load(file.read()))


def run(work, path, count):
    if work == "list":
        if is_mounted:
            return sum(len(names) for _, _, names in os.walk(path))
        return sum(info.is_file for info in files.get_file_info(fs.FileSelector(path, recursive=True)))
    read = {"same": whole, "each": whole, "footers": parts, "parquet": columns, "safetensors": model}
    with ThreadPoolExecutor(8) as pool:
        return sum(pool.map(read[work], (f"{path}/{0 if work == 'same' else n}" for n in range(count))))


root, *rest = sys.argv[1:]
if root == "--make":
    sys.exit(make(*rest))
is_mounted = not rest
files = fs.LocalFileSystem() if is_mounted else fs.S3FileSystem(
    endpoint_override=rest[0], access_key=rest[1], secret_key=rest[2], region="us-east-1"
)
for line in sys.stdin:
    work, path, count = line.split()
    print(run(work, root + path, int(count)), flush=True)
