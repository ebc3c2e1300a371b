# shellcheck shell=bash
# What the commands for quotas accept and answer (docs/operation/quotas.md).
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests quota_numbers projects_of_one_path cloned_project owner_refusal_explained

refusal_says() { # refusal_says PATTERN COMMAND...
	not "${@:2}" 2>"$work/said"
	grep -- "$1" "$work/said" || { cat "$work/said" && return 1; }
}

quota_numbers() {
	refusal_says '0 is not a limit; write 1' daos container set-prop tank home quota:0
	refusal_says '0 is not a limit; write 1' dmg pool set-quota tank --user a@ --size 0GiB
	refusal_says 'not a number of files' dmg pool set-quota tank --user a@ --files 1.5
	daos container set-prop tank home quota_files:1.5M
	[ "$(daos -j container query tank home | jq .response.usage.quota_files)" = 1500000 ]
	daos container set-prop tank home quota_files:none
}

# The lists show the first project under the path that the second one gets.
projects_of_one_path() {
	mkdir "$mnt/q"
	daos filesystem set-quota --path "$mnt/q" --files 3
	touch "$mnt/q/file"
	mv "$mnt/q" "$mnt/renamed"
	mkdir "$mnt/q"
	daos filesystem set-quota --path "$mnt/q" --files 7 | grep 'files: 0 of 7 '
}

cloned_project() {
	mkdir "$mnt/p" "$work/cloned"
	daos filesystem set-quota --path "$mnt/p" --files 5
	touch "$mnt/p/1" "$mnt/p/2"
	daos container clone --src daos://tank/home --dst daos://tank/cloned
	dfuse -m "$work/cloned" --pool tank --cont cloned
	daos filesystem set-quota --path "$work/cloned/p" --files 3 | grep 'files: 2 of 3 '
	touch "$work/cloned/p/3"
	refusal_says 'Disk quota exceeded' touch "$work/cloned/p/4"
	unmount "$work/cloned"
}

owner_refusal_explained() {
	local type advice='only .dmg container set-owner. can give'
	need_users
	allow_users tank
	dmg pool set-quota tank --user "$user1" --size 1GiB
	for type in POSIX PYTHON; do
		as_user daos container create --type="$type" tank "mine$type"
		refusal_says "$advice" as_user daos container set-owner tank "mine$type" --user "$user2@"
		refusal_says "$advice" as_user daos container create --type="$type" --group "$user2@" tank theirs
	done
}
