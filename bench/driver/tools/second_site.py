"""A first backup to a container behind a link with delay, beside rsync between two mounts over the same link."""
import os
import shutil
import sys
import time

from ..procs import PROJECT, call
from ..table import Limit
from ..versus import medians, rounds
from .backup import CHANGE_BYTES, GROUP, Backup

FILE_NR, ROUND_TRIP_MS = 10000, 20
RELAY = PROJECT / "tests/cluster/backup/relay.py"
RSH = f"{sys.executable} {RELAY} --delay-ms {ROUND_TRIP_MS}"


class SecondSite(Backup):
    def rsync_between_mounts(self, source: str, target: str) -> float:
        call(["daos", "container", "create", "--type=POSIX", self.system.POOL, target], 60, env=self.system.env)
        mounts = [self.system.mount("site." + cont, cont=cont) for cont in (source, target)]
        begin = time.monotonic()
        call(["rsync", "-a", "-e", RSH, f"{mounts[0]}/", f"site2.invalid:{mounts[1]}/"], 3600)
        seconds = time.monotonic() - begin
        for where in mounts:
            self.system.unmount(where)
        return seconds

    def small_files(self, per_dir: int) -> None:
        tree, source = self.local / "tree", f"site_{per_dir}"
        for i in range(FILE_NR):
            (tree / str(i // per_dir)).mkdir(parents=True, exist_ok=True)
            (tree / str(i // per_dir) / str(i)).write_bytes(os.urandom(CHANGE_BYTES))
        url = self.fill(source, tree)
        shutil.rmtree(tree)

        def measure() -> dict[str, float]:
            far = f"site2.invalid:daos://{self.system.POOL}/site_backup"
            seconds = {"backup": self.filesystem("backup", url, far, "--rsh", RSH).seconds,
                       "rsync": self.rsync_between_mounts(source, "site_rsync")}
            for cont in "site_backup", "site_rsync":
                call(["daos", "container", "destroy", "--force", self.system.POOL, cont], 120, env=self.system.env)
            return {name: 1000 * value for name, value in seconds.items()}
        ours, base = medians(rounds(self.bench, measure), "backup", "rsync")
        self.bench.table.add(GROUP, f"second site, {FILE_NR:,} files, {per_dir:,} in a directory", ours, "ms",
                             Limit("rsync between two mounts", base, True), None, base)

    def run(self) -> None:
        try:
            for per_dir in 1000, 20:
                self.bench.attempt(GROUP, f"second site, {per_dir} in a directory", lambda nr=per_dir: self.small_files(nr))
        finally:
            shutil.rmtree(self.local)
