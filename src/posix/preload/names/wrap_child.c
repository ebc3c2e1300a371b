/*
 * The calls that make a child without the handlers of fork(). The child cannot use a lazy
 * descriptor (lazy.c), so the kernel first opens the files of all of them. ../wrap_exec.c has
 * posix_spawn().
 */
#include "posix/preload/names/names.h"

static int
wrap_system(const char *command)
{
	lazy_end_all();
	return REAL(system)(command);
}
WRAP(system, wrap_system);

static FILE *
wrap_popen(const char *command, const char *mode)
{
	lazy_end_all();
	return REAL(popen)(command, mode);
}
WRAP(popen, wrap_popen);

static int
wrap_wordexp(const char *words, wordexp_t *result, int flags)
{
	lazy_end_all();
	return REAL(wordexp)(words, result, flags);
}
WRAP(wordexp, wrap_wordexp);

static int
wrap_clone(int (*fn)(void *arg), void *stack, int flags, void *arg, pid_t *parent_tid, void *tls,
	   pid_t *child_tid)
{
	lazy_end_all();
	return REAL(clone)(fn, stack, flags, arg, parent_tid, tls, child_tid);
}
WRAP(clone, wrap_clone);

/* Only newer C libraries have it. */
pid_t _Fork(void); /* NOLINT */

static pid_t
wrap_fork(void)
{
	lazy_end_all();
	return REAL(_Fork)();
}
WRAP(_Fork, wrap_fork);

__attribute__((visibility("hidden"), used)) void *vfork_prepare(void);

void *
vfork_prepare(void)
{
	lazy_end_all();
	return real_function(REAL_vfork);
}

/* The child of vfork() would destroy the stack frame of a wrapper in C. So this wrapper is in
 * assembly, and jumps to the real function. */
#if defined(__x86_64__)
#define VFORK_CODE "endbr64; sub $8, %rsp; call vfork_prepare; add $8, %rsp; jmp *%rax"
#elif defined(__aarch64__)
#define VFORK_CODE                                                                                 \
	"hint 34; stp x29, x30, [sp, -16]!; bl vfork_prepare; ldp x29, x30, [sp], 16; "            \
	"mov x16, x0; br x16"
#endif

#ifdef VFORK_CODE
__asm__(".pushsection .text; .balign 4; .globl vfork; .type vfork, %function; vfork: " VFORK_CODE
	"; .size vfork, . - vfork; .popsection");
#endif
