#!/usr/bin/env bash
# build.sh DIRECTORY: compile what run.sh needs into it.
set -eu
here=$(dirname "$0")
gcc -O1 -g -Wall -Werror -pthread -o "$1/model" "$here"/*.c
gcc -O1 -g -Wall -Werror -U_FORTIFY_SOURCE -shared -fPIC -o "$1/fuse_channel.so" "$here/../../programs/fuse_channel.c" -ldl
