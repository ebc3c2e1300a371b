/*
 * The CRC-32 of zip files, for pydaos. The zlib of many Pythons takes longer for this checksum than
 * libdfs takes to read the data.
 */
#include <isa-l/crc.h>

#include "client/dfs/core/zip_crc.h"

uint32_t
dfs_zip_crc(const void *buf, size_t len)
{
	return crc32_gzip_refl(0, buf, len);
}
