# shellcheck shell=bash
# Encryption at rest, as docs/setup/encryption.md describes it.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

default_tests nothing_stored_plain
full_tests markers_found_without_key bad_keys master_key_changed encrypted_recovery encrypted_for_a_user encrypted_drives \
	encrypted_rank_by_rank

# --- one server ---

sys=$work/sys key=$work/sys/etc/storage.key yml=$work/sys/etc/daos_server.yml scm=$work/sys/storage/engine0/scm
marks=(MARKdataLarge MARKdataSmall MARKname MARKxattr MARKattr MARKlabel)

local_dmg() { command dmg -o "$sys/etc/daos_control.yml" "$@"; }
start_local() { qs --ranks 1 --size 256MiB --no-copy "$@"; }
start_new() {
	qs --clean
	start_local "$@"
}
decrypt() { "$root/tests/formats/decrypt.py" "$key" "$@"; }
new_key() { openssl rand -hex 32; }
sums() { find "$sys/storage" -type f -exec cksum {} + | sort; }
write_marks() { # write_marks DIR [PREFIX...]: PREFIX runs the commands
	for _ in $(seq 20000); do echo MARKdataLarge; done >"$work/large"
	"${@:2}" cp "$work/large" "$1/MARKname"
	echo MARKdataSmall | "${@:2}" tee "$1/small"
	"${@:2}" python3 -c 'import os, sys; os.setxattr(sys.argv[1], "user.x", b"MARKxattr")' "$1/small"
	"${@:2}" daos container create --attrs=a:MARKattr tank MARKlabel
}
no_marks_in() { # no_marks_in PATH...: fails also if one cannot be read
	local status=0
	LC_ALL=C grep -rlF "${marks[@]/#/-e}" "$@" || status=$?
	[ $status = 1 ]
}
marks_are_there() {
	cmp "$work/large" "$mnt/MARKname"
	daos container get-attr tank MARKlabel a | grep MARKattr
}
encryption_of() { jq -r '[.response.members[].encryption.storage] | join(" ")'; }

nothing_stored_plain() {
	local pool
	start_new --encrypt
	write_marks "$mnt"
	daos container create --type=POSIX --properties=encryption:aes-xts256 tank sure
	daos container get-prop tank sure | grep 'Encryption.* aes-xts256'
	local_dmg system query -v | grep ' storage:[0-9a-f]\{8\},fabric'
	local_dmg system backup backup | grep 'encrypted with key'
	local_dmg pool create --scm-size=64MiB --nvme-size=16MiB brief
	[ "$(decrypt pools "$scm" | wc -l)" = 2 ]
	local_dmg pool destroy brief
	pool=$(decrypt pools "$scm")
	[ "$pool" = "$(local_dmg -j pool query tank | jq -r .response.uuid)" ]
	qs --stop

	no_marks_in "$sys/storage" backup
	not grep -rF "$(cat "$key")" "$sys/storage" "$sys/log"
	decrypt file "$scm" "$sys/storage/engine0/nvme/$pool.0.data" | grep -c MARKdataLarge
	decrypt envelope backup | grep -c MARKlabel
	fails_with "is encrypted; name its key with --key-file" vos_dump verify "$scm"
	vos_dump --key-file "$key" verify "$scm"
	start_local
	marks_are_there
	qs --clean
}

markers_found_without_key() {
	local mark
	start_new
	write_marks "$mnt"
	omits storage: local_dmg system query -v
	fails_with "not every rank is known to encrypt" daos container create --properties=encryption:aes-xts256 tank unmade
	fails_with "not every rank is known to encrypt" daos container create --type=POSIX --properties=encryption:aes-xts256 tank unmade
	qs --stop
	for mark in "${marks[@]}"; do grep -rl "$mark" "$sys/storage"; done
	fails_with "is not encrypted" start_local --encrypt
	(umask 077 && new_key >"$key")
	echo "encryption_key_file: $key" >>"$yml"
	fails_with "it was formatted without a key" start_local
	qs --clean
}

