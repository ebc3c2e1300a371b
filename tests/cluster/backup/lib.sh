# shellcheck shell=bash disable=SC2154
# What the tests of backups share.

setup() {
	qs --ranks 4 --size 4GiB --no-copy
	[ ! -d "$home1" ] || allow_users tank
}

backup() { daos filesystem backup --keep-set-id "$@"; } # churn.py draws set-id bits
user_backup() { as_user daos filesystem backup "$@"; }
churn() { python3 "$helpers/backup/churn.py" "$@"; }
said() { jq -e ".response | $1" said >/dev/null || { cat said && false; }; }
refused() { # refused TEXT COMMAND...: one line that has the text
	not "${@:2}" 2>said
	cat said
	[ "$(wc -l <said)" = 1 ]
	grep -q -- "$1" said
}
is_closed_backup() { # is_closed_backup BACKUP ORIGINAL [COMMAND that runs stat]
	"${@:3}" test -e "$1/.daos-backup" && [ "$("${@:3}" stat -L -c %a "$1")" = "$("${@:3}" stat -L -c %a "$2" | sed 's/..$/00/')" ]
}
equal() { # equal SOURCE COPY [COMMAND that runs rsync]
	"${@:3}" rsync -aHAXn --checksum --delete --modify-window=-1 -i --exclude=/.daos-backup "$1/" "$2/" >differences
	if is_closed_backup "$2" "$1" "${@:3}" || is_closed_backup "$1" "$2" "${@:3}"; then
		sed -i '/^\.d\.\.\.p\.\.\.[.a]\. \.\/$/d' differences # the top of a backup shuts others out
	fi
	cat differences
	sed -n 's/^\....t[^ ]* //p' differences | head -n 5 | while read -r name; do
		"${@:3}" stat -c '%n: modified %y, changed %z' "$1/$name" "$2/$name" || true
	done
	[ ! -s differences ]
}
equals_snapshot() { # equals_snapshot POOL CONTAINER SNAPSHOT [PATH IN IT, COPY]...
	mkdir -p snapshot
	dfuse -m "$work/snapshot" --pool "$1" --cont "$2" --snap "$3"
	shift 3
	while [ $# -gt 0 ]; do
		equal "snapshot/$1" "$2"
		shift 2
	done
	unmount "$work/snapshot"
}
mounted() { # mounted POOL CONTAINER [OPTION...]: a new container, at $work/CONTAINER
	daos container create --type=POSIX "$@"
	mkdir "$2"
	dfuse -m "$work/$2" --pool "$1" --cont "$2"
}
user_mounted() { # a new container of the first user, at $home1/CONTAINER
	need_users
	as_user daos container create --type=POSIX tank "$@"
	as_user mkdir "$home1/$1"
	as_user dfuse -m "$home1/$1" --pool tank --cont "$1"
}
in_dir() { as_user bash -euc "cd '$1'; $2"; }
snapshot_nr() { daos -j container list-snaps tank "$1" | jq '.response | length'; }

use_s3() {
	export AWS_ENDPOINT_URL=http://127.0.0.1:$((port + 1)) AWS_ACCESS_KEY_ID=tester AWS_SECRET_ACCESS_KEY=only-for-tests
	export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/nonexistent AWS_SHARED_CREDENTIALS_FILE=/nonexistent no_proxy=127.0.0.1
	unset AWS_ENDPOINT_URL_S3 AWS_SESSION_TOKEN AWS_PROFILE
}
http() { python3 -c 'import sys, urllib.request as u; u.urlopen(u.Request(sys.argv[2], method=sys.argv[1]))' "$1" "$AWS_ENDPOINT_URL$2"; }
moody_s3() { # moody_s3 [DUMP]
	use_s3
	python3 "$helpers/backup/moody_s3.py" $((port + 1)) "$@" 2>moody.log &
	eventually http DELETE /outage 2>/dev/null
}
minio_s3() { # with the buckets "bucket" and "versioned"
	command -v minio >/dev/null || skip "minio is not in PATH (conda-forge has it as minio-server)"
	use_s3
	rm -rf minio
	mkdir -p minio/{bucket,versioned}
	HOME=$work MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY MINIO_UPDATE=off MINIO_BROWSER=off \
		MINIO_CALLHOME_ENABLE=off minio server --quiet --address "127.0.0.1:$((port + 1))" minio &
	eventually http GET /minio/health/cluster 2>/dev/null
	eventually s3 'versioned?versioning=' -X PUT -H content-type:text/xml -d '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
}
comes_back() { # comes_back DIRECTORY URL
	rm -rf back
	daos filesystem copy --src "$2" --dst back --keep-set-id
	equal "$1" back
}
s3() { # s3 PATH [OPTION of curl]...
	curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H x-amz-content-sha256:UNSIGNED-PAYLOAD "${@:2}" "$AWS_ENDPOINT_URL/$1"
}
