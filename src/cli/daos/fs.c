/* daos filesystem: attributes of files and directories in POSIX containers. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/daos/chunk_advice.h"
#include "cli/daos/daos_cmd.h"
#include "toolkit/target/explain.h"
#include "toolkit/target/links.h"
#include "cli/daos/find/search.h"
#include "cli/daos/quota.h"
#include "client/dfs/check/check.h"
#include "cli/daos/mover_cmd.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/inode/execution.h"
#include "client/dfs/widen/extension.h"

static int
fs_path(struct cli *cli, struct fs_target *f)
{
	const char *path = cli_value(cli, "dfs-path");
	const char *prefix = cli_value(cli, "dfs-prefix");
	size_t n;

	if (cli_value(cli, "path") != NULL) {
		if (path != NULL || prefix != NULL)
			return cli_fail(cli, 0, "--path and --dfs-path cannot be combined");
		path = f->t.rel_path != NULL && f->t.rel_path[0] != '\0' ? f->t.rel_path : "/";
	}
	if (path == NULL)
		return cli_fail(cli, 0, "no path is given (--path or --dfs-path)");
	if (prefix != NULL) {
		n = strlen(prefix);
		while (n > 0 && prefix[n - 1] == '/')
			n--;
		if (strncmp(path, prefix, n) != 0 || (path[n] != '/' && path[n] != '\0'))
			return cli_fail(cli, 0,
					"--dfs-path \"%s\" does not begin with the prefix \"%s\"",
					path, prefix);
		path += n;
	}
	if (snprintf(f->path, sizeof(f->path), "%s%s", path[0] == '/' ? "" : "/", path) >=
	    (int)sizeof(f->path))
		return cli_fail_errno(cli, ENAMETOOLONG, "%s", path);
	for (n = strlen(f->path); n > 1 && f->path[n - 1] == '/'; n--)
		f->path[n - 1] = '\0';
	return 0;
}

int
fs_target_open(struct cli *cli, struct fs_target *f, unsigned flags)
{
	int rc = target_cont_or_snapshot(cli, &f->t);

	if (rc == 0)
		rc = fs_path(cli, f);
	if (rc == 0 && cli_value(cli, "path") == NULL)
		rc = links_follow(cli, &f->t, f->path, f->t.path_flags);
	return rc != 0 ? rc : fs_target_mount(cli, f, flags);
}

static int
snapshot_mount(struct cli *cli, struct fs_target *f)
{
	const struct snapshot_id *snap = &f->t.snap;
	int rc = dfs_mount_snap(f->t.poh, f->t.coh, O_RDONLY, snap->epoch, snap->name, &f->dfs);

	if (rc == ENOENT && snap->epoch == 0)
		return cli_fail(
		    cli, -DER_NONEXIST,
		    "container %s has no snapshot \"%s\"; `daos container list-snaps %s "
		    "%s` lists them",
		    f->t.cont, snap->name, f->t.pool, f->t.cont);
	if (rc != 0)
		return cli_fail_errno(cli, rc, "failed to mount the snapshot of container %s",
				      f->t.cont);
	dfs_check_permissions(f->dfs);
	return 0;
}

int
fs_target_mount(struct cli *cli, struct fs_target *f, unsigned flags)
{
	const bool write = flags != DAOS_COO_RO;
	const bool old = target_is_snapshot(&f->t);
	int rc;

	if (old && write)
		return cli_fail_errno(cli, EROFS, "%s is in a snapshot", f->path);
	rc = target_open(cli, &f->t, flags | (old ? COO_SNAPSHOTS : 0));
	if (rc != 0)
		return rc;
	if (old)
		return snapshot_mount(cli, f);
	rc = dfs_mount_as_made(f->t.poh, f->t.coh, write ? O_RDWR : O_RDONLY, &f->dfs);
	/* The container's owner repairs it with an exclusive handle, whatever the modes are. */
	if (rc == 0 && flags != DAOS_COO_EX)
		dfs_check_permissions(f->dfs);
	if (rc == 0)
		return 0;
	cli_fail_errno(cli, rc, "failed to mount container %s", f->t.cont);
	return cli_explain(cli, "%s",
			   rc == EINVAL ? "; only a container of type POSIX has files, and `daos "
					  "container query` shows the type"
					: "");
}

