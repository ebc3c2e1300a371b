"""watched_close.py DIR PID...: a lookup that waits for a paused engine gives a new file no older size than its close has."""
import os
import signal
import sys
import threading
import time

top, engines = sys.argv[1], [int(pid) for pid in sys.argv[2:]]
PAUSE_S, NAME_S = 0.3, 0.15  # after the second time, the kernel looks a name up again


for i, engine in enumerate(engines * 3):
    path = f"{top}/{i}"
    with open(path, "wb", 0) as f:
        size = f.write(bytes(1 << 20))
        time.sleep(NAME_S)
        size += f.write(b"x")
        os.kill(engine, signal.SIGSTOP)
        threads = [threading.Timer(PAUSE_S, os.kill, [engine, signal.SIGCONT]), threading.Timer(PAUSE_S / 3, f.close)]
        for thread in threads:
            thread.start()
        seen = os.stat(path).st_size
        for thread in threads:
            thread.join()
    assert seen == os.stat(path).st_size == size, (i, seen, size)
