/* The checksum of zip files. pydaos, which sees only public headers, repeats this declaration. */
#ifndef CLIENT_DFS_CORE_ZIP_CRC_H
#define CLIENT_DFS_CORE_ZIP_CRC_H

#include <stddef.h>
#include <stdint.h>

#pragma GCC visibility push(default)

[[nodiscard]] uint32_t dfs_zip_crc(const void *buf, size_t len);

#pragma GCC visibility pop

#endif
