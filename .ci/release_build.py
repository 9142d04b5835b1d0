"""Reads how the release build compiles each source, for the scripts that parse C++ without building it.

The working directory must be the root of the repository.
"""

import json
import os
import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

BUILD = Path("build/release")


@dataclass(frozen=True)
class Unit:
    """A translation unit: one source, or a unity batch."""

    compiler: str
    flags: tuple[str, ...]  # without the precompiled header; paths in them are absolute
    pch: str | None  # the target that builds its precompiled header
    files: tuple[str, ...]

    def flags_with_pch(self):
        return [*self.flags, *(["-include-pch", f"pch/{self.pch}.pch"] if self.pch else [])]


def included_by(path):
    """Returns the files of the project that a file includes directly."""
    return re.findall(r'^#include "(.*)"', Path(path).read_text(), re.MULTILINE)


def configure():
    """Configures the release build, and returns the Unit of each source that it compiles."""
    subprocess.run(["cmake", "--preset", "release"], stdout=subprocess.DEVNULL, check=True)
    units = {}
    for entry in json.loads((BUILD / "compile_commands.json").read_text()):
        path = Path(os.path.relpath(os.path.realpath(entry["file"])))
        if not path.is_relative_to(BUILD):
            files = (str(path),)
        else:
            files = tuple(f for f in included_by(path) if f.endswith(".cpp")) if path.exists() else ()
        pch = re.search(r" -include-pch pch/(\w+)\.pch", entry["command"])
        compiler, *flags = shlex.split(entry["command"].replace(pch[0], "") if pch else entry["command"])
        unit = Unit(compiler, tuple(flags[: flags.index("-o")]), pch and pch[1], files)
        units.update(dict.fromkeys(files, unit))
    return units


def unit_of(path, units):
    """Returns the file's Unit. A header or a fuzz target gets one of its own, with the flags of the nearest source."""
    if path in units:
        return units[path]
    near = units[max(units, key=lambda source: (len(os.path.commonpath([source, path])), not source.endswith("_test.cpp")))]
    return Unit(near.compiler, near.flags, near.pch, (path,))


def build_pchs(units):
    if targets := {unit.pch for unit in units if unit.pch}:
        subprocess.run(["ninja", "-C", BUILD, "--quiet", *sorted(targets)], check=True)


def write_batch(path, files):
    """Writes a source that includes the files, as a unity batch does, and returns its path."""
    path.write_text("".join(f'#include "{os.path.abspath(file)}"\n' for file in files))
    return path


def run_all(commands):
    """Runs the commands in the build directory, one on each core. Yields their results in order."""

    def run(command):
        return subprocess.run(command, cwd=BUILD, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")

    pool = ThreadPoolExecutor(int(os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL") or len(os.sched_getaffinity(0))))
    try:
        yield from pool.map(run, commands)
    finally:
        pool.shutdown(cancel_futures=True)
