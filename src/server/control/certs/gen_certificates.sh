#!/usr/bin/env bash
# Create the certificates of a system where scripts for DAOS expect them: DIR/daosCA/certs, and the CA's key in DIR/daosCA/private.
set -euo pipefail
die() { echo "ERROR: gen_certificates.sh: $1" >&2; exit 1; }
usage="Usage: gen_certificates.sh [DIR]"
case ${1:-} in -h | --help) echo "$usage"; exit 0 ;; -*) die "unknown option '$1'. $usage" ;; esac
[ $# -le 1 ] || die "give at most one directory"

# Sites also run a copy of this script.
server=$(realpath "$0")
server=${server%/lib*/daos/certgen/*}/bin/daos_server
[ -x "$server" ] || server=$(command -v daos_server) || die "daos_server is not in PATH; install the server"
home=${1:-.}/daosCA
[ ! -e "$home" ] || die "$home exists; to renew its certificates, run: daos_server generate-certs --renew --dir $home/certs"
mkdir -p "${1:-.}"
mkdir -m 700 "$home"
"$server" generate-certs --dir "$home/certs"
mv "$home/certs/private" "$home"
