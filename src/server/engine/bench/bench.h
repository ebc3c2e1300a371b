/* The engine's part of `dmg system bench`: see README.md. */
#ifndef SERVER_ENGINE_BENCH_H
#define SERVER_ENGINE_BENCH_H

struct engine;

int engine_bench_register(struct engine *e);
void engine_bench_fini(struct engine *e);

#endif
