/* Access keys as the attributes of a private container (keys.h). */
#include "toolkit/s3_keys/keys.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "toolkit/s3_wire/text.h"

#define LETTERS_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567abcdefghijklmnopqrstuvwxyz0189"

/* The suffix after the id in the attribute name of a key with limits. A gateway that knows no
 * limits skips such a name. */
#define LIMITED ".2"

enum {
	NAME_BYTES = S3_KEY_ID_LEN + sizeof(LIMITED),
	VALUE_BYTES = S3_KEY_BUCKETS_MAX + 3 * (S3_KEY_PREFIX_MAX + S3_KEY_USER_MAX) + 256,
	FIRST_LIST_BYTES = 4096,
	BATCH_NR = 64, /* keys in one request */
};

char *
s3_keys_label(char label[S3_KEYS_LABEL_MAX])
{
	snprintf(label, S3_KEYS_LABEL_MAX, "s3_keys:%u", geteuid());
	return label;
}

bool
s3_key_buckets_valid(const char *buckets)
{
	size_t len = strlen(buckets);

	return len > 0 && len <= S3_KEY_BUCKETS_MAX &&
	       strspn(buckets, LETTERS_AND_DIGITS ".:_-*,") == len && buckets[0] != ',' &&
	       buckets[len - 1] != ',' && strstr(buckets, ",,") == NULL;
}

bool
s3_key_has_limits(const struct s3_key *key)
{
	return key->expires != 0 || *key->prefix != '\0' || *key->user != '\0';
}

bool
s3_key_covers(const struct s3_key *key, const char *bucket)
{
	char list[sizeof(key->buckets)], *rest = list, *pattern;

	memcpy(list, key->buckets, sizeof(list));
	while ((pattern = strsep(&rest, ",")) != NULL)
		if (fnmatch(pattern, bucket, 0) == 0)
			return true;
	return false;
}

/* Create the container of the keys, which only its owner may use. With an rd_fac of 0 it gets the
 * pool's. */
static int
container_create(daos_handle_t poh, const char *label, uint64_t rd_fac)
{
	struct daos_ace *ace = daos_ace_create(DAOS_ACL_OWNER, NULL);
	daos_prop_t *prop = daos_prop_alloc(rd_fac != 0 ? 2 : 1);
	int rc = -DER_NOMEM;

	if (ace != NULL && prop != NULL) {
		ace->dae_access_types = DAOS_ACL_ACCESS_ALLOW;
		ace->dae_allow_perms = DAOS_ACL_PERM_CONT_ALL;
		prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_ACL;
		prop->dpp_entries[0].dpe_val_ptr = daos_acl_create(&ace, 1);
		if (rd_fac != 0)
			prop->dpp_entries[1] = (struct daos_prop_entry){
			    .dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac};
		if (prop->dpp_entries[0].dpe_val_ptr != NULL)
			rc = daos_cont_create_with_label(poh, label, prop, NULL, NULL);
	}
	daos_ace_free(ace);
	daos_prop_free(prop);
	return rc == -DER_EXIST ? 0 : rc;
}

/* Create the container with rd_fac 1 if the pool has none but is wide enough. The container stores
 * no objects, but the management service goes by its rd_fac. With 0 it would block every exclusion
 * and rolling restart. */
static int
container_create_redundant(daos_handle_t poh, const char *label)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_PO_REDUN_FAC};
	daos_pool_info_t info = {0};
	int rc = daos_pool_query(poh, NULL, &info,
				 &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry}, NULL);

	if (rc == 0 && entry.dpe_val == 0 && info.pi_nnodes >= 3 &&
	    container_create(poh, label, 1) == 0)
		return 0;
	return container_create(poh, label, 0);
}

/* Check that the container is private, because another user may have taken the label. If only the
 * owner has rights, the caller, who has opened it, is the owner. */
static int
privacy_check(daos_handle_t coh)
{
	daos_prop_t *prop = NULL;
	struct daos_prop_entry *entry;
	struct daos_ace *ace = NULL;
	int rc = daos_cont_get_acl(coh, &prop, NULL);

	if (rc != 0)
		return rc;
	entry = daos_prop_entry_get(prop, DAOS_PROP_CO_ACL);
	if (entry == NULL || entry->dpe_val_ptr == NULL)
		rc = -DER_NO_PERM;
	while (rc == 0 && (ace = daos_acl_get_next_ace(entry->dpe_val_ptr, ace)) != NULL)
		if (ace->dae_principal_type != DAOS_ACL_OWNER)
			rc = -DER_NO_PERM;
	daos_prop_free(prop);
	return rc;
}