int
fs_target_fail(struct cli *cli, const struct fs_target *f, int en, const char *verb)
{
	cli_fail_errno(cli, en, "failed to %s %s", verb, f->path);
	return explain_inner_path(cli, en, &f->t);
}

int
fs_target_parent(struct fs_target *f, dfs_obj_t **ret_dir, const char **ret_name)
{
	char *slash = strrchr(f->path, '/');
	int rc;

	*slash = '\0';
	rc = dfs_lookup(f->dfs, f->path[0] != '\0' ? f->path : "/", O_RDWR | O_PATH, ret_dir, NULL,
			NULL);
	*slash = '/';
	*ret_name = slash + 1;
	return rc;
}

static json_t *
class_json(daos_oclass_id_t cid, char text[MAX_OBJ_CLASS_NAME_LEN])
{
	if (daos_oclass_id2name(cid, text) < 0)
		snprintf(text, MAX_OBJ_CLASS_NAME_LEN, "UNKNOWN");
	return json_string(text);
}

/* The other attributes are still of use if the caller may not know this, or its server is away. */
static void
executors_show(dfs_obj_t *obj, FILE *out, json_t *o)
{
	char machines[DC_MACHINES_BYTES], *rest;
	json_t *list;

	if (dfs_obj_executors(obj, machines) != 0 || machines[0] == '\0')
		return;
	fprintf(out, "Running On = %s\n", machines);
	list = json_array();
	for (char *name = strtok_r(machines, ",", &rest); name != NULL;
	     name = strtok_r(NULL, ",", &rest))
		json_array_append_new(list, json_string(name));
	json_object_set_new(o, "running_on", list);
}

static int
run_get_attr(struct cli *cli)
{
	struct fs_target f = {.t.path_flags = O_NOFOLLOW};
	dfs_obj_info_t info = {0};
	daos_oclass_id_t extension = OC_UNKNOWN;
	dfs_obj_t *obj = NULL;
	char oid[OID_TEXT_LEN], name[MAX_OBJ_CLASS_NAME_LEN];
	FILE *out = cli_out(cli);
	mode_t mode = 0;
	json_t *o, *d;
	int rc;

	rc = fs_target_open(cli, &f, DAOS_COO_RO);
	if (rc != 0)
		goto out;
	rc = dfs_lookup(f.dfs, f.path, O_PATH | O_NOFOLLOW, &obj, &mode, NULL);
	if (rc == 0)
		rc = dfs_obj_get_info(f.dfs, obj, &info);
	/* The id of a damaged directory is still of use. */
	if (rc == 0 && S_ISDIR(mode) && (rc = dfs_extension_class(obj, &extension)) == EIO)
		rc = 0;
	if (rc != 0) {
		rc = fs_target_fail(cli, &f, rc, "get attributes of");
		goto out;
	}
	oid_text(info.doi_oid, oid);
	o = json_pack("{s:{s:s,s:o}}", "object", "oid", oid, "oclass",
		      class_json(info.doi_oclass_id, name));
	fprintf(out, "OID = %s\nObject Class = %s\n", oid, name);
	if (S_ISDIR(mode)) {
		d = json_object();
		json_object_set_new(d, "dir_oclass", class_json(info.doi_dir_oclass_id, name));
		fprintf(out, "Directory Creation Object Class = %s\n", name);
		json_object_set_new(d, "file_oclass", class_json(info.doi_file_oclass_id, name));
		fprintf(out, "File Creation Object Class = %s\n", name);
		json_object_set_new(d, "chunk_size", json_integer(info.doi_chunk_size));
		fprintf(out, "File Creation Chunk Size = %llu\n",
			(unsigned long long)info.doi_chunk_size);
		if (extension != OC_UNKNOWN) {
			json_object_set_new(d, "extension", class_json(extension, name));
			fprintf(out, "Extension Object Class = %s\n", name);
		}
		json_object_set_new(o, "directory", d);
	} else {
		json_object_set_new(json_object_get(o, "object"), "chunk_size",
				    json_integer(info.doi_chunk_size));
		fprintf(out, "Object Chunk Size = %llu\n", (unsigned long long)info.doi_chunk_size);
		executors_show(obj, out, o);
	}
	cli_respond(cli, o);
out:
	if (obj != NULL)
		dfs_release(obj);
	fs_target_close(&f);
	return rc;
}

