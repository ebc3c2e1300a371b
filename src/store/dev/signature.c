/* Finds and erases the signatures of file systems and other contents on a device, with libblkid. */
#include "store/dev/signature.h"

#include <blkid.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"

/* DAOS keeps a blobstore of SPDK on each SSD, which libblkid does not know. */
#define BLOBSTORE_MAGIC "SPDKBLOB"
enum { BLOBSTORE_MAGIC_BYTES = sizeof(BLOBSTORE_MAGIC) - 1 };

static const struct dev_signature blobstore = {.type = "data of DAOS (an SPDK blobstore)"};

static bool
is_blobstore(int fd)
{
	char magic[BLOBSTORE_MAGIC_BYTES];

	return pread(fd, magic, sizeof(magic), 0) == sizeof(magic) &&
	       memcmp(magic, BLOBSTORE_MAGIC, sizeof(magic)) == 0;
}

static bool
blobstore_wipe(int fd)
{
	const char zeros[BLOBSTORE_MAGIC_BYTES] = {0};

	return pwrite(fd, zeros, sizeof(zeros), 0) == sizeof(zeros) && fsync(fd) == 0;
}

static blkid_probe
probe_open(int fd)
{
	blkid_probe probe = blkid_new_probe();

	if (probe == NULL || blkid_probe_set_device(probe, fd, 0, 0) != 0) {
		blkid_free_probe(probe);
		return NULL;
	}
	blkid_probe_set_superblocks_flags(probe, BLKID_SUBLKS_TYPE | BLKID_SUBLKS_LABEL |
						     BLKID_SUBLKS_USAGE | BLKID_SUBLKS_MAGIC |
						     BLKID_SUBLKS_BADCSUM);
	blkid_probe_enable_partitions(probe, 1);
	blkid_probe_set_partitions_flags(probe, BLKID_PARTS_MAGIC | BLKID_PARTS_FORCE_GPT);
	return probe;
}

static const char *
value_of(blkid_probe probe, const char *name, const char *otherwise)
{
	const char *value = NULL;

	return blkid_probe_lookup_value(probe, name, &value, NULL) == 0 ? value : otherwise;
}

static struct dev_signature
signature_of(blkid_probe probe)
{
	const char *type = value_of(probe, "TYPE", NULL);
	const char *off = value_of(probe, type != NULL ? "SBMAGIC_OFFSET" : "PTMAGIC_OFFSET", "0");
	struct dev_signature sig = {.off = strtoull(off, NULL, 10)};

	snprintf(sig.type, sizeof(sig.type), "%s", type != NULL ? type : "a partition table");
	snprintf(sig.label, sizeof(sig.label), "%s", value_of(probe, "LABEL", ""));
	sig.is_file_system = strcmp(value_of(probe, "USAGE", ""), "filesystem") == 0;
	return sig;
}

int
dev_signature_find(const char *path, bool (*test)(const struct dev_signature *sig, void *arg),
		   void *arg, struct dev_signature *ret_sig)
{
	CLEANUP(close_fdp)
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	blkid_probe probe;
	int rc = -1;

	if (fd < 0)
		return err_from_errno(errno);
	if (is_blobstore(fd) && test(&blobstore, arg)) {
		*ret_sig = blobstore;
		return 1;
	}
	probe = probe_open(fd);
	while (probe != NULL && (rc = blkid_do_probe(probe)) == 0) {
		struct dev_signature sig = signature_of(probe);

		if (test(&sig, arg)) {
			*ret_sig = sig;
			break;
		}
	}
	blkid_free_probe(probe);
	return rc < 0 ? -DER_IO : rc == 0;
}

int
dev_signatures_wipe(const char *path)
{
	CLEANUP(close_fdp)
	int fd = open(path, O_RDWR | O_EXCL | O_CLOEXEC);
	blkid_probe probe;
	int rc;

	if (fd < 0)
		return errno == EBUSY ? -DER_BUSY : err_from_errno(errno);
	if (is_blobstore(fd) && !blobstore_wipe(fd))
		return -DER_IO;
	probe = probe_open(fd);
	rc = probe != NULL ? 0 : -DER_IO;
	while (rc == 0 && blkid_do_probe(probe) == 0)
		rc = blkid_do_wipe(probe, 0) == 0 ? 0 : -DER_IO;
	blkid_free_probe(probe);
	return rc;
}
