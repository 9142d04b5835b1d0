"""A file system on a loop device, which can lose everything that was not synced."""

import ctypes
import fcntl
import os
import random
import struct
import subprocess
from pathlib import Path

FILE_SYSTEMS = ("ext4", "xfs", "btrfs")
IMAGE_BYTES = 2 << 30
PAGE_BYTES = 4096
FS_IOC_SHUTDOWN = 0x8004587D
SHUTDOWN_WITHOUT_LOG_FLUSH = 2
SYNC_FILE_RANGE_WRITE_AND_WAIT = 7


def sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


class Disk:
    def __init__(self, path: Path, kind: str) -> None:
        self.path = path
        self.image = path.with_suffix(".img")
        path.mkdir()
        with self.image.open("wb") as image:
            image.truncate(IMAGE_BYTES)
        subprocess.run([f"mkfs.{kind}", "-q", self.image], check=True, stdout=subprocess.DEVNULL)
        self.mount()

    def mount(self) -> None:
        subprocess.run(["mount", "-o", "loop", self.image, self.path], check=True)

    def unmount(self) -> None:
        subprocess.run(["umount", self.path], check=True)

    def shut_down(self) -> None:
        """Stops all writes to the image. The file system must be mounted again before it is used."""
        # Without the mount, this would shut down the machine's own file system.
        if not self.path.is_mount():
            raise RuntimeError(f"{self.path} is not mounted")
        descriptor = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, FS_IOC_SHUTDOWN, struct.pack("I", SHUTDOWN_WITHOUT_LOG_FLUSH))
        except OSError as error:
            raise RuntimeError(f"the kernel cannot shut down {self.path}; use a newer one, or leave out this file system") from error
        finally:
            os.close(descriptor)

    def write_some_pages(self) -> None:
        """Writes random pages at both ends of each file and commits the journal, as the kernel may at any time."""
        write_range = ctypes.CDLL(None).sync_file_range
        write_range.argtypes = [ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint]
        for path in filter(Path.is_file, self.path.rglob("*")):
            starts = range(0, path.stat().st_size, PAGE_BYTES)
            with path.open("rb") as file:
                for start in {*starts[:32], *starts[-32:]}:
                    if random.getrandbits(1):
                        write_range(file.fileno(), start, PAGE_BYTES, SYNC_FILE_RANGE_WRITE_AND_WAIT)
        unrelated = self.path / f"commit-{random.getrandbits(64)}"
        unrelated.touch()
        sync(unrelated)

    def check_that_cuts_work(self) -> None:
        path = self.path / "proof"
        path.write_bytes(b"synced")
        sync(path)
        sync(self.path)
        with path.open("r+b") as file:
            file.write(b"not synced")
        self.shut_down()
        self.unmount()
        self.mount()
        if path.read_bytes() != b"synced":
            raise RuntimeError(f"a cut left {path.read_bytes()!r} instead of the synced bytes, so this test would prove nothing")