static void
layout_warn(const struct fs_target *f, dfs_obj_t *obj)
{
	dfs_obj_info_t info;

	if (dfs_obj_get_info(f->dfs, obj, &info) == 0)
		chunk_warn(f->t.coh,
			   S_ISDIR(obj->mode) ? info.doi_file_oclass_id : info.doi_oclass_id,
			   info.doi_chunk_size);
}

/* A path that does not exist becomes a file of that class and chunk size. */
static int
create_file(struct cli *cli, struct fs_target *f, daos_oclass_id_t cid, uint64_t chunk)
{
	dfs_obj_t *parent = NULL, *obj = NULL;
	const char *name;
	int rc = fs_target_parent(f, &parent, &name);

	if (rc == 0)
		rc = dfs_open(f->dfs, parent, name, S_IFREG | 0666, O_CREAT | O_EXCL | O_RDWR, cid,
			      chunk, NULL, &obj);
	if (rc == 0)
		layout_warn(f, obj);
	if (obj != NULL)
		dfs_release(obj);
	if (parent != NULL)
		dfs_release(parent);
	return rc == 0 ? 0 : fs_target_fail(cli, f, rc, "create");
}

static int
run_set_attr(struct cli *cli)
{
	struct fs_target f = {.t.path_may_be_new = true};
	daos_oclass_id_t cid;
	dfs_obj_t *obj = NULL;
	uint64_t chunk;
	mode_t mode = 0;
	int rc;

	if ((rc = oclass_value(cli, "oclass", &cid)) != 0 ||
	    (rc = size_value(cli, "chunk-size", &chunk)) != 0)
		return rc;
	if (cid == OC_UNKNOWN && chunk == 0)
		return cli_fail(cli, 0, "nothing to set: give --oclass, --chunk-size or both");
	rc = fs_target_open(cli, &f, DAOS_COO_RW);
	if (rc != 0)
		goto out;
	rc = dfs_lookup(f.dfs, f.path, O_RDWR | O_PATH, &obj, &mode, NULL);
	if (rc == ENOENT) {
		rc = create_file(cli, &f, cid, chunk);
		if (rc == 0)
			mount_look_again(cli_value(cli, "path"));
		goto out;
	}
	if (rc == 0 && !S_ISDIR(mode))
		rc = EINVAL;
	if (rc == 0 && cid != OC_UNKNOWN)
		rc = dfs_obj_set_oclass(f.dfs, obj, 0, cid);
	if (rc == 0 && chunk != 0)
		rc = dfs_obj_set_chunk_size(f.dfs, obj, 0, chunk);
	if (rc == 0)
		layout_warn(&f, obj);
	if (rc != 0 && mode != 0 && !S_ISDIR(mode))
		rc = cli_fail_errno(
		    cli, rc,
		    "failed to set attributes of %s (only directories can be changed; "
		    "files need `daos filesystem migrate`)",
		    f.path);
	else if (rc != 0)
		rc = fs_target_fail(cli, &f, rc, "set attributes of");
	else
		mount_look_again(cli_value(cli, "path"));
out:
	if (obj != NULL)
		dfs_release(obj);
	fs_target_close(&f);
	return rc;
}

