/* daos filesystem du: the space of a tree, as GNU du counts it on a mount. */
#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/htable.h"
#include "base/list.h"
#include "cli/daos/find/search.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/core/layout.h"

enum { AMOUNT_TEXT = 32 };

/* A file that has been counted, by its id and container; or an owner, by its uid alone. */
struct item {
	struct hnode node;
	uint64_t key[3];
	uint64_t amount, raw_bytes, entry_nr;
};

struct du {
	struct search s;
	bool all, apparent, inodes, count_links, human, by_owner, excludes, raw;
	char line_end;
	uint32_t max_depth;
	uint64_t block_bytes;
	const char *suffix; /* of a block size that was given without a number */
	uint64_t total, raw_total;
	struct htable counted, owners;
};

const struct cli_opt du_opts[] = {
    {"path", 'p', "PATH", "what to count, like a positional path", true},
    {"summarize", 's', NULL, "only the total of each path"},
    {"max-depth", 'd', "N", "only the totals down to N levels below each path"},
    {"all", 'a', NULL, "files too, not only directories"},
    {"total", 'c', NULL, "a grand total too"},
    {"by-owner", 0, NULL, "the space and the entries of each user instead"},
    {"raw", 'r', NULL, "a second column: the space with replicas and parity"},
    {"human-readable", 'h', NULL, "sizes such as 1.5K and 23G"},
    {"block-size", 'B', "SIZE", "the unit of the sizes (default: 1K)"},
    {"kibibytes", 'k', NULL, "the same as --block-size=1K"},
    {"mebibytes", 'm', NULL, "the same as --block-size=1M"},
    {"bytes", 'b', NULL, "the same as --apparent-size --block-size=1"},
    {"apparent-size", 0, NULL, "count the sizes of files, including their holes"},
    {"inodes", 0, NULL, "count entries instead of space"},
    {"count-links", 'l', NULL, "count a file once for each of its hard links"},
    {"exclude", 0, "PATTERN", "leave out what matches", true},
    {"one-file-system", 'x', NULL, "stay in the container, as without this option"},
    {"null", '0', NULL, "end each line with a zero byte"},
    {0},
};

/* --- tables --- */

/* Find an item, or add it and set *ret_new. Returns NULL if memory runs out. */
static struct item *
item_get(struct htable *table, const uint64_t key[3], bool *ret_new)
{
	uint64_t hash = hash_bytes(key, 3 * sizeof(*key), 0);
	struct item *item;

	*ret_new = false;
	item = HTABLE_FIND(it, struct item, node, table, hash,
			   memcmp(it->key, key, sizeof(it->key)) == 0);
	if (item != NULL)
		return item;
	item = calloc(1, sizeof(*item));
	if (item == NULL)
		return NULL;
	memcpy(item->key, key, sizeof(item->key));
	htable_insert(table, &item->node, hash);
	*ret_new = true;
	return item;
}

static void
table_free(struct htable *table)
{
	htable_for_each (item, struct item, node, table)
		free(item);
	htable_fini(table);
}

/* --- printing --- */

static uint64_t
div_up(uint64_t n, uint64_t unit)
{
	return n / unit + (n % unit != 0);
}

/* Write an amount such as 1.5K. It is rounded up, and has one decimal below 10. */
static void
human_text(uint64_t amount, char text[AMOUNT_TEXT])
{
	const char *letter = "KMGTPE";
	uint64_t unit = 1024, tenths;

	if (amount < unit) {
		snprintf(text, AMOUNT_TEXT, "%" PRIu64, amount);
		return;
	}
	for (; letter[1] != '\0' && div_up(amount, unit) >= 1024; letter++)
		unit *= 1024;
	tenths = amount / unit * 10 + div_up(amount % unit * 10, unit);
	if (tenths < 100)
		snprintf(text, AMOUNT_TEXT, "%u.%u%c", (unsigned)tenths / 10, (unsigned)tenths % 10,
			 *letter);
	else
		snprintf(text, AMOUNT_TEXT, "%" PRIu64 "%c", div_up(amount, unit), *letter);
}

static const char *
amount_text(const struct du *k, uint64_t amount, char text[AMOUNT_TEXT])
{
	if (k->human)
		human_text(amount, text);
	else if (k->inodes)
		snprintf(text, AMOUNT_TEXT, "%" PRIu64, amount);
	else
		snprintf(text, AMOUNT_TEXT, "%" PRIu64 "%s", div_up(amount, k->block_bytes),
			 k->suffix);
	return text;
}

/* Print the amount of a path, or the grand total if path is NULL. */
static void
line_print(struct du *k, const char *path, uint64_t amount, uint64_t raw_bytes)
{
	char text[AMOUNT_TEXT], raw[AMOUNT_TEXT];

	if (cli_json(k->s.cli))
		cli_respond_item(k->s.cli,
				 json_pack("{s:o,s:I,s:o*}", "path",
					   path != NULL ? cli_json_text(path) : json_null(),
					   k->inodes ? "inodes" : "bytes", (json_int_t)amount,
					   "raw_bytes",
					   k->inodes ? NULL : json_integer((json_int_t)raw_bytes)));
	else
		fprintf(search_out(&k->s), "%s\t%s%s%s%c", amount_text(k, amount, text),
			k->raw ? amount_text(k, raw_bytes, raw) : "", k->raw ? "\t" : "",
			path != NULL ? path : "total", k->line_end);
}