static int
container_open(daos_handle_t poh, unsigned int flags, bool create, daos_handle_t *ret_coh)
{
	char label[S3_KEYS_LABEL_MAX];
	/* The attributes are whole even if the container counts as UNCLEAN. */
	int rc =
	    daos_cont_open(poh, s3_keys_label(label), flags | DAOS_COO_FORCE, ret_coh, NULL, NULL);

	if (rc == -DER_NONEXIST && create && (rc = container_create_redundant(poh, label)) == 0)
		rc = daos_cont_open(poh, label, flags, ret_coh, NULL, NULL);
	if (rc == 0 && (rc = privacy_check(*ret_coh)) != 0)
		daos_cont_close(*ret_coh, NULL);
	return rc;
}

/* Make a random text from the first `choices` letters and digits. */
static int
random_text(char *out, size_t len, size_t choices)
{
	uint32_t numbers[S3_SECRET_LEN];

	if (getentropy(numbers, sizeof(numbers)) != 0)
		return -DER_MISC;
	for (size_t i = 0; i < len; i++)
		out[i] = LETTERS_AND_DIGITS[numbers[i] % choices];
	out[len] = '\0';
	return 0;
}

static void
key_encode(const struct s3_key *key, char name[NAME_BYTES], struct text *value)
{
	const bool limited = s3_key_has_limits(key);

	snprintf(name, NAME_BYTES, "%s%s", key->id, limited ? LIMITED : "");
	text_printf(value, "%d %s %s %lld %s", limited ? 2 : 1, key->secret,
		    key->read_only ? "ro" : "rw", (long long)key->created, key->buckets);
	if (!limited)
		return;
	text_printf(value, " expires=%lld&prefix=", (long long)key->expires);
	text_url(value, key->prefix, true);
	text_str(value, "&user=");
	text_url(value, key->user, true);
}

static bool
field_take(const char *text, char *to, size_t size)
{
	return text != NULL && (size_t)snprintf(to, size, "%s", text) < size;
}

/* Parse the limits of a key. A key with an unknown limit is not valid. */
static bool
limits_decode(const char *text, struct s3_key *key)
{
	CLEANUP(pairs_fini)
	struct pairs limits = {0};

	return pairs_parse(&limits, text) && limits.nr == 3 &&
	       decimal_parse(pairs_get(&limits, "expires"), (uint64_t *)&key->expires) &&
	       field_take(pairs_get(&limits, "prefix"), key->prefix, sizeof(key->prefix)) &&
	       field_take(pairs_get(&limits, "user"), key->user, sizeof(key->user));
}

int
s3_key_create(daos_handle_t poh, struct s3_key *key)
{
	CLEANUP(text_fini)
	struct text value = {0};
	char name[NAME_BYTES];
	struct timespec now;
	daos_handle_t coh;
	int rc = random_text(key->id, S3_KEY_ID_LEN, 32);

	if (rc == 0)
		rc = random_text(key->secret, S3_SECRET_LEN, strlen(LETTERS_AND_DIGITS));
	if (rc == 0)
		rc = container_open(poh, DAOS_COO_RW, true, &coh);
	if (rc != 0)
		return rc;
	timespec_get(&now, TIME_UTC);
	key->created = now.tv_sec;
	key_encode(key, name, &value);
	rc = daos_cont_set_attr(coh, 1, (const char *[]){name}, (const void *[]){value.s},
				&value.len, NULL);
	daos_cont_close(coh, NULL);
	return rc;
}

static bool
name_is_key(const char *name)
{
	return strlen(name) == S3_KEY_ID_LEN || equal(name + strnlen(name, S3_KEY_ID_LEN), LIMITED);
}

static bool
key_decode(const char *name, char *value, struct s3_key *key)
{
	const bool limited = name[S3_KEY_ID_LEN] != '\0';
	char *fields[5];

	*key = (struct s3_key){0};
	for (int i = 0; i < 5; i++)
		fields[i] = strsep(&value, " ");
	if (fields[4] == NULL || !equal(fields[0], limited ? "2" : "1") ||
	    strlen(fields[1]) != S3_SECRET_LEN || !s3_key_buckets_valid(fields[4]) ||
	    (limited ? !limits_decode(or_empty(value), key) : value != NULL))
		return false;
	key->read_only = !equal(fields[2], "rw");
	key->created = strtoll(fields[3], NULL, 10);
	memcpy(key->id, name, S3_KEY_ID_LEN);
	memcpy(key->secret, fields[1], S3_SECRET_LEN);
	memcpy(key->buckets, fields[4], strlen(fields[4]) + 1);
	return true;
}

/* Read the keys with these names, and append those that exist and have a known format. If one of
 * several is gone, or they exceed one reply, each half is read by itself. */
