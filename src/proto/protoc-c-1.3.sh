#!/bin/sh
# protoc-c-1.3.sh HEADER COMMAND...: run protoc-c, and give the structs in its header the tags that they have since release 1.4.
# Our headers declare some messages by their tags, and earlier releases begin each tag with an underscore.
set -e
header=$1
shift
"$@"
sed -Ei 's/\bstruct +_([A-Z])/struct \1/' "$header"
