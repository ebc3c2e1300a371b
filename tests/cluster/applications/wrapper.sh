#!/bin/bash
# A rank's wrapper, like those that choose a GPU: wrapper.sh UDEVADM NAME COMMAND...
# It parses udevadm's output, writes what it has found to NAME.RANK in the current directory, and runs the command.
set -euo pipefail
udevadm=$1
exec 3>"$2.${PMI_RANK:?}"
shift 2
device_nr=$("$udevadm" info /sys/class/mem/* | grep -c '^P: /devices')
"$udevadm" info --query=property /sys/class/mem/null >&3
echo "$device_nr devices" >&3
echo "device $((PMI_RANK % device_nr))" >&3
"$@"
echo "done" >&3