static int
largest_first(const void *left, const void *right)
{
	const struct item *a = left, *b = right;

	if (a->amount != b->amount)
		return a->amount > b->amount ? -1 : 1;
	return a->key[0] < b->key[0] ? -1 : a->key[0] > b->key[0];
}

static void
owner_print(struct du *k, struct cli_table *table, const char *name, json_t *uid,
	    const struct item *owner)
{
	char amount[AMOUNT_TEXT], entries[AMOUNT_TEXT], raw[AMOUNT_TEXT];

	snprintf(entries, sizeof(entries), "%" PRIu64, owner->entry_nr);
	cli_table_row(table, (const char *[]){name, amount_text(k, owner->amount, amount), entries,
					      amount_text(k, owner->raw_bytes, raw)});
	cli_respond_item(k->s.cli, json_pack("{s:o,s:o,s:I,s:I,s:I}", "user", cli_json_text(name),
					     "uid", uid, "bytes", (json_int_t)owner->amount,
					     "entries", (json_int_t)owner->entry_nr, "raw_bytes",
					     (json_int_t)owner->raw_bytes));
}

static int
owners_print(struct du *k)
{
	static const char *const titles[] = {"User", "Size", "Entries", "Raw Size"};
	struct cli_table *table = cli_table_create(titles, 3 + k->raw);
	size_t nr = htable_nr(&k->owners);
	struct item *owners = calloc(nr + 1, sizeof(*owners)), *next = owners, total = {0};
	int rc = 0;

	if (owners == NULL || table == NULL) {
		rc = cli_fail_der(k->s.cli, -DER_NOMEM, "du failed");
	} else {
		htable_for_each (owner, const struct item, node, &k->owners)
			*next++ = *owner;
		qsort(owners, nr, sizeof(*owners), largest_first);
		for (size_t i = 0; i < nr; i++) {
			owner_print(k, table, owner_name((uint32_t)owners[i].key[0], false),
				    json_integer((json_int_t)owners[i].key[0]), &owners[i]);
			total.amount += owners[i].amount;
			total.raw_bytes += owners[i].raw_bytes;
			total.entry_nr += owners[i].entry_nr;
		}
		if (cli_flag(k->s.cli, "total"))
			owner_print(k, table, "total", json_null(), &total);
		cli_table_print(table, search_out(&k->s), "");
	}
	cli_table_destroy(table);
	free(owners);
	return rc;
}

/* --- counting --- */

/* Does a pattern of --exclude match? It may match from any component of the path on. */
static bool
is_excluded(const struct du *k, const char *path)
{
	const char *pattern;

	for (uint32_t i = 0; (pattern = cli_value_nth(k->s.cli, "exclude", i)) != NULL; i++)
		for (const char *p = path; *p != '\0'; p++)
			if ((p == path || (p[-1] == '/' && *p != '/')) &&
			    fnmatch(pattern, p, 0) == 0)
				return true;
	return false;
}

static void
amount_end(struct du *k, const struct dfs_found *f, bool printed)
{
	*(f->sum != NULL ? f->sum : &k->total) += f->own_sum;
	*(f->sum != NULL ? f->raw_sum : &k->raw_total) += f->own_raw_sum;
	if (printed && f->depth <= k->max_depth && !k->by_owner)
		line_print(k, f->path, f->own_sum, f->own_raw_sum);
}

static enum dfs_walk_next
out_of_memory(struct du *k, const struct dfs_found *f)
{
	search_fail(&k->s, f->path, ENOMEM);
	k->s.stopped = true;
	return DFS_WALK_STOP;
}

/* Return the space of an entry with replicas and parity. An entry that has no object of its own is
 * stored with its directory's class. */
static uint64_t
raw_bytes_of(const dfs_t *dfs, const struct dfs_found *f)
{
	struct dfs_known known = {.parent = f->parent != NULL ? f->parent->oid : f->oid};
	daos_obj_id_t holder;

	if (f->entry != NULL)
		known.e = *f->entry;
	else
		dfs_obj_known(f->obj, &known);
	holder = S_ISDIR(known.e.mode) || (S_ISREG(known.e.mode) && (known.e.flags & E_SMALL) == 0)
		     ? entry_array(&known.e)
		     : known.parent;
	return dfs_raw_bytes(dfs->coh, daos_obj_id2class(holder), f->st.st_blksize,
			     f->st.st_blocks * 512);
}

/* Count an entry once. Files with several names are remembered for that. Several paths may overlap,
 * so with more than one path every entry is remembered. */
