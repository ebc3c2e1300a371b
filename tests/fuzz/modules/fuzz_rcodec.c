/*
 * Fuzz target of the messages between replicas. An input is an envelope with its messages, as it
 * comes in a request, a reply or as bulk. Whatever decodes is encoded again and must then be a
 * fixed point: decoding and encoding it once more gives the same bytes.
 *
 * Built two ways: as a libFuzzer program (option fuzz), and with FUZZ_CORPUS_MAIN as an ordinary
 * test that runs every file of the directory given, each also cut short at every length and with
 * every byte disturbed.
 */
#include <stdlib.h>
#include <string.h>

#include "cluster/raft/rcodec.h"
#include "fuzz_corpus.h"

static void
must(bool ok)
{
	if (!ok)
		abort();
}

/* Decode and, as far as that works, encode into w. */
static int
recode(const uint8_t *buf, size_t len, struct codec_wr *w)
{
	struct raft_message msg;
	struct rcodec_env env;
	struct codec_rd rd;
	int rc;

	codec_wr_init(w, 0);
	codec_rd_init(&rd, buf, len);
	rc = rcodec_env_get(&rd, &env);
	if (rc != 0)
		return rc;
	rcodec_env_put(w, &env);
	for (uint64_t i = 0; i < env.msg_nr; i++) {
		rc = rcodec_msg_get(&rd, &msg);
		if (rc != 0)
			return rc;
		rcodec_msg_put(w, &msg);
		rcodec_msg_fini(&msg);
	}
	return codec_rd_end(&rd);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct codec_wr once, twice;

	if (recode(data, size, &once) == 0) {
		must(codec_wr_err(&once) == 0);
		must(recode(once.base, once.len, &twice) == 0 && codec_wr_err(&twice) == 0);
		must(once.len == twice.len && memcmp(once.base, twice.base, once.len) == 0);
		codec_wr_fini(&twice);
	}
	codec_wr_fini(&once);
	return 0;
}
