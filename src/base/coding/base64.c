/*
 * Encodes and decodes base64 with OpenSSL, and refuses any text that is not canonical (base64.h).
 */
#include "base/coding/base64.h"

#include <string.h>
#include <sys/param.h>

#include <openssl/evp.h>

char *
base64_encode(const uint8_t *bytes, size_t len, char *out)
{
	EVP_EncodeBlock((uint8_t *)out, bytes, (int)len);
	return out;
}

size_t
base64_length(const char *text)
{
	return strcspn(text, "=") * 3 / 4;
}

/* OpenSSL decodes the padding as further bytes, and accepts it and spaces in odd places. So each
 * group of four characters is decoded by itself, and must then encode to the same characters. */
bool
base64_decode(const char *text, uint8_t *out, size_t len)
{
	if (text == NULL || strlen(text) != (len + 2) / 3 * 4)
		return false;
	for (size_t done = 0; done < len; done += 3, text += 4) {
		const size_t nr = MIN(len - done, 3);
		uint8_t bytes[3] = {};
		char again[5];

		if (EVP_DecodeBlock(bytes, (const uint8_t *)text, 4) < 0 ||
		    memcmp(base64_encode(bytes, nr, again), text, 4) != 0)
			return false;
		memcpy(out + done, bytes, nr);
	}
	return true;
}
