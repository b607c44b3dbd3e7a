"""What pandas, PyArrow, DuckDB and scripts do with the cluster's files by alluxiofs.

Prints each case that ends in another way than wanted. The first argument is the address."""

import os
import sys

import alluxiofs
import duckdb
import fsspec
import pandas
import pyarrow.dataset

fsspec.register_implementation("alluxiofs", alluxiofs.AlluxioFileSystem)
files = fsspec.filesystem("alluxiofs", worker_hosts=sys.argv[1])
ROOT = "alluxio://cluster/python"
BYTES = bytes(range(256)) * 9000


def case(name, wanted, found):
    if found != wanted:
        print(f"{name}: wanted {wanted!r:.200}, found {found!r:.200}")


files.mkdir(ROOT)
for path in (f"{ROOT}/a+b c", f"{ROOT}/plain.csv"):
    files.write_bytes(path, b"x,y\n1,2\n3,4\n")
    case(f"size of {path}", 12, files.info(path)["size"])
    case(f"text of {path}", [4, 6], pandas.read_csv(files.open(path)).sum().tolist())

files.write_bytes(f"{ROOT}/big", BYTES)
case("whole", True, files.read_bytes(f"{ROOT}/big") == BYTES)
case("range", BYTES[70_000:1_500_000], files.cat_file(f"{ROOT}/big", 70_000, 1_500_000))
case("from a place on", BYTES[5:], files.cat_file(f"{ROOT}/big", 5))
for start, end in ((0, 0), (5, 5), (9, 3), (-8, None), (-8, -3), (2, -3), (-(10**8), 4)):
    case(f"slice {start}:{end}", BYTES[start:end], files.cat_file(f"{ROOT}/big", start, end))
case("head", BYTES[:5], files.head(f"{ROOT}/big", 5))
case("tail", BYTES[-5:], files.tail(f"{ROOT}/big", 5))
with files.open(f"{ROOT}/big") as file:
    file.seek(-300, 2)
    case("seek", BYTES[-300:], file.read())

# The package remembers the size of a file. These are the guide's two ways past that.
files.write_bytes(f"{ROOT}/plain.csv", b"longer than it was")
case("replaced", b"longer than it was", files.read_bytes(f"{ROOT}/plain.csv"))
files.file_info_cache.clear()
case("opened again", b"longer than it was", files.open(f"{ROOT}/plain.csv").read())

frame = pandas.DataFrame({"n": range(50_000)})
frame.to_parquet("frame.parquet")
files.upload("frame.parquet", f"{ROOT}/new/frame.parquet")
with files.open(f"{ROOT}/new/frame.parquet") as file:
    case("parquet", True, pandas.read_parquet(file).equals(frame))

# Programs that are given a directory open the names that its listing has.
SALES = f"{ROOT}/new/sales"
for part in ("2023/a b", "2024/c"):
    files.upload("frame.parquet", f"{SALES}/{part}.parquet")
case("glob", [f"{SALES}/2024/c.parquet"], files.glob(f"{SALES}/*4/*.parquet"))
sales = pyarrow.dataset.dataset(SALES, filesystem=files)
case("PyArrow", 100_000, sales.count_rows())
case("DuckDB", [(2 * int(frame.n.sum()),)], duckdb.sql("SELECT sum(n) FROM sales").fetchall())
by_store = fsspec.filesystem("alluxiofs", worker_hosts=sys.argv[1], target_protocol="file")
stored = files.info(SALES)["ufs_path"].removeprefix("file://")
case("by the store", 100_000, pyarrow.dataset.dataset(stored, filesystem=by_store).count_rows())

files.copy(f"{ROOT}/big", f"{ROOT}/copy")
files.mv(f"{ROOT}/copy", f"{ROOT}/moved")
names = sorted(entry["name"] for entry in files.ls(ROOT, detail=True))
case("names", [f"{ROOT}/{name}" for name in ("a+b c", "big", "moved", "new", "plain.csv")], names)
case("missing", False, files.exists(f"{ROOT}/copy"))
case("load", True, files.alluxio.load(f"{ROOT}/new"))


def refusal(call):
    try:
        call()
    except Exception as error:
        return str(error)
    return ""


# Names as Spark gives them to partitions, beside those that they would be without their escapes.
PARTS = ("ts=2024-01-01 00%3A00", "ts=2024-01-01 00:00", "k=50%25 off", "k=50% off", "k=é%2F[a]")
for name in PARTS:
    files.write_bytes(f"{ROOT}/parts/{name}", name.encode())
for name in PARTS:
    case(f"bytes of {name}", name.encode(), files.read_bytes(f"{ROOT}/parts/{name}"))
case("cut name", True, refusal(lambda: files.read_bytes(f"{ROOT}/big#2")) != "")

# A copy to a directory above would put b/b/f over b/f before that is read.
UP = f"{ROOT}/up"
for name in ("b/f", "b/b/f"):
    files.write_bytes(f"{UP}/{name}", name.encode())
text = refusal(lambda: files.copy(f"{UP}/b", UP, recursive=True, force=True))
case("copy over its source", True, "would overwrite the source" in text)
case("source", b"b/f", files.read_bytes(f"{UP}/b/f"))
files.copy(f"{UP}/b/b", f"{UP}/b", recursive=True, force=True)
case("copy to a directory above", b"b/b/f", files.read_bytes(f"{UP}/b/f"))

# The package's rm() sends these flags under the names of others.
KEPT = os.path.join(stored, "2024", "c.parquet")
files.rm(f"{SALES}/2024", recursive=True, remove_alluxio_only=True)
case("kept in the store", True, os.path.exists(KEPT))
THEIRS = os.path.join(stored, "2023", "theirs")
open(THEIRS, "x").close()
text = refusal(lambda: files.rm(f"{SALES}/2023", recursive=True, delete_mount_point=True))
case("checked", True, "not in sync" in text)
case("a file of others", True, os.path.exists(THEIRS))

files.rm(ROOT, recursive=True, delete_mount_point=True, remove_unchecked_option_char=True)
case("removed", False, files.exists(ROOT))