engine_stops_with() { # engine_stops_with TEXT: both the check and a real start say it
	local server
	fails_with "$1" daos_server start --check -o "$yml"
	daos_server start -o "$yml" &
	server=$!
	eventually says "$1" local_dmg system query -v
	local_dmg system query | grep Errored
	kill $server
	wait $server
}
bad_keys() {
	local good before setting
	start_new --encrypt
	write_marks "$mnt"
	cp "$scm/engine.keys" older.keys
	local_dmg pool create --scm-size=64MiB --nvme-size=16MiB late
	qs --stop
	: >"$scm/unfinished~" # a start that goes ahead removes it
	good=$(cat "$key") before=$(sums)
	cp "$yml" good.yml

	new_key >"$key"
	engine_stops_with "wrong key: storage is encrypted with key"
	fails_with "wrong key" vos_dump --key-file "$key" verify "$scm"
	fails_with "wrong key" daos_server ms recover --force -o "$yml"
	echo "${good:1}" >"$key"
	engine_stops_with "line 1 is not a key"
	echo "$good" >"$key"
	chmod 640 "$key"
	engine_stops_with "other users have access to this key"
	chmod 600 "$key"
	sed "s|^encryption_key_file:.*|&.gone|" good.yml >"$yml"
	engine_stops_with "No such file"
	sed /^encryption_key_file:/d good.yml >"$yml"
	engine_stops_with "and no key is given"
	echo "encryption_key_command: echo $good >&2; false" >>"$yml"
	engine_stops_with "encryption_key_command failed with status 1"
	sed "s|^encryption_key_file:.*|encryption_key_file: $good|" good.yml >"$yml"
	fails_with "it must be the absolute path of a file" daos_server start -o "$yml"
	for setting in encryption_key_file encrypt_fabric; do # as a template leaves them when its variable is empty
		sed "s|^transport_config:.*|&\n  encrypt_fabric: true|" good.yml | sed "s|$setting:.*|$setting:|" >"$yml"
		fails_with "$setting': it has no value" daos_server start -o "$yml"
	done
	for setting in "s/^encryption_key_file:.*/encryption_key_command: ~/" 's/^- targets:.*/&\n  encryption_key_file:/'; do
		sed "$setting" good.yml >"$yml"
		fails_with "it has no value" daos_server start -o "$yml"
	done
	[ "$(sums)" = "$before" ]

	cp good.yml "$yml"
	cp "$scm/engine.keys" newer.keys
	cp older.keys "$scm/engine.keys"
	daos_server start -o "$yml" &
	eventually says "engine.keys has no key for pool" local_dmg system query -v
	kill $! && wait $!
	fails_with "engine.keys has no key for 1 of 2 targets" vos_dump --key-file "$key" verify "$scm"

	# The keys of another engine, under the same master key, are not taken for damage.
	sed "s|$sys/storage|$work/other|" good.yml >other.yml
	mkdir -p "$work"/other/engine0/{scm,nvme}
	daos_server start --auto-format -o other.yml &
	eventually test -e "$work/other/engine0/scm/engine.sb"
	kill $! && wait $!
	cp "$work/other/engine0/scm/engine.keys" "$scm"
	before=$(sums)
	daos_server start -o "$yml" &
	eventually says "engine.keys does not decrypt engine.sb" local_dmg system query -v
	kill $! && wait $!
	fails_with "is another engine's" vos_dump --key-file "$key" verify "$scm"
	[ "$(sums)" = "$before" ]
	rm "$scm/engine.keys"
	engine_stops_with "put that file back"
	cp newer.keys "$scm/engine.keys"

	sed /^encryption_key_file:/d good.yml >"$yml"
	printf 'encryption_key_command: >\n  echo\n  %s\n' "$good" >>"$yml"
	start_local
	marks_are_there
	local_dmg support collect-log --target-folder="$work/support"
	grep -rl mgmt_svc_replicas "$work/support"
	not grep -rF "${good:1}" "$work/support" "$sys/log"
	qs --clean
}

