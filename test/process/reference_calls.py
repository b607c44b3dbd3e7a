"""Makes seeded random system calls on a local directory and on mounts, and compares the results.

usage: reference_calls.py FIRST_SEED COUNT LOCAL STORE OBSERVER HOST HOST

Even seeds use one host. Odd ones move among both hosts and an external writer, and close all files
before each move. The observer is a mount that caches nothing and syncs at each call.
Each allowed difference names its row of "Differences from a local disk" in
docs/reference/mount.md.
"""

import contextlib
import ctypes
import errno
import mmap
import os
import pickle
import random
import shutil
import stat
import sys
import tempfile
import time
import zlib
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field
from itertools import repeat

PROCESSES = 6
STEPS = 24
FILES = ["a", "a", "a", "b", "b", "d/c"]
NAMES = [".", "a", "b", "d", "d/c"]
LENGTHS = [0, 1, 7, 100, 4096, 5000, 20_000, 150_000]
ALL = 1 << 20
# Times that the calls set lie below this, and those of the clock above.
SET_NS_MAX = 10**18
CLOCK_REALTIME_COARSE = 5
LIBC = ctypes.CDLL(None, use_errno=True)
FLAG_SHARES = {
    "O_CREAT": 0.6, "O_TRUNC": 0.3, "O_APPEND": 0.3, "O_EXCL": 0.05, "O_SYNC": 0.15,
    "O_DSYNC": 0.15, "O_DIRECT": 0.1, "O_NONBLOCK": 0.1, "O_NOATIME": 0.1, "O_NOFOLLOW": 0.1,
    "O_NOCTTY": 0.1, "O_DIRECTORY": 0.01,
}


class Difference(Exception):
    pass


def expect(what, got, wanted):
    if got != wanted:
        raise Difference(f"{what}: {got} instead of {wanted}")


def outcome(call, *arguments):
    """The result, with a digest in place of bytes, or the name of the error."""
    try:
        result = call(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]
    return f"{len(result)} bytes {zlib.crc32(result):x}" if isinstance(result, bytes) else result


def in_child(call, *arguments):
    """As `outcome`, by a process that inherits all descriptors, and closes them as it ends."""
    source, sink = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            os.write(sink, pickle.dumps(outcome(call, *arguments)))
        finally:
            os._exit(0)
    os.close(sink)
    os.waitpid(pid, 0)
    with open(source, "rb") as answer:
        return pickle.load(answer)


def content(path):
    with open(path, "rb") as file:
        return file.read()


def statuses(root):
    fd = os.open(root, os.O_PATH)
    try:
        return [outcome(lambda: os.stat(name, dir_fd=fd)) for name in NAMES]
    finally:
        os.close(fd)


def next_tick():
    """Waits until both file systems would give a change another time."""
    due = time.time_ns() + 1_000_000
    while time.clock_gettime_ns(CLOCK_REALTIME_COARSE) <= due:
        time.sleep(0.001)


def drained(piece_at, offset):
    result = b""
    while piece := piece_at(offset + len(result)):
        result += piece
    return result


def by_pread(fd, offset):
    return drained(lambda at: os.pread(fd, ALL, at), offset)


def by_sendfile(fd, offset):
    with tempfile.TemporaryFile() as copy:
        while os.sendfile(copy.fileno(), fd, offset + os.fstat(copy.fileno()).st_size, ALL):
            pass
        return by_pread(copy.fileno(), 0)


def by_splice(fd, offset):
    source, sink = os.pipe()
    with open(source, "rb"), open(sink, "wb"):
        return drained(lambda at: os.read(source, os.splice(fd, sink, ALL, at)), offset)


def by_mmap(fd, offset):
    length = os.fstat(fd).st_size
    if length == 0:
        return b""
    with mmap.mmap(fd, length, mmap.MAP_PRIVATE, mmap.PROT_READ) as mapping:
        return mapping[offset:]


def write_mapped(fd, offset, data):
    length = os.fstat(fd).st_size
    data = data[: max(0, length - offset)]
    if data:
        with mmap.mmap(fd, length) as mapping:
            mapping[offset : offset + len(data)] = data
            mapping.flush()


