# shellcheck shell=bash disable=SC2154
# For test_interception.sh: its C programs, built for and run with an older glibc from conda-forge (tests/README.md).

need_glibc() { # need_glibc VERSION: sets conda, sysroot and for_old
	local variable=DAOS_TEST_GLIBC_${1/./_}
	conda=${!variable:-/nonexistent}
	sysroot=$(compgen -G "$conda/*/sysroot") || skip "$variable does not name conda-forge's sysroot $1"
	for_old=(--sysroot="$sysroot" -B"$sysroot/usr/lib64" -L"$sysroot/usr/lib64" -L"$sysroot/lib64" -idirafter /usr/include
		-idirafter "/usr/include/$(gcc -print-multiarch)")
}

# Before glibc 2.36, dlsym(RTLD_NEXT) finds the oldest version of a function. real.c knows the functions for which that matters.
versions_known() { # versions_known LIBRARY...: of the C library
	local library several
	several=$(for library; do
		objdump -T "$library" | awk '$4 == ".text" && !seen[$1, $NF]++ && ++nr[$NF] == 2 { print $NF }'
	done | sort -u)
	grep -qx posix_spawn <<<"$several"
	{
		nm -D --defined-only "$pil4dfs" "$ioil" | awk 'NF == 3 { print $3 }'
		grep -oP '\bX\(\K\w+' "$root/src/posix/preload/real.h"
		grep -oP '"\K_IO_\w+' "$root/src/posix/preload/streams.c"
	} | sort -u | comm -12 - <(echo "$several") | diff <(printf '%s\n' posix_spawn posix_spawnp realpath) -
}

libraries_build() { # libraries_build DIR: the client's libraries, for the sysroot
	local build=$root/build/old-glibc name
	[ -f "$build/build.ninja" ] || CC=gcc meson setup "$build" "$root" -Dtests=false -Dpython=false -Doptimization=0 -Ddebug=false \
		-Dc_args="${for_old[*]}" -Dc_link_args="${for_old[*]} -Wl,--allow-shlib-undefined"
	nice -n 19 "$root/tools/build.py" "$build" src/client/dfs/libdfs.so src/posix/preload/lib{pil4dfs,ioil}.so
	find "$build/src" -name 'lib*.so*' -not -name '*.p' -not -path '*.p/*' -xtype f -exec cp -L {} "$1" \;
	for name in lib common gurt; do ln -s "$1" "$1/../$name"; done # where libraries that are not installed look for each other
}

programs_pass() { # programs_pass DIR: with our libraries in that folder
	local old=$1 pil4dfs=$1/libpil4dfs.so ioil=$1/libioil.so name library
	# One folder has all, because the old loader must find no library of this system's glibc.
	cp -Ln "$sysroot"/lib64/{ld-linux*,lib{c,dl,m,pthread,rt,nss_files}.so.?} "$old"
	cp -L "$conda/lib/libgcc_s.so.1" "$old"
	[ ! -e "$conda/lib/libcrypto.so.3" ] || cp -L "$conda/lib/libcrypto.so.3" "$old"
	ldd "$prefix/lib64/libdfs.so" "$work/kernel_paths" | awk '$2 == "=>" { print $3 }' | sort -u | xargs cp -Ln -t "$old"
	for name in descriptors kernel_paths same_calls streams old_names; do # libgurt's own search path leads to this system's libm
		gcc "${for_old[@]}" -D_GNU_SOURCE -D_FORTIFY_SOURCE=2 -O1 -pthread -o "$old/$name" "$sources/$name.c" "$old"/liburing.so.? \
			-Wl,--no-as-needed -lm \
			-Wl,-z,now,--disable-new-dtags,-rpath,"$old",--dynamic-linker,"$(echo "$old"/ld-linux*)"
	done
	chmod -R a+rX "$old"
	for library in "$ioil" "$pil4dfs"; do
		for name in descriptors kernel_paths old_names; do under "$library" "$old/$name"; done
	done
	under "$pil4dfs" D_IL_REPORT=1 "$old/streams" >sum 2>report
	[ "$(cat sum)" = 1250025000 ]
	[ "$(counted write report)" -ge 30 ] # so libdfs did run with that glibc
	same_calls_program=$old/same_calls same_calls "$pil4dfs" 1500 2
	name=none/$(basename "$old")
	unmounted il mkdir "$name"
	unmounted il bash -c "cd $name && $old/old_names && $old/streams && $old/descriptors shared_reads small_stack cancelled late_size_limit"
}
