/*
 * Fault paths such as "/room1/rack2/node3" form a tree. The whole path names a node. The path
 * without its last part names a rack, and a node with a path of one part is a rack of its own.
 */
#ifndef PROTO_FAULT_PATH_H
#define PROTO_FAULT_PATH_H

#include <stdint.h>
#include <string.h>

/* Return the number of parts. */
static inline uint32_t
fault_path_depth(const char *path)
{
	uint32_t depth = 0;

	for (const char *p = path; *p != '\0'; p++)
		depth += *p != '/' && (p == path || p[-1] == '/');
	return depth;
}

/* Return the length of the first `depth` parts, or of the whole path if it has no more. */
static inline size_t
fault_path_prefix(const char *path, uint32_t depth)
{
	size_t len = 0;

	for (; depth > 0 && path[len] != '\0'; depth--) {
		len += strspn(path + len, "/");
		len += strcspn(path + len, "/");
	}
	return len;
}

/* Return the length of the part that names the rack. */
static inline size_t
fault_path_rack(const char *path)
{
	const uint32_t depth = fault_path_depth(path);

	return fault_path_prefix(path, depth > 1 ? depth - 1 : 1);
}

/* Compare two beginnings of paths, as strcmp() does. */
static inline int
fault_path_cmp(const char *a, size_t a_len, const char *b, size_t b_len)
{
	const int order = memcmp(a, b, a_len < b_len ? a_len : b_len);

	return order != 0 ? order : (a_len > b_len) - (a_len < b_len);
}

static inline int
fault_path_cmp_at(const char *a, const char *b, uint32_t depth)
{
	return fault_path_cmp(a, fault_path_prefix(a, depth), b, fault_path_prefix(b, depth));
}

static inline int
fault_path_cmp_racks(const char *a, const char *b)
{
	return fault_path_cmp(a, fault_path_rack(a), b, fault_path_rack(b));
}

#endif