static enum dfs_walk_next
visit(struct dfs_walk *w, struct dfs_found *f)
{
	struct du *k = container_of(w, struct du, s.walk);
	bool is_dir = S_ISDIR(f->st.st_mode), is_new = true;

	if (k->excludes && is_excluded(k, f->path))
		return DFS_WALK_PRUNE;
	if (!k->count_links && (k->s.path_nr > 1 || (!is_dir && f->st.st_nlink > 1)) &&
	    item_get(&k->counted, (uint64_t[]){f->oid.hi, f->oid.lo, k->s.cont_id}, &is_new) ==
		NULL)
		return out_of_memory(k, f);
	if (!is_new || search_leads_away(&k->s, f))
		return DFS_WALK_PRUNE;
	f->own_sum = k->inodes ? 1 : k->apparent ? f->st.st_size : f->st.st_blocks * 512;
	f->own_raw_sum = raw_bytes_of(k->s.dfs, f);
	if (k->by_owner) {
		struct item *owner = item_get(&k->owners, (uint64_t[3]){f->st.st_uid}, &is_new);

		if (owner == NULL)
			return out_of_memory(k, f);
		owner->amount += f->own_sum;
		owner->raw_bytes += f->own_raw_sum;
		owner->entry_nr++;
	}
	if (!is_dir)
		amount_end(k, f, k->all || f->depth == 0);
	return DFS_WALK_ON;
}

static void
leave(struct dfs_walk *w, const struct dfs_found *dir)
{
	amount_end(container_of(w, struct du, s.walk), dir, true);
}

/* --- options --- */

/* As in GNU's tools: K and KiB are 1024 bytes, and KB is 1000. */
static int
block_size_parse(struct du *k, const char *text)
{
	static const char letters[] = "KMGTP";
	const char *letter;
	char *unit = (char *)text;
	uint64_t n = isdigit((unsigned char)*text) ? strtoull(text, &unit, 10) : 1;
	bool valid = n > 0 && n < INT64_MAX && *text != '\0';

	k->suffix = unit == text ? text : "";
	letter = *unit != '\0' ? strchr(letters, toupper((unsigned char)*unit)) : NULL;
	if (letter != NULL) {
		unit++;
		for (const char *l = letters; l <= letter; l++)
			valid &= !ckd_mul(&n, n, strcmp(unit, "B") == 0 ? 1000 : 1024);
		unit += strcmp(unit, "B") == 0 || strcmp(unit, "iB") == 0 ? strlen(unit) : 0;
	}
	k->block_bytes = n;
	if (valid && *unit == '\0')
		return 0;
	return cli_fail(k->s.cli, -DER_INVAL,
			"--block-size \"%s\": expected a size such as 512, 4K, M or 1GB", text);
}

static int
options_take(struct du *k, struct cli *cli)
{
	const char *depth = cli_value(cli, "max-depth"), *size = cli_value(cli, "block-size"), *end;
	uint64_t levels = cli_flag(cli, "summarize") ? 0 : UINT32_MAX;

	k->all = cli_flag(cli, "all");
	k->apparent = cli_flag(cli, "apparent-size") || cli_flag(cli, "bytes");
	k->inodes = cli_flag(cli, "inodes");
	k->count_links = cli_flag(cli, "count-links");
	k->human = cli_flag(cli, "human-readable");
	k->by_owner = cli_flag(cli, "by-owner");
	k->excludes = cli_flag(cli, "exclude");
	k->line_end = cli_flag(cli, "null") ? '\0' : '\n';
	k->raw = cli_flag(cli, "raw");
	if (k->raw && k->inodes)
		return cli_fail(cli, -DER_INVAL, "--raw cannot be combined with --inodes");
	if (cli_flag(cli, "summarize") && (k->all || depth != NULL))
		return cli_fail(cli, -DER_INVAL, "--summarize cannot be combined with --%s",
				k->all ? "all" : "max-depth");
	if (k->by_owner && (k->all || depth != NULL || k->inodes || k->line_end == '\0'))
		return cli_fail(cli, -DER_INVAL,
				"--by-owner prints one table, and cannot be combined with --all, "
				"--max-depth, --inodes or --null");
	if (depth != NULL && (!number_parse(depth, '\0', &levels, &end) || levels > UINT32_MAX))
		return cli_fail(cli, -DER_INVAL, "--max-depth \"%s\": expected a number", depth);
	k->max_depth = (uint32_t)levels;
	if (size == NULL)
		size = cli_flag(cli, "mebibytes")                              ? "1M"
		       : cli_flag(cli, "bytes") && !cli_flag(cli, "kibibytes") ? "1"
									       : "1K";
	return block_size_parse(k, size);
}

int
run_fs_du(struct cli *cli)
{
	struct du k = {.s = {.cli = cli, .walk = {.visit = visit, .leave = leave}}};
	int rc = options_take(&k, cli);

	if (rc != 0)
		return rc;
	k.s.walk.measure_files = !k.inodes;
	htable_init(&k.counted);
	htable_init(&k.owners);
	cli_respond(cli, json_array());
	rc = search_run(&k.s, cli_arg_nr(cli));
	if (k.by_owner && htable_nr(&k.owners) > 0) {
		int print_rc = owners_print(&k);

		rc = rc != 0 ? rc : print_rc;
	} else if (cli_flag(cli, "total")) {
		line_print(&k, NULL, k.total, k.raw_total);
	}
	table_free(&k.counted);
	table_free(&k.owners);
	return rc;
}
