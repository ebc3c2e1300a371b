# shellcheck shell=bash disable=SC2016
# What the build demands, and a client that was built with the oldest tools against today's servers (tests/README.md).
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests old_compiler compiler_is_installed linked_to_compiler missing_libraries optional_libraries oldest_example_job oldest_python absent_fabric

old=${DAOS_TEST_OLDEST:-/nonexistent} client=$work/client
pool=oldest-${shared##*[./]} # /tmp is the machine's, so /tmp/POOL needs a name of its own

setup() {
	[ -x "$old/bin/meson" ] || return 0
	nice "$root/tests/install/build-oldest.sh" "$old" "$client"
	qs --ranks 2 --size 2GiB --no-copy
	allow_users tank
}

old_compiler() { # meson reads the version from the compiler's macros
	not env CC="gcc -U__GNUC__ -D__GNUC__=15" meson setup by-gcc "$root" >said
	grep 'ERROR: .*gcc 15[.0-9]* is too old; use GCC 16' said
}

compiler_is_installed() { # in a clone whose installer is a stand-in, on a machine with GCC 14
	mkdir -p clone/tools commands
	sed 's, /usr/local/bin/gcc,,' "$root/tools/find-compiler.sh" >clone/tools/find-compiler.sh
	printf '%s\n' '#!/bin/sh' 'mkdir -p "$1/bin" && printf "#!/bin/sh\necho 16\n" >"$1/bin/gcc" && chmod +x "$1/bin/gcc"' \
		>clone/tools/install-toolchain.sh
	printf '%s\n' '#!/bin/sh' 'echo 14' >commands/gcc
	chmod +x clone/tools/* commands/gcc
	ln -s /usr/bin/{bash,dirname,echo,mkdir,chmod} commands
	find_compiler() { PATH=$PWD/commands clone/tools/find-compiler.sh; }
	fails_with 'needs GCC 16; install that, or install micromamba or conda' find_compiler
	ln -s /usr/bin/true commands/conda
	[ "$(find_compiler)" = "$PWD/clone/build/toolchain/bin/gcc" ]
	rm commands/conda clone/tools/install-toolchain.sh
	[ "$(find_compiler)" = "$PWD/clone/build/toolchain/bin/gcc" ]
}

linked_to_compiler() { # the builds of packages make this check
	"$root/tools/check-linking.sh" "$prefix"
	mkdir linked
	echo 'int main(void) { return 0; }' >main.c
	gcc -o linked/program main.c -Wl,-rpath,'$ORIGIN:/opt/compiler/lib'
	fails_with 'linked/program searches /opt/compiler/lib' "$root/tools/check-linking.sh" linked
	gcc -o linked/program main.c -Wl,--no-as-needed -lgcc_s
	fails_with 'linked/program needs libgcc_s.so.1' "$root/tools/check-linking.sh" linked
}

missing_libraries() {
	local dir line
	mkdir pc
	for dir in $(pkg-config --variable pc_path pkg-config | tr : ' '); do
		[ ! -d "$dir" ] || find "$dir/" -name '*.pc' -exec cp -n {} pc \;
	done
	configure() { PKG_CONFIG_LIBDIR=$PWD/pc meson setup build "$root" "$@" | tee said; }
	rm pc/{raft,blkid,liburing,cmocka,librdmacm}.pc
	mv pc/jansson.pc .
	sed -i 's/^Version:.*/Version: 1.11/' pc/{libfabric,python3}.pc

	not configure -Dlibfabric=enabled -Dverbs=enabled
	for line in 'jansson is missing \(.*\)$' {raft,blkid,liburing}' is missing .*; -Dserver=false' 'cmocka .*; -Dtests=false' \
		'python3 is 1.11, but must be 3.9 or newer; -Dpython=false' 'libfabric is 1.11, .*; -Dlibfabric=disabled' \
		'librdmacm is missing .*; -Dverbs=disabled'; do
		grep -E "^  $line" said
	done

	mv jansson.pc pc
	configure -Dserver=false -Dtests=false -Dpython=false
	grep 'libfabric *: no; libfabric is 1.11' said
	grep 'verbs *: no; librdmacm is missing' said
	meson introspect build --installed | jq -r '.[]' >installed
	grep bin/daos_agent installed
	not grep -E 'daos_server|daos_engine|daos-local|vos_dump' installed
}

optional_libraries() { # everything links without each, and runs from another libdir
	local without
	mkdir optional && cd optional || return
	CC=gcc meson setup build "$root" --prefix="$PWD/out" --libdir=lib/other -Dtests=false -Dpython=false -Doptimization=0 -Dwerror=false
	for without in disabled,enabled enabled,disabled disabled,disabled; do
		meson configure build -Dlibfabric="${without%,*}" -Dverbs="${without#*,}"
		nice "$root/tools/build.py" --install build
	done
	[ ! -e out/lib64 ]
	trap 'out/bin/daos-local remove --dir system' EXIT
	out/bin/daos-local start --dir system --mount "$PWD/mount" --port $((port + 1)) --ranks 1 --size 1GiB --copy "$root/include"
	(eval "$(out/bin/daos-local env --dir system)" && out/bin/daos container bench tank home --time 1)
	cmake --version | grep -E 'version (4\.([4-9]|[1-9][0-9])|[5-9])' || skip "the rest needs CMake 4.4, which tools/install-toolchain.sh installs"
	printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' 'project(user C)' 'find_library(DAOS daos REQUIRED)' 'find_path(HEADERS daos.h REQUIRED)' \
		>CMakeLists.txt
	bash -ec '. /usr/share/modules/init/bash; module use "$PWD/out/share/modulefiles"; module load daos; cmake -S . -B cmake'
	grep -F "$PWD/out/lib/other/libdaos.so" cmake/CMakeCache.txt
}

old_agent() { # starts the old client's agent, which ends with the test
	[ -x "$old/bin/meson" ] || skip "DAOS_TEST_OLDEST does not name micromamba's environment of tools/packages-oldest.txt"
	need_users
	export DAOS_AGENT_DRPC_DIR
	DAOS_AGENT_DRPC_DIR=$(mktemp -d "$work/agent.XXXXXX")
	chmod 755 "$DAOS_AGENT_DRPC_DIR"
	sed "/^telemetry/d; /^log_file/d; s|^runtime_dir:.*|runtime_dir: $DAOS_AGENT_DRPC_DIR|" "$work/sys/etc/daos_agent.yml" >agent.yml
	"$client/bin/daos_agent" -o agent.yml start &
	agent=$!
	trap 'fusermount3 -uqz "$home1/files" || true; kill "$agent"; rm -rf --one-file-system "/tmp/$pool"' EXIT
	eventually test -S "$DAOS_AGENT_DRPC_DIR/daos_agent.sock"
}
as_old() { as_user env -C "$home1" PATH="$client/bin:/usr/bin:/bin" "$@"; }

oldest_example_job() {
	old_agent
	dmg pool create --size 1GiB "$pool"
	allow_users "$pool"
	ldd "$client"/bin/{daos,dmg,dfuse,daos_agent,daos_s3} >libraries
	grep "$old/lib/libfuse3" libraries
	not grep -E 'libraft|libblkid|liburing|not found' libraries
	as_old UCX_NET_DEVICES=lo HYDRA_IFACE=lo D_IL_REPORT=1 "$client/share/daos/examples/job.sh" "$pool" 2>&1 | tee job.out
	grep '^Verified 4 files' job.out
	[ "$(grep -cE '^\[write +\] +4$' job.out)" = 4 ]
	"$client/bin/dmg" -o "$work/sys/etc/daos_control.yml" pool destroy --recursive "$pool"
}

oldest_python() { # the installed package, and then a wheel
	old_agent
	as_old daos container create --type=PYTHON tank dicts
	as_old daos container create --type=POSIX tank files
	as_old PYTHONPATH="$client/lib64/python3.9/site-packages" "$old/bin/python" "$helpers/python/dicts.py"

	cp -r "$root/src/client/pydaos" source
	CC=gcc DAOS_PREFIX=$client "$old/bin/python" -m pip install --no-index --no-build-isolation --target "$work/wheel" ./source
	as_old mkdir files
	as_old dfuse -m files --pool tank --cont files --disable-caching
	as_old MOUNT="$home1/files" PYTHONPATH="$work/wheel" "$old/bin/python" "$helpers/python/files.py"
}

absent_fabric() { # that client has no verbs
	old_agent
	not as_old D_PROVIDER='ofi+verbs;ofi_rxm' daos pool query tank 2>&1 | tee said
	grep 'built without verbs; build it with -Dverbs=enabled' said
}
