# shellcheck shell=bash
# The S3 gateway with Debian's clients, and with daos filesystem backup.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests s3_awscli s3_s3cmd s3_rclone s3_restic s3_boto3 s3_presigned s3_backup

prepare_client() { # a gateway with HTTPS unless the argument is "plain", and the tree "files"
	export HOME=$work
	use_gateway
	if [ ! -d files ]; then
		cp -r "$small_tree" files
		find files ! -type f ! -type d -delete
		head -c 21000000 /dev/urandom >"files/large + ü"
		find files -type d -empty -delete
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=127.0.0.1 -days 1 \
			-addext subjectAltName=IP:127.0.0.1 -keyout s3.key -out s3.crt
	fi
	[ "${1:-}" = plain ] || start_gateway --cert s3.crt --key s3.key
}

s3_awscli() {
	prepare_client
	aws() { /usr/bin/aws --endpoint-url "$AWS_ENDPOINT_URL" --ca-bundle s3.crt "$@"; }
	aws s3 sync files s3://home/aws
	diff -r files "$MNT/aws"
	cp -r "files/large + ü" "$MNT/aws/by a job"
	aws s3 sync s3://home/aws aws
	diff -r aws "$MNT/aws"
	aws s3 mb s3://copied
	aws s3 sync s3://home/aws s3://copied
	aws s3 cp "s3://copied/by a job" - | cmp - "files/large + ü"
	aws s3 sync files s3://home/aws --delete >said
	[ "$(grep -c upload: said) $(grep -c delete: said)" = "0 1" ]
	aws s3 rb --force s3://copied
}

s3_s3cmd() {
	prepare_client plain
	s3cmd() { command s3cmd --no-ssl --host "${AWS_ENDPOINT_URL#*//}" --host-bucket "${AWS_ENDPOINT_URL#*//}" --region us-east-1 "$@"; }
	s3cmd mb s3://s3cmd
	s3cmd sync files/ s3://s3cmd/
	s3cmd mv "s3://s3cmd/large + ü" s3://s3cmd/moved
	s3cmd cp s3://s3cmd/moved "s3://s3cmd/large + ü"
	s3cmd del s3://s3cmd/moved
	s3cmd sync s3://s3cmd/ s3cmd/
	diff -r files s3cmd
	s3cmd rb --recursive s3://s3cmd
}

s3_rclone() {
	prepare_client
	export RCLONE_CONFIG_GW_TYPE=s3 RCLONE_CONFIG_GW_PROVIDER=Other RCLONE_CONFIG_GW_ENDPOINT=$AWS_ENDPOINT_URL RCLONE_CA_CERT=s3.crt \
		RCLONE_CONFIG_GW_ACCESS_KEY_ID=$AWS_ACCESS_KEY_ID RCLONE_CONFIG_GW_SECRET_ACCESS_KEY=$AWS_SECRET_ACCESS_KEY
	rclone sync --s3-upload-cutoff 6M files gw:home/rclone
	rclone check files gw:home/rclone
	rclone check --download files gw:home/rclone
	cp -r files "$MNT/by-a-job"
	rclone check files gw:home/by-a-job
	rclone copy gw:home/by-a-job rclone
	diff -r files rclone
	printf changed | dd of="$MNT/rclone/large + ü" conv=notrunc
	not rclone check --download files gw:home/rclone
	rclone delete gw:home/rclone
	[ ! -e "$MNT/rclone" ]
}

s3_restic() { # over HTTP it signs each chunk
	prepare_client plain
	export RESTIC_REPOSITORY=s3:$AWS_ENDPOINT_URL/restic RESTIC_PASSWORD=test
	restic init
	restic backup files
	restic check --read-data
	restic restore latest --target restic
	diff -r files restic/files
}

s3_boto3() { # DAOS_TEST_BOTO3_PYTHON may name a Python with a newer boto3
	prepare_client
	AWS_CA_BUNDLE=s3.crt "${DAOS_TEST_BOTO3_PYTHON:-/usr/bin/python3}" "$helpers/s3/with_boto3.py" "files/large + ü"
	cmp "files/large + ü" "$MNT/boto3/large"
}

s3_presigned() {
	prepare_client plain
	start_gateway --domain s3.test
	AWS_CONFIG_FILE=/dev/null "${DAOS_TEST_BOTO3_PYTHON:-/usr/bin/python3}" "$helpers/s3/presigned.py"
}

s3_backup() {
	prepare_client plain
	cp -a "$small_tree" "$MNT/source"
	cp "files/large + ü" "$MNT/source/large"
	check answers PUT /backups 200
	daos filesystem backup daos://tank/home/source s3://backups/source
	printf changed | dd of="$MNT/source/large" bs=1M seek=9 conv=notrunc
	mkdir "$MNT/source/new"
	mv "$(find "$MNT/source" -type f ! -name large -print -quit)" "$MNT/source/new/moved"
	daos filesystem backup daos://tank/home/source s3://backups/source
	daos filesystem copy --src s3://backups/source --dst restored
	diff -r --no-dereference "$MNT/source" restored
}
