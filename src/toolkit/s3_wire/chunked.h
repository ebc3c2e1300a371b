/*
 * The content encoding aws-chunked:
 *
 *	HEXSIZE[;chunk-signature=HEX] CRLF DATA CRLF ... 0[;chunk-signature=HEX] CRLF
 *	[NAME:VALUE CRLF [x-amz-trailer-signature:HEX CRLF]] CRLF
 */
#ifndef TOOLKIT_S3_WIRE_CHUNKED_H
#define TOOLKIT_S3_WIRE_CHUNKED_H

#include "toolkit/s3_wire/sigv4.h"

enum { CHUNKED_LINE_MAX = 256 };

enum chunked_state {
	CHUNK_HEAD,
	CHUNK_DATA,
	CHUNK_TAIL,
	CHUNK_TRAILER,
	CHUNK_MALFORMED,
	CHUNK_BAD_SIGNATURE,
};

struct chunked {
	enum chunked_state state;
	struct sigv4 *signer; /* NULL: the chunks are not signed */
	struct digest hash;
	uint64_t left; /* of this chunk */
	char signature[DIGEST_TEXT_MAX];
	char line[CHUNKED_LINE_MAX];
	size_t line_len;
	uint32_t trailer_line_nr;
	bool trailer_signed;
	struct pairs trailers; /* with names in lower case */
};

void chunked_init(struct chunked *c, struct sigv4 *signer);
/* Consume some of the bytes, and return how many. If *ret_data is set, those bytes are data of the
 * body, and at most `room`. */
size_t chunked_take(struct chunked *c, const char *bytes, size_t len, size_t room, bool *ret_data);
/* Finish after the last byte. Returns CHUNK_TRAILER if the body was complete and all its signatures
 * were right. */
enum chunked_state chunked_end(const struct chunked *c);
void chunked_fini(struct chunked *c);

#endif