/* Give a directory the container's defaults again. */
static int
run_reset(struct cli *cli)
{
	const bool class = strcmp(cli_command(cli), "reset-chunk-size") != 0;
	const bool chunk = strcmp(cli_command(cli), "reset-oclass") != 0;
	struct fs_target f = {0};
	dfs_obj_t *obj = NULL;
	mode_t mode = 0;
	int rc = fs_target_open(cli, &f, DAOS_COO_RW);

	if (rc != 0)
		goto out;
	rc = dfs_lookup(f.dfs, f.path, O_RDWR | O_PATH, &obj, &mode, NULL);
	if (rc == 0 && !S_ISDIR(mode))
		rc = ENOTDIR;
	if (rc == 0 && class)
		rc = dfs_obj_set_oclass(f.dfs, obj, 0, OC_UNKNOWN);
	if (rc == 0 && chunk)
		rc = dfs_obj_set_chunk_size(f.dfs, obj, 0, 0);
	if (rc == 0)
		layout_warn(&f, obj);
	if (rc != 0)
		rc = fs_target_fail(cli, &f, rc, "reset the attributes of");
	else
		mount_look_again(cli_value(cli, "path"));
out:
	if (obj != NULL)
		dfs_release(obj);
	fs_target_close(&f);
	return rc;
}

static int
run_chmod(struct cli *cli)
{
	const char *text = cli_value(cli, "mode");
	struct fs_target f = {0};
	unsigned long mode;
	dfs_obj_t *obj;
	int rc;

	if (text == NULL)
		return cli_fail(cli, -DER_INVAL, "--mode is required");
	mode = strtoul(text, NULL, 8);
	if (text[0] == '\0' || text[strspn(text, "01234567")] != '\0' || mode > 07777)
		return cli_fail(cli, -DER_INVAL, "--mode: \"%s\" is not an octal mode such as 0755",
				text);
	rc = fs_target_open(cli, &f, DAOS_COO_RW);
	if (rc != 0)
		goto out;
	rc = dfs_lookup(f.dfs, f.path, O_RDWR | O_PATH, &obj, NULL, NULL);
	if (rc == 0) {
		rc = dfs_osetattr(f.dfs, obj, &(struct stat){.st_mode = mode}, DFS_SET_ATTR_MODE);
		dfs_release(obj);
	}
	if (rc != 0)
		rc = fs_target_fail(cli, &f, rc, "change the mode of");
	else
		mount_look_again(cli_value(cli, "path"));
out:
	fs_target_close(&f);
	return rc;
}

/* Only the entry is touched. What it led to is left to the checker, as leaked objects. */
static int
unlink_path(struct fs_target *f)
{
	const char *name;
	dfs_obj_t *dir;
	int rc = fs_target_parent(f, &dir, &name);

	if (rc != 0)
		return rc;
	rc = dfs_unlink_damaged(f->dfs, dir, name);
	dfs_release(dir);
	return rc;
}

static int
run_unlink(struct cli *cli)
{
	struct fs_target f = {.t.ignores_links = true, .t.path_flags = O_NOFOLLOW};
	int rc = fs_target_open(cli, &f, DAOS_COO_RW);

	if (rc == 0) {
		rc = unlink_path(&f);
		if (rc == EEXIST)
			rc = cli_fail(cli, -DER_INVAL,
				      "%s is not damaged; remove it through a mount", f.path);
		else if (rc == EINVAL && strcmp(f.path, "/") == 0)
			rc = cli_fail(cli, -DER_INVAL,
				      "/ has no name to remove; `daos filesystem check "
				      "--flags=relink` repairs it");
		else if (rc != 0)
			rc = fs_repair_fail(cli, &f, rc, "unlink");
	}
	fs_target_close(&f);
	return rc;
}