def copy_range(source, target, offset):
    """Some builds of Python lack this call. It advances both positions."""
    here, there = ctypes.c_int64(0), ctypes.c_int64(offset)
    arguments = source, ctypes.byref(here), target, ctypes.byref(there), ctypes.c_size_t(ALL), 0
    while count := LIBC.copy_file_range(*arguments):
        if count < 0:
            raise OSError(ctypes.get_errno(), "copy_file_range")
    return here.value


@dataclass
class Open:
    local: int
    mounted: int
    flags: int

    @property
    def writes(self):
        return self.flags & (os.O_ACCMODE | os.O_TRUNC | os.O_CREAT) != 0


@dataclass
class Run:
    seed: int
    local: str
    store: str
    observer: str
    hosts: list[str]
    opens: list[Open] = field(default_factory=list)
    trace: list[str] = field(default_factory=list)
    differences: dict[str, str] = field(default_factory=dict)
    # The statuses at the last comparison, and whether a writer was open then.
    before: dict = field(default_factory=dict)
    was_written: bool = False

    def __post_init__(self):
        self.dice = random.Random(self.seed)
        self.is_spread = self.seed % 2 == 1
        self.host = self.hosts[0]

    def note(self, what, got, wanted):
        """As `expect`, for differences after which the run can go on."""
        if got != wanted:
            self.differences.setdefault(what, f"{got} instead of {wanted}, at {len(self.trace)}")

    def play(self):
        for root in self.local, self.host:
            os.makedirs(f"{root}/d")
        self.compare()
        for _ in range(STEPS):
            self.dice.choice(self.steps())()
            if not (self.is_spread and self.opens):
                self.compare()
        self.close_all()

    def steps(self):
        steps = [self.open] * (4 if len(self.opens) < 3 else 0) + [self.change_name] * 2
        if self.opens:
            steps += [self.read, self.write, self.write, self.change_open, self.close] * 2
        if self.is_spread:
            steps += [self.move] * 3 + [self.write_externally] * 2
        return steps

    def both(self, text, call, local, mounted):
        run = in_child if self.dice.random() < 0.2 else outcome
        self.trace.append(text + (" by a child" if run is in_child else ""))
        wanted = outcome(call, *local)
        expect("result", run(call, *mounted), wanted)
        return wanted

    def on_open(self, one, text, call):
        return self.both(f"{text} on {one.mounted}", call, [one.local], [one.mounted])

    def data(self):
        return self.dice.randbytes(self.dice.choice(LENGTHS[1:]))

    def past(self):
        return self.dice.randrange(10**9, SET_NS_MAX)

    def open(self, name=None, words=None):
        dice = self.dice
        name = name or dice.choice(FILES)
        words = words or [
            dice.choice(["O_RDONLY", "O_WRONLY", "O_RDWR"]),
            *(word for word, share in FLAG_SHARES.items() if dice.random() < share),
        ]
        flags = sum({getattr(os, word) for word in words if word != "O_DSYNC"})
        flags |= os.O_DSYNC if "O_DSYNC" in words else 0
        self.trace.append(f"open {name} {'|'.join(words)}")
        # A disk would want aligned buffers.
        local = outcome(os.open, f"{self.local}/{name}", flags & ~os.O_DIRECT, 0o644)
        mounted = outcome(os.open, f"{self.host}/{name}", flags, 0o644)
        if isinstance(local, str) or isinstance(mounted, str):
            return expect("result", mounted, local)
        self.opens.append(Open(local, mounted, flags))
        self.trace[-1] += f" as {mounted}"
        if dice.random() < 0.7:
            (self.write if flags & os.O_ACCMODE == os.O_WRONLY else self.read)(self.opens[-1])

    def close(self):
        one = self.opens.pop(self.dice.randrange(len(self.opens)))
        self.trace.append(f"close {one.mounted}")
        os.close(one.local)
        expect("result", outcome(os.close, one.mounted), None)

    def close_all(self):
        while self.opens:
            self.close()
        self.compare()

    def move(self):
        self.close_all()
        self.host = self.dice.choice(self.hosts)
        self.trace.append(f"on host {self.hosts.index(self.host)}")
        self.open(words=["O_RDONLY"])

    def read(self, one=None):
        one = one or self.dice.choice(self.opens)
        way = self.dice.choice([by_pread, by_sendfile, by_splice, by_mmap, None])
        offset = self.dice.choice([0, 0, *LENGTHS])
        if way is None:
            return self.copy(one)
        self.on_open(one, f"read {way.__name__} from {offset}", lambda fd: way(fd, offset))

    def copy(self, source):
        """copy_file_range(2) works only within a file system."""
        inode = os.fstat(source.local).st_ino
        others = [one for one in self.opens if os.fstat(one.local).st_ino != inode]
        if not others:
            return self.on_open(source, "lseek to the end", lambda fd: os.lseek(fd, 0, os.SEEK_END))
        target, offset = self.dice.choice(others), self.dice.choice(LENGTHS)
        text = f"copy_file_range {source.mounted} to {target.mounted} at {offset}"
        local, mounted = [source.local, target.local], [source.mounted, target.mounted]
        self.both(text, copy_range, [*local, offset], [*mounted, offset])

    def write(self, one=None):
        one = one or self.dice.choice(self.opens)
        data, offset = self.data(), self.dice.choice(LENGTHS)
        calls = {
            "write": lambda fd: os.write(fd, data),
            f"pwrite at {offset}": lambda fd: os.pwrite(fd, data, offset),
            f"mmap at {offset}": lambda fd: write_mapped(fd, offset, data),
        }
        text = self.dice.choice(["write", *calls])
        count = self.on_open(one, f"{text}, {len(data)} bytes", calls[text])
        if count == len(data) and one.flags & os.O_DSYNC:
            self.compare_stored(one)

    def change_open(self):
        one, length, past = self.dice.choice(self.opens), self.dice.choice(LENGTHS), self.past()
        calls = {
            f"ftruncate to {length}": lambda fd: os.ftruncate(fd, length),
            f"fallocate {length + 1}": lambda fd: self.extend(fd, length + 1),
            "fstat": lambda fd: (os.fstat(fd).st_size, os.fstat(fd).st_nlink),
            "futimens": lambda fd: os.utime(fd, ns=(past, past)),
            "fsync": os.fsync,
        }
        text = self.dice.choice(list(calls))
        self.on_open(one, text, calls[text])
        if text == "fsync":
            self.compare_stored(one)

    @staticmethod
    def extend(fd, length):
        """Row "fallocate": it only sets the length, so within a file it moves no time."""
        if length > os.fstat(fd).st_size:
            os.posix_fallocate(fd, 0, length)

    def change_name(self):
        dice = self.dice
        name, other = dice.choice(FILES), dice.choice(FILES)
        length, past, mode = dice.choice(LENGTHS), self.past(), dice.choice([0o600, 0o644, 0o755])
        calls = {
            f"unlink {name}": lambda at: os.unlink(f"{at}/{name}"),
            f"rename {name} {other}": lambda at: os.rename(f"{at}/{name}", f"{at}/{other}"),
            f"truncate {name} to {length}": lambda at: os.truncate(f"{at}/{name}", length),
            f"utimes {name}": lambda at: os.utime(f"{at}/{name}", ns=(past, past)),
            f"touch {name}": lambda at: os.utime(f"{at}/{name}"),
            f"chmod {name}": lambda at: os.chmod(f"{at}/{name}", mode),
            "mkdir d": lambda at: os.mkdir(f"{at}/d"),
            "rmdir d": lambda at: os.rmdir(f"{at}/d"),
            "list": lambda at: sorted(os.listdir(at)),
        }
        # Row "stat": a kernel's old names decide whether it sends a rename within one inode.
        if not self.is_spread:
            calls[f"link {name} {other}"] = lambda at: os.link(f"{at}/{name}", f"{at}/{other}")
        elif name == other:
            del calls[f"rename {name} {other}"]
        text = dice.choice(list(calls))
        self.both(text, calls[text], [self.local], [self.host])

    def write_externally(self):
        """Files get an earlier time, as do objects that were uploaded long before their sync."""
        self.close_all()
        name, data, past = self.dice.choice(["a", "b"]), self.data(), self.past()
        removes = self.dice.random() < 0.2
        self.trace.append(f"external {'unlink' if removes else f'write of {len(data)} bytes'} {name}")
        for path in f"{self.local}/{name}", f"{self.store}/{name}":
            if removes:
                outcome(os.unlink, path)
                continue
            os.makedirs(self.store, exist_ok=True)
            with open(path, "wb") as file:
                file.write(data)
            os.utime(path, ns=(past // 10**9 * 10**9,) * 2)
        os.listdir(self.observer)
        self.compare()
        self.open(name, ["O_RDONLY"])

    def compare_stored(self, one=None):
        """The store has all files, or the names of one that was just synced."""
        for name in set(FILES):
            local = f"{self.local}/{name}"
            if one is None or outcome(lambda: os.stat(local).st_ino) == os.fstat(one.local).st_ino:
                stored = outcome(content, f"{self.store}/{name}")
                self.note(f"{name} in the store", stored, outcome(content, local))

    def compare(self):
        # Row "stat": a host may show the changes of others late.
        root = self.observer if self.is_spread else self.host
        now = {}
        for name, local, mounted in zip(NAMES, statuses(self.local), statuses(root)):
            if isinstance(local, str) or isinstance(mounted, str):
                expect(f"stat {name}", mounted, local)
                continue
            now[name] = local, mounted
            if stat.S_ISREG(local.st_mode):
                for what in "st_size", "st_nlink", "st_mode":
                    expect(f"{what} of {name}", getattr(mounted, what), getattr(local, what))
            self.compare_times(name, local, mounted)
        self.compare_inodes(now.values())
        if not self.opens:
            self.compare_stored()
        self.before, self.was_written = now, any(one.writes for one in self.opens)
        next_tick()

    def compare_times(self, name, local, mounted):
        if local.st_mtime_ns < SET_NS_MAX:
            self.note(f"mtime of {name}", mounted.st_mtime_ns, local.st_mtime_ns)
        local_before, before = self.before.get(name, (None, None))
        if before is None or local_before.st_ino != local.st_ino:
            return
        for what in "st_mtime_ns", "st_ctime_ns":
            has_moved = getattr(local, what) != getattr(local_before, what)
            # Row "times": a commit moves them again.
            if has_moved or not self.was_written or stat.S_ISDIR(local.st_mode):
                moved = getattr(mounted, what) != getattr(before, what)
                self.note(f"{what} of {name} has moved", moved, has_moved)
        self.note(f"ctime of {name} went back", mounted.st_ctime_ns < before.st_ctime_ns, False)

    def compare_inodes(self, pairs):
        """Archives keep only the low 16 bits."""
        numbers = {(local.st_ino, mounted.st_ino, mounted.st_ino & 0xFFFF) for local, mounted in pairs}
        for column in zip(*numbers):
            self.note("count of inode numbers", len(set(column)), len(numbers))


def report_of(seed, roots):
    """Empty if nothing differs."""
    local, store, observer, *hosts = (f"{root}/{seed}" for root in roots)
    run = Run(seed, local, store, observer, hosts)
    try:
        run.play()
    except Difference as difference:
        run.differences["at the end"] = str(difference)
    for one in run.opens:
        os.close(one.local)
        with contextlib.suppress(OSError):
            os.close(one.mounted)
    shutil.rmtree(local)
    heads = [f"seed {seed}: {what}: {text}\n" for what, text in run.differences.items()]
    steps = [f"{at:6} {step}\n" for at, step in enumerate(run.trace, 1)]
    return "".join(heads + steps) if heads else ""


def main(first, count, *roots):
    seeds = range(int(first), int(first) + int(count))
    failures = 0
    with ProcessPoolExecutor(PROCESSES) as pool:
        for report in filter(None, pool.map(report_of, seeds, repeat(roots))):
            failures += 1
            print(report, end="", flush=True)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
