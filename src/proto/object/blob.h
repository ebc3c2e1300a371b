/* Decodes byte strings in messages, with codec_rd_blob(). The results point into the message. */
#ifndef PROTO_OBJECT_BLOB_H
#define PROTO_OBJECT_BLOB_H

#include <daos_types.h>

#include "base/codec.h"

static inline const void *
blob_decode(struct codec_rd *rd, size_t max, uint32_t *ret_len)
{
	size_t len;
	const void *p = codec_rd_blob(rd, max, &len);

	*ret_len = (uint32_t)len;
	return p;
}

static inline void
iov_decode(struct codec_rd *rd, size_t max, d_iov_t *ret_iov)
{
	size_t len;
	const void *p = codec_rd_blob(rd, max, &len);

	d_iov_set(ret_iov, (void *)p, len);
}

#endif