#define FS_OPTS                                                                                    \
	{"path", 'p', "PATH", "path in a mounted container", false, 2},                            \
	    {"dfs-path", 'H', "PATH", "path inside the container", false},                         \
	{                                                                                          \
		"dfs-prefix", 'I', "PREFIX", "what to take off --dfs-path", false                  \
	}

static const struct cli_opt get_opts[] = {FS_OPTS, {0}};
static const struct cli_opt set_opts[] = {
    FS_OPTS,
    {"oclass", 'o', "CLASS", "object class of what is created there later", false},
    {"chunk-size", 'z', "SIZE", "chunk size of files created there later", false},
    {0},
};
static const struct cli_opt check_opts[] = {
    {"flags", 'f', "FLAG,...",
     "print, remove or relink leaked objects; unlink damaged files; verify; evict; foreign; quick",
     false},
    {"chunk-size", 'z', "SIZE", "of the relinked files that do not show theirs", false},
    {"oid", 0, "HI.LO", "the only file that --chunk-size is for", false},
    {"dir-name", 'n', "NAME", "directory in /lost+found for relink (default: the time)", false},
    TARGET_OPTS,
    {0},
};
static const struct cli_opt scan_opts[] = {
    {"dir-name", 'n', "PATH", "only below this directory of the container", false},
    {"dfs-path", 'H', "PATH", "the same", false},
    TARGET_OPTS,
    {0},
};
static const struct cli_opt copy_opts[] = {
    {"src", 's', "PATH", "a path, [HOST:]daos://POOL/CONTAINER[/PATH] or s3://BUCKET[/PREFIX]",
     false},
    {"dst", 'd', "PATH", "the same; a container that does not exist is created", false},
    {"snap", 0, "NAME", "copy from this snapshot of the source", false},
    {"part", 0, "I/N", "do the Ith of N shares of the work, counted from 1", false},
    {"no-sign-request", 0, NULL, "read a public bucket, without keys", false},
    {"replace-newer", 0, NULL, "let a backup replace files that are newer than its own", false},
    {"keep-set-id", 0, NULL, "trust the set-id bits, capabilities and devices of the source",
     false},
    {"verify", 0, NULL, "compare the data of every file with its copy", false},
    {"exclude", 0, "PATTERN", "leave out what matches, as in rsync; may be repeated", true},
    {"dry-run", 0, NULL, "list what would be done, and write nothing", false},
    {"ignore-objects", 0, NULL, "accept that objects which no directory names are left out", false},
    {"preserve-props", 'm', "FILE", "save the container's properties there, or restore them",
     false},
    {"ignore-unsupported", 0, NULL, "leave out what the destination cannot hold", false},
    {"threads", 0, "NUMBER", "threads that copy (default: 4, or 16 with another system)", false},
    REMOTE_OPTS,
    {0},
};
static const struct cli_opt restore_opts[] = {
    {"snap", 's', "NAME", "the snapshot, by name or epoch", false},
    {"path", 'p', "PATH", "a path in a mount, or daos://POOL/CONTAINER[/PATH]", false},
    {"dst", 'd', "PATH", "restore it under this name instead of its own", false},
    {"keep-set-id", 0, NULL, "trust the set-id bits, capabilities and devices of the source",
     false},
    {"ignore-unsupported", 0, NULL, "leave out what the destination cannot hold", false},
    {"threads", 0, "NUMBER", "threads that copy (default: 4, or 16 with another system)", false},
    REMOTE_OPTS,
    {0},
};
static const struct cli_opt diff_opts[] = {
    {"from", 'f', "NAME", "the older snapshot, by name or epoch", false},
    {"to", 't', "NAME", "the newer snapshot (default: the present state)", false},
    {"path", 'p', "PATH", "a directory in a mount, or daos://POOL/CONTAINER[/PATH]", false, 1},
    {0},
};
static const struct cli_opt backup_opts[] = {
    {"keep", 0, "NUMBER", "backups that a container keeps as snapshots (at first 7)", false},
    {"part", 0, "I/N", "do the Ith of N shares of the work, counted from 1", false},
    {"keep-set-id", 0, NULL, "trust the set-id bits, capabilities and devices of the source",
     false},
    {"accept-loss", 0, NULL, "give up the copies of the files that the source has lost", false},
    {"ignore-objects", 0, NULL, "accept that objects which no directory names are left out", false},
    {"full", 0, NULL, "compare all data with the destination instead of asking for changes", false},
    {"force", 0, NULL, "allow removing over half of the destination, and making room in a full one",
     false},
    {"exclude", 0, "PATTERN", "leave out what matches, as in rsync; may be repeated", true},
    {"dry-run", 0, NULL, "list what would be done, and write nothing", false},
    {"check", 0, NULL, "compare the backup with its snapshot and manifest, and write nothing",
     false},
    {"verify", 0, NULL, "read every file back after it is written", false},
    {"ignore-unsupported", 0, NULL, "leave out what the destination cannot hold", false},
    {"threads", 0, "NUMBER", "threads that copy (default: 4, or 16 with another system)", false},
    REMOTE_OPTS,
    {0},
};
static const struct cli_opt list_backups_opts[] = {
    REMOTE_OPTS,
    {0},
};
static const struct cli_opt chmod_opts[] = {
    FS_OPTS,
    {"mode", 'm', "MODE", "permissions in octal, as in 0755", false},
    {0},
};
static const struct cli_opt fix_entry_opts[] = {
    FS_OPTS,
    {"chunk-size", 'z', "SIZE", "the chunk size with which the file was written", false},
    {"type", 't', NULL, "make the entry's type agree with its object", false},
    {0},
};
static const struct cli_opt fix_root_opts[] = {TARGET_OPTS, {0}};
static const struct cli_opt fix_sb_opts[] = {
    TARGET_OPTS,
    {"mode", 'M', "MODE", "consistency: relaxed or balanced", false},
    {"chunk-size", 'z', "SIZE", "chunk size of new files", false},
    {"oclass", 'o', "CLASS", "object class", false},
    {"dir-oclass", 'D', "CLASS", "object class of new directories", false},
    {"file-oclass", 'F', "CLASS", "object class of new files", false},
    {"hints", 'H', "HINTS", "hints for automatic classes", false},
    {0},
};
static const struct cli_opt query_opts[] = {
    {"inode", 0, "NUMBER", "also tell whether dfuse knows this inode", false},
    {"interval", 'i', "SECONDS", "show the rates of each such interval instead", false},
    {"count", 'c', "NUMBER", "end after so many intervals (default: never, or 1 with -j)", false},
    {0},
};
#define FS_ARGS "[<pool> <container>]"
const struct cli_cmd daos_fs_cmds[] = {
    {"accept-loss", NULL, "let a mount that has lost delayed changes take new ones", "<path>", NULL,
     NULL, run_fs_accept_loss, 1, 1, .section = CLI_REPAIRS},
    {"backup", NULL, "send what has changed to a directory, a container or a bucket",
     "<source> <destination>", backup_opts, NULL, run_fs_backup, 2, 2},
    {"check", NULL, "find damaged files and leaked objects", "[<pool> <container>]", check_opts,
     NULL, run_fs_check, 0, 2, .section = CLI_REPAIRS, .whole_container = true,
     .whole_with = "flags"},
    {"chmod", NULL, "change the permissions of a path", FS_ARGS, chmod_opts, NULL, run_chmod, 0, 2},
    {"copy", NULL, "copy a file or a tree into, out of or between containers",
     "<source> <destination>", copy_opts, NULL, run_fs_copy, 0, 0},
    {"diff", NULL, "list what has changed between two snapshots", "[<path>]", diff_opts, NULL,
     run_fs_diff, 0, 1},
    {"du", NULL, "the space of directories, counted with the servers' help", "[<path>...]", du_opts,
     NULL, run_fs_du, 0, UINT32_MAX},
    {"evict", NULL, "make a mount drop what it has cached of a path", "<path>", NULL, NULL,
     run_fs_evict, 1, 1},
    {"find", NULL, "search a tree on the servers", "[<path>...] [<expression>]", find_opts, NULL,
     run_fs_find, 0, UINT32_MAX, find_words},
    {"fix-entry", NULL, "repair the type or chunk size of an entry", FS_ARGS, fix_entry_opts, NULL,
     run_fs_fix_entry, 0, 2, .section = CLI_REPAIRS},
    {"fix-link", NULL, "move hidden files out from beneath a link to a container", FS_ARGS,
     get_opts, NULL, run_fs_fix_link, 0, 2, .section = CLI_REPAIRS},
    {"fix-root", NULL, "give the root directory its lost entry again", FS_ARGS, fix_root_opts, NULL,
     run_fs_fix_root, 0, 2, .section = CLI_REPAIRS, .whole_container = true},
    {"fix-sb", NULL, "write a lost superblock anew", FS_ARGS, fix_sb_opts, NULL, run_fs_fix_sb, 0,
     2, .section = CLI_REPAIRS, .whole_container = true},
    {"get-attr", NULL, "object class and chunk size of a path", "[<pool> <container>]", get_opts,
     NULL, run_get_attr, 0, 2},
    {"list-backups", NULL, "list the complete backups that a destination keeps", "<destination>",
     list_backups_opts, NULL, run_fs_list_backups, 1, 1},
    {"migrate", NULL, "give files another object class, chunk size or placement", "<path>...",
     migrate_opts, NULL, run_fs_migrate, 0, UINT32_MAX},
    {"query", NULL, "show the calls of a mount and what they wait for", "<path>", query_opts, NULL,
     run_fs_query, 1, 1},
    {"remove-quota", NULL, "forget the quota and the usage of a directory", FS_ARGS,
     fs_remove_quota_opts, NULL, run_fs_remove_quota, 0, 2},
    {"reset-attr", NULL, "give a directory the container's defaults", FS_ARGS, get_opts, NULL,
     run_reset, 0, 2},
    {"reset-chunk-size", NULL, "the same for the chunk size alone", FS_ARGS, get_opts, NULL,
     run_reset, 0, 2},
    {"reset-oclass", NULL, "the same for the object class alone", FS_ARGS, get_opts, NULL,
     run_reset, 0, 2},
    {"restore", NULL, "bring a file or a tree back from a snapshot", "<path> [--dst <destination>]",
     restore_opts, NULL, run_fs_copy, 0, 0},
    {"scan", NULL, "count files, directories and bytes", "[<pool> <container>]", scan_opts, NULL,
     run_fs_scan, 0, 2},
    {"set-attr", NULL, "change the defaults of a directory, or create a file",
     "[<pool> <container>]", set_opts, NULL, run_set_attr, 0, 2},
    {"set-quota", NULL, "limit a directory, which is empty the first time", FS_ARGS,
     fs_set_quota_opts, NULL, run_fs_set_quota, 0, 2},
    {"unlink", NULL, "remove the name of a file or directory that is damaged",
     "[<pool> <container>]", get_opts, NULL, run_unlink, 0, 2, .section = CLI_REPAIRS},
    {"unmount", NULL, "make dfuse end, also if working directories are in its mount", "<path>",
     NULL, NULL, run_fs_unmount, 1, 1},
    {"upgrade", NULL, "give a container the present layout", FS_ARGS, fix_root_opts, NULL,
     run_fs_upgrade, 0, 2, .section = CLI_REPAIRS, .whole_container = true},
    {0},
};
