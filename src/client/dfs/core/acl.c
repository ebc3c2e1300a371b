/*
 * POSIX ACLs as Linux passes them in extended attributes: a version of 4 bytes, then entries of a
 * tag (2), permissions (2) and an id (4), little-endian. libdfs keeps them in step with the mode
 * and hands them down to new files. The kernel enforces them on a mount, and permit.c elsewhere.
 */
#include <endian.h>
#include <string.h>

#include "client/dfs/core/core.h"
#include "client/dfs/core/idmap.h"

enum { HEAD_BYTES = 4, ENTRY_BYTES = 8, PERM_OFF = 2, ID_OFF = 4, ACL_VERSION = 2 };
enum {
	TAG_OWNER = 1,
	TAG_USER = 2,
	TAG_GROUP_OWNER = 4,
	TAG_GROUP = 8,
	TAG_MASK = 16,
	TAG_OTHER = 32
};

/* The offset of the first entry with this tag, or 0. */
static size_t
entry_find(const uint8_t *acl, size_t len, uint8_t tag)
{
	for (size_t off = HEAD_BYTES; off < len; off += ENTRY_BYTES)
		if (acl[off] == tag && acl[off + 1] == 0)
			return off;
	return 0;
}

bool
acl_is_extended(const void *acl, size_t len)
{
	return len > HEAD_BYTES + 3 * ENTRY_BYTES;
}

bool
acl_valid(const void *acl, size_t len)
{
	const uint8_t *p = acl;

	return len > HEAD_BYTES && (len - HEAD_BYTES) % ENTRY_BYTES == 0 && p[0] == ACL_VERSION &&
	       entry_find(p, len, TAG_OWNER) != 0 && entry_find(p, len, TAG_GROUP_OWNER) != 0 &&
	       entry_find(p, len, TAG_OTHER) != 0 &&
	       acl_is_extended(acl, len) == (entry_find(p, len, TAG_MASK) != 0);
}

void
acl_ids_map(void *acl, size_t len, uint32_t (*map)(enum id_kind kind, uint32_t id))
{
	for (size_t off = HEAD_BYTES; off + ENTRY_BYTES <= len; off += ENTRY_BYTES) {
		uint8_t *entry = (uint8_t *)acl + off;
		uint32_t id;

		if (entry[0] != TAG_USER && entry[0] != TAG_GROUP)
			continue;
		memcpy(&id, entry + ID_OFF, sizeof(id));
		id = htole32(map(entry[0] == TAG_USER ? ID_USER : ID_GROUP, le32toh(id)));
		memcpy(entry + ID_OFF, &id, sizeof(id));
	}
}

/* The offset of the permissions that a digit of the mode stands for; 0 is that for others. */
static size_t
digit_off(const uint8_t *acl, size_t len, int digit)
{
	const uint8_t tags[] = {TAG_OTHER, acl_is_extended(acl, len) ? TAG_MASK : TAG_GROUP_OWNER,
				TAG_OWNER};

	return entry_find(acl, len, tags[digit]) + PERM_OFF;
}

mode_t
acl_to_mode(const void *acl, size_t len)
{
	mode_t mode = 0;

	for (int digit = 0; digit < 3; digit++)
		mode |= (((const uint8_t *)acl)[digit_off(acl, len, digit)] & 7U) << 3 * digit;
	return mode;
}

bool
dfs_acl_is_mode(const void *acl, size_t len, mode_t *ret_mode)
{
	bool plain = acl_valid(acl, len) && !acl_is_extended(acl, len);

	*ret_mode = plain ? acl_to_mode(acl, len) : 0;
	return plain;
}

void
acl_from_mode(void *acl, size_t len, mode_t mode)
{
	for (int digit = 0; digit < 3; digit++)
		((uint8_t *)acl)[digit_off(acl, len, digit)] = mode >> 3 * digit & 7;
}

static uint32_t
entry_id(const uint8_t *entry)
{
	uint32_t id;

	memcpy(&id, entry + ID_OFF, sizeof(id));
	return le32toh(id);
}

/* The algorithm is that of acl(5). One entry must grant all that is asked. */
bool
dfs_acl_grants(const void *acl, size_t len, gid_t file_gid, int access, const struct dfs_user *user)
{
	const uint8_t *p = acl;
	bool in_a_group = false, by_group = false;
	uint8_t mask;

	if (!acl_valid(acl, len))
		return false;
	mask = p[digit_off(p, len, 1)];
	for (const uint8_t *e = p + HEAD_BYTES; e < p + len; e += ENTRY_BYTES) {
		bool grants = (access & ~(e[PERM_OFF] & mask)) == 0;

		if (e[0] == TAG_USER && entry_id(e) == user->uid)
			return grants;
		if ((e[0] == TAG_GROUP_OWNER || e[0] == TAG_GROUP) &&
		    user->in_group(user->arg, e[0] == TAG_GROUP ? entry_id(e) : file_gid)) {
			in_a_group = true;
			by_group |= grants;
		}
	}
	return in_a_group ? by_group : (access & ~p[digit_off(p, len, 0)]) == 0;
}
