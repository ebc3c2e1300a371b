"""renames.py DIR PID MS: renames the only file in DIR again and again, until PID, which serves DIR, is killed MS milliseconds
after the tenth time."""
import errno
import os
import signal
import sys
import threading
import time

done = 0


def kill(pid, ms):
    while done < 10:
        time.sleep(0.001)
    time.sleep(ms / 1000)
    os.kill(pid, signal.SIGKILL)


os.chdir(sys.argv[1])
os.rename(os.listdir()[0], "0")
threading.Thread(target=kill, args=(int(sys.argv[2]), float(sys.argv[3])), daemon=True).start()
try:
    while True:
        os.rename(str(done), str(done + 1))
        done += 1
except OSError as e:
    sys.exit(e.errno not in (errno.ENOTCONN, errno.ECONNABORTED))