static int
keys_read(daos_handle_t coh, const char *const *names, uint32_t nr, struct s3_keys *keys)
{
	CLEANUP(freep)
	char *room = must(calloc(nr, VALUE_BYTES));
	size_t sizes[BATCH_NR];
	void *values[BATCH_NR];
	int rc;

	for (size_t i = 0; i < nr; i++) {
		values[i] = room + i * VALUE_BYTES;
		sizes[i] = VALUE_BYTES - 1;
	}
	rc = daos_cont_get_attr(coh, (int)nr, names, values, sizes, NULL);
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		if (key_decode(names[i], values[i], &keys->v[keys->nr]))
			keys->nr++;
	if (rc == 0 || rc == -DER_TIMEDOUT || nr == 1)
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = keys_read(coh, names, nr / 2, keys);
	return rc != 0 ? rc : keys_read(coh, names + nr / 2, nr - nr / 2, keys);
}

int
s3_key_delete(daos_handle_t poh, const char *id)
{
	char limited[NAME_BYTES];
	struct s3_key key[2];
	struct s3_keys found = {.v = key};
	const char *names[] = {id, limited};
	daos_handle_t coh;
	int rc = container_open(poh, DAOS_COO_RW, false, &coh);

	if (rc != 0)
		return rc;
	snprintf(limited, sizeof(limited), "%s" LIMITED, id);
	if (strlen(id) == S3_KEY_ID_LEN)
		rc = keys_read(coh, names, 2, &found);
	if (rc == 0)
		rc = found.nr == 0
			 ? -DER_NONEXIST
			 : daos_cont_del_attr(coh, 1, &names[s3_key_has_limits(key)], NULL);
	daos_cont_close(coh, NULL);
	return rc;
}

static int
names_list(daos_handle_t coh, char **names, size_t *ret_size)
{
	for (size_t room = FIRST_LIST_BYTES;; room = 2 * *ret_size) {
		int rc;

		free(*names);
		*names = calloc(1, room + 1);
		*ret_size = room;
		rc = *names == NULL ? -DER_NOMEM : daos_cont_list_attr(coh, *names, ret_size, NULL);
		if (*ret_size <= room)
			return rc;
	}
}

/* Compare two keys, or an id with a key. struct s3_key begins with its id. */
static int
id_order(const void *left, const void *right)
{
	return strcmp(left, right);
}

const struct s3_key *
s3_keys_find(const struct s3_keys *keys, const char *id)
{
	return keys->nr > 0 ? bsearch(id, keys->v, keys->nr, sizeof(*keys->v), id_order) : NULL;
}

void
s3_keys_fini(struct s3_keys *keys)
{
	free(keys->v);
	*keys = (struct s3_keys){0};
}

static int
keys_collect(daos_handle_t coh, const char *names, size_t size, const struct s3_keys *known,
	     struct s3_keys *keys)
{
	const char *batch[BATCH_NR];
	uint32_t nr = 0;
	int rc = 0;

	for (const char *name = names; rc == 0 && name < names + size; name += strlen(name) + 1) {
		char id[S3_KEY_ID_LEN + 1] = "";
		const struct s3_key *same;

		if (!name_is_key(name))
			continue;
		memcpy(id, name, S3_KEY_ID_LEN);
		if (known != NULL && (same = s3_keys_find(known, id)) != NULL)
			keys->v[keys->nr++] = *same;
		else
			batch[nr++] = name;
		if (nr == BATCH_NR) {
			rc = keys_read(coh, batch, nr, keys);
			nr = 0;
		}
	}
	return rc != 0 || nr == 0 ? rc : keys_read(coh, batch, nr, keys);
}

int
s3_keys_load(daos_handle_t poh, const struct s3_keys *known, struct s3_keys *ret_keys)
{
	CLEANUP(s3_keys_fini)
	struct s3_keys keys = {0};
	CLEANUP(freep)
	char *names = NULL;
	daos_handle_t coh;
	size_t size = 0;
	int rc = container_open(poh, DAOS_COO_RO, false, &coh);

	*ret_keys = keys;
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = names_list(coh, &names, &size);
	if (rc == 0 && (keys.v = calloc(size / S3_KEY_ID_LEN + 1, sizeof(*keys.v))) == NULL)
		rc = -DER_NOMEM;
	if (rc == 0)
		rc = keys_collect(coh, names, size, known, &keys);
	daos_cont_close(coh, NULL);
	if (rc != 0)
		return rc;
	qsort(keys.v, keys.nr, sizeof(*keys.v), id_order);
	*ret_keys = (struct s3_keys){steal_ptr(keys.v), keys.nr};
	return 0;
}
