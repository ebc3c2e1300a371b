/* Finds out who else can use a file, from its mode and its POSIX ACL (file_access.h). */
#include "base/os/file_access.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/codec.h"

mode_t
file_access_of_others(const char *path, const struct stat *st)
{
	uint8_t acl[512];
	ssize_t len = getxattr(path, "system.posix_acl_access", acl, sizeof(acl));
	mode_t granted = S_IRWXO;
	struct codec_rd rd;

	codec_rd_init(&rd, acl, len > 0 ? (size_t)len : 0);
	if (codec_rd_u32(&rd) != POSIX_ACL_XATTR_VERSION)
		codec_rd_fail(&rd);
	while (rd.err == 0 && codec_rd_left(&rd) > 0) {
		uint16_t tag = codec_rd_u16(&rd);
		mode_t perms = codec_rd_u16(&rd) & S_IRWXO;
		uint32_t id = codec_rd_u32(&rd);

		if (tag == ACL_GROUP_OBJ || tag == ACL_GROUP ||
		    (tag == ACL_USER && id != geteuid()))
			granted |= perms << 3;
	}
	return st->st_mode & (rd.err == 0 ? granted : S_IRWXG | S_IRWXO);
}
