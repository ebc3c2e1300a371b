# shellcheck shell=bash disable=SC2016
# pydaos, as an ordinary user who has loaded the module. The programs are in python/.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests python_local_env python_dicts python_saves
full_tests python_files python_shared
full_tests python_pandas python_torch python_ranks python_distributed python_tensors python_arrays python_newer python_wheel python_full_pool

setup() {
	qs --ranks 2 --size 2GiB --no-copy
	[ -d "$home1" ] || return 0
	allow_users tank
	as_user daos container create --type=POSIX tank files
	as_user daos container create --type=PYTHON tank dicts
}

with_pydaos() { # with_pydaos COMMAND...: `python3` is Debian's
	need_users
	as_user env PATH=/usr/bin:/bin OMP_NUM_THREADS=1 bash -ec 'cd; agent=$DAOS_AGENT_DRPC_DIR
		. /usr/share/modules/init/bash; module use "$1"; module load daos
		DAOS_AGENT_DRPC_DIR=$agent exec "${@:2}"' - "$prefix/share/modulefiles" "$@"
}
with_mount() { # with_mount COMMAND...: container "files" is at $MOUNT
	need_users
	as_user mkdir -p "$home1/files"
	as_user dfuse -m "$home1/files" --pool tank --cont files --disable-caching
	trap 'unmount "$home1/files"' EXIT
	with_pydaos env MOUNT="$home1/files" "$@"
}

python_local_env() {
	env -u PYTHONPATH -u LD_LIBRARY_PATH bash -ec 'eval "$(daos-local env --dir "$0")"; /usr/bin/python3 -B -c "import pydaos"' "$work/sys"
}
python_dicts() { with_pydaos python3 "$helpers/python/dicts.py"; }
python_files() { with_mount python3 "$helpers/python/files.py"; }
python_saves() { with_pydaos python3 "$helpers/python/saves.py"; }
python_torch() { with_mount python3 "$helpers/python/torch_io.py" Training Datasets Checkpoints; }
python_full_pool() { with_mount python3 "$helpers/python/torch_io.py" FullPool; } # the last one: space returns only later

python_shared() { # the third user may only read the pool
	need_users
	dmg pool update-acl tank -e "A::$user3@:r"
	for name in files dicts; do as_user daos container update-acl tank $name -e "A::$user3@:rwt"; done
	with_mount bash -ec 'cd "$MOUNT"; chmod 755 .; mkdir -m 3777 shared; cd shared; mkdir -m 700 closed
		for name in public private by_acl closed/f; do echo $name >$name; done
		chmod 600 private by_acl; setfacl -m "u:$1:r" by_acl' - "$user3"
	user1=$user3 with_pydaos python3 "$helpers/python/shared.py"
}

python_pandas() {
	with_pydaos python3 -c '
import pandas
table = pandas.DataFrame({"n": range(50000), "text": "Grüße, \"x\""})
for name in "plain.csv", "packed.csv.gz":
    table.to_csv(f"daos://tank/files/tables/{name}", index=False)
    assert pandas.read_csv(f"daos://tank/files/tables/{name}").equals(table)'
}

python_ranks() {
	with_pydaos mpiexec.openmpi --oversubscribe --bind-to none -n 4 \
		--mca pml ob1 --mca btl self,vader --mca oob_tcp_if_include lo python3 "$helpers/python/ranks.py" 4
}

python_distributed() { # DAOS_TEST_TORCH2 may name another interpreter, because Debian 12 has PyTorch 1.13
	local python=${DAOS_TEST_TORCH2:-/usr/bin/python3}
	"$python" -c 'import torch.distributed.checkpoint' 2>/dev/null || skip "$python has no torch.distributed.checkpoint"
	with_mount env GLOO_SOCKET_IFNAME=lo "$python" "$helpers/python/sharded.py"
}

python_tensors() { # with the other interpreter, which also repeats python_torch
	local python=${DAOS_TEST_TORCH2:-/usr/bin/python3}
	"$python" -c 'import torch.distributed.checkpoint, safetensors' 2>/dev/null || skip "$python lacks PyTorch 2 or safetensors"
	with_mount env GLOO_SOCKET_IFNAME=lo sh -ec '"$0" "$1/tensors.py"; "$0" "$1/torch_io.py" Training Datasets Checkpoints
		rm -rf "$MOUNT"/__main__.Checkpoints.*' "$python" "$helpers/python"
}

python_arrays() { # with the other interpreter too, which has a newer fsspec
	local python=${DAOS_TEST_TORCH2:-/usr/bin/python3}
	"$python" -c 'import xarray, distributed, h5netcdf, h5py, scipy' 2>/dev/null || skip "$python lacks xarray, Dask, h5netcdf or SciPy"
	with_mount sh -ec 'rm -rf "$MOUNT"/__main__.Files.*; "$0" "$1/arrays.py"; "$0" "$1/files.py"' "$python" "$helpers/python"
}

python_newer() { # DAOS_TEST_PYTHONS names further interpreters
	local python
	[ -n "${DAOS_TEST_PYTHONS:-}" ] || skip "DAOS_TEST_PYTHONS names no Python from conda-forge"
	with_mount true
	for python in $DAOS_TEST_PYTHONS; do
		if "$python" -c 'import sys; sys.exit("t" not in sys.abiflags)'; then
			fails_with "ImportError: pydaos does not work in a free-threaded" with_pydaos "$python" -c 'import pydaos'
			continue
		fi
		as_user daos container destroy --force tank dicts
		as_user daos container create --type=PYTHON tank dicts
		with_pydaos env MOUNT="$home1/files" sh -ec 'rm -rf "$MOUNT"/__main__.*; for name in files saves dicts; do "$0" "$1/$name.py"; done' \
			"$python" "$helpers/python"
	done
}

python_wheel() {
	need_users
	cp -r "$root/src/client/pydaos" "$home1/source"
	chown -R "$user1" "$home1/source"
	as_user python3 -m venv --system-site-packages --without-pip "$home1/venv"
	local pip=("$home1/venv/bin/python" -m pip --disable-pip-version-check)
	mkdir "$work/builder"
	cp -a "$prefix"/{include,lib64,share} "$work/builder"
	as_user env DAOS_PREFIX="$work/builder" "${pip[@]}" wheel --no-index --no-build-isolation -w "$home1/dist" "$home1/source"
	as_user "${pip[@]}" install --no-index "$home1"/dist/pydaos-*-abi3-*.whl
	rm -r "$home1/source" "$work/builder"
	fails_with "set DAOS_PREFIX" as_user env PATH=/usr/bin "$home1/venv/bin/python" -c 'import pydaos'
	as_user env PATH=/usr/bin DAOS_PREFIX="$prefix" "$home1/venv/bin/python" -c 'import pydaos'
	omits PYTHONPATH env VIRTUAL_ENV="$home1/venv" daos-local env --dir "$work/sys"
	as_user "$home1/venv/bin/python" -c '
import fsspec, importlib.metadata, pathlib, sys
fsspec.filesystem("daos").ls("tank/files")
assert pathlib.Path(sys.modules["pydaos"].__file__).is_relative_to(sys.prefix)
assert importlib.metadata.version("pydaos") == sys.argv[1]' "$(daos -j version | jq -r .response.release)"
	as_user env OMP_NUM_THREADS=1 "$home1/venv/bin/python" "$helpers/python/torch_io.py" Training
}