key_id() { local_dmg -j system query | jq -er '.response.members[0] | select(.state == "joined") | .encryption.key_id'; }
key_is_not() { [ "$(key_id || echo "$1")" != "$1" ]; }
master_key_changed() {
	local old id data round
	start_new --encrypt
	write_marks "$mnt"
	cp "$key" first.key
	data=$(echo "$sys"/storage/engine0/nvme/*.data)
	cp "$data" data.before
	for round in 0 1 2; do # the second kill comes at different moments of the start that changes the key
		old=$(head -n 1 "$key") id=$(eventually key_id)
		printf '%s\n' "$(new_key)" "$old" >"$key"
		signal_engines KILL
		sleep "0.$((round * 20 + 10))"
		signal_engines KILL
		eventually key_is_not "$id"
	done
	# Each of the six starts rewrites two stamps of 32 bytes, and may try the drive with one free block.
	{ cmp -l "$data" data.before || true; } |
		awk '{ stored += $3 != 0 } END { print NR " bytes differ, " stored " of them stored"; exit stored > 64 || NR > 64 + 6 * 4096 }'
	qs --stop
	sed -i 2d "$key"
	fails_with "wrong key" vos_dump --key-file first.key verify "$scm"
	vos_dump --key-command "cat '$key'" verify "$scm"
	start_local
	marks_are_there
	qs --clean
}

encrypted_recovery() {
	local old
	start_new --encrypt
	write_marks "$mnt"
	old=$(cat "$key")
	new_key >"$key"
	fails_with "wrong key: storage is encrypted with key" local_dmg system backup unmade.backup
	not test -e unmade.backup
	echo "$old" >"$key"
	local_dmg system backup backup
	fallocate -l 180M zeros && cp --sparse=never zeros "$mnt"
	local_dmg pool resize --scm-size=96MiB --nvme-size=400MiB tank
	seq 9000000 | tee "$mnt/fills" | cksum >sum # into the added space
	qs --stop
	printf '%s\n' "$(new_key)" "$old" >"$key"
	rm "$scm"/ms.*
	daos_server ms recover -o "$yml"
	start_local
	marks_are_there
	qs --stop

	rm "$scm"/ms.*
	sed -i 2d "$key"
	fails_with "the backup is encrypted with key" daos_server ms restore -p backup -o "$yml"
	echo "$old" >>"$key"
	head -c 200 backup >short
	fails_with "damaged or incomplete" daos_server ms restore -p short -o "$yml"
	daos_server ms restore -p backup -o "$yml"
	no_marks_in "$scm"
	start_local
	marks_are_there
	cksum <"$mnt/fills" | cmp - sum
	qs --clean
}

encrypted_for_a_user() {
	local mine=(--dir "$home1/sys" --mount "$home1/mnt") engine
	need_users
	as_user daos-local start "${mine[@]}" --port "$port" --ranks 1 --size 256MiB --encrypt
	as_user dmg -o "$home1/sys/etc/daos_control.yml" system backup "$home1/backup"
	as_user daos-local status "${mine[@]}"
	# The kernel gives root the files of a process that will not dump its core.
	engine=$(pgrep -P "$(cat "$home1/sys/run/daos_server.pid")")
	[ "$(stat -c %U "/proc/$engine/mem")" = root ]
	as_user daos-local remove "${mine[@]}"
	not test -e "/proc/$engine/exe"
}

# --- several servers ---

give_key() { # give_key SERVER
	new_key | on "$1" sh -c 'umask 077 && cat >/etc/daos/storage.key'
	on "$1" sed -i '1i encryption_key_file: /etc/daos/storage.key' /etc/daos/daos_server.yml
}
erase() { # erase SERVER: it starts again with empty storage
	stop_server "$1"
	on "$1" rm -r /srv/daos/scm /srv/daos/nvme
	launch "$1" daos_server start
	eventually listens "$1"
}
drive() { # drive NAME: its uuid on s2
	dmg -j -l s2 storage query list-devices | jq -er --arg name "$1" \
		'.response.host_storage_map[].storage.smd_info.devices[] | select(.ctrlr.pci_addr == $name) | .uuid'
}
all_back() { [ "$(dmg -j pool query tank | jq .response.disabled_targets)" = 0 ] && redundancy_is tank normal; }

encrypted_drives() {
	local a b node old
	make_cluster 3
	make_device a 128M
	make_device b 128M
	for node in "${servers[@]}"; do
		give_key "$node"
	done
	on s2 sed -i "/scm_mount/{n;s/file/kdev/}; s|bdev_list:.*|bdev_list: [$a]|" /etc/daos/daos_server.yml
	format_cluster
	dmg pool create --scm-size=64MiB --nvme-size=64MiB --properties=rd_fac:1 tank
	on c1 daos container create --type=POSIX --file-oclass=RP_3GX tank rp
	mount_on c1 tank rp --disable-caching
	write_marks /srv/rp on c1
	old=$(drive "$a")
	dmg storage set nvme-faulty --host=s2 --uuid="$old" --force
	on s2 sed -i "s|$a]|$b]|" /etc/daos/daos_server.yml
	dmg storage replace nvme --host=s2 --old-uuid="$old" --new-uuid="$(drive "$b")"
	eventually all_back
	kill_server s2
	no_marks_in "$nodes"/s?/srv/daos "$(file_of "$a")" "$(file_of "$b")"
	on s2 vos_dump --key-file /etc/daos/storage.key --nvme "$b" verify /srv/daos/scm
	start_server s2
	eventually all_back
	dmg system stop --ranks=0
	on c1 cmp "$work/large" /srv/rp/MARKname
}

encrypted_rank_by_rank() {
	local rank node
	start_cluster 3
	dmg pool create --scm-size=64MiB --nvme-size=64MiB tank
	on c1 daos container create --type=POSIX --properties=rd_fac:0 --file-oclass=S1 --dir-oclass=S1 tank plain
	mount_on c1 tank plain --disable-caching
	write_marks /srv/plain on c1
	for rank in 0 1 2; do
		node=s$((rank + 1))
		fails_with "not every rank is known" on c1 daos container create --properties=encryption:aes-xts256 tank sure
		dmg system drain --ranks=$rank --wait
		give_key $node
		erase $node
		dmg -l $node storage format --replace
		eventually rank_is $rank joined
		dmg system reintegrate --ranks=$rank --wait
	done
	[ "$(dmg -j system query | encryption_of)" = "true true true" ]
	on c1 cmp "$work/large" /srv/plain/MARKname
	no_marks_in "$nodes"/s?/srv/daos

	# The property keeps plain storage out.
	on c1 daos container create --properties=encryption:aes-xts256 tank sure
	dmg system drain --ranks=2 --wait
	on s3 sed -i /^encryption_key_file/d /etc/daos/daos_server.yml
	erase s3
	dmg -l s3 storage format --replace || true
	eventually says "containers of this system demand encryption" dmg -l s3 system query -v
	on c1 daos container destroy tank sure
	dmg -l s3 storage format --replace
	eventually rank_is 2 joined
}
