/*
 * The stacks on which the library works. A system call needs next to none of its caller's stack,
 * and a thread may have only 16 KiB. Free stacks wait in a list, so threads need no destructor.
 */
#include <stdatomic.h>
#include <time.h>

#include "posix/preload/guard.h"

enum { STACK_BYTES = 512 * 1024, FENCE_BYTES = 64 * 1024, PAUSE_NS = 20000 };

static struct context *_Atomic contexts;

void stack_switch(void *arg, void (*work)(void *arg), char *top);

/* clang-format off */
#if defined(__x86_64__)
__asm__(
	"	.pushsection .text\n"
	"	.type	stack_switch, @function\n"
	"stack_switch:\n"
	"	.cfi_startproc\n"
	"	pushq	%rbp\n"
	"	.cfi_def_cfa_offset 16\n"
	"	.cfi_offset rbp, -16\n"
	"	movq	%rsp, %rbp\n"
	"	.cfi_def_cfa_register rbp\n"
	"	movq	%rdx, %rsp\n"
	"	call	*%rsi\n"
	"	leave\n"
	"	.cfi_def_cfa rsp, 8\n"
	"	ret\n"
	"	.cfi_endproc\n"
	"	.size	stack_switch, . - stack_switch\n"
	"	.popsection\n");
#elif defined(__aarch64__)
__asm__(
	"	.pushsection .text\n"
	"	.p2align 2\n"
	"	.type	stack_switch, %function\n"
	"stack_switch:\n"
	"	.cfi_startproc\n"
	"	stp	x29, x30, [sp, #-16]!\n"
	"	.cfi_def_cfa_offset 16\n"
	"	.cfi_offset x29, -16\n"
	"	.cfi_offset x30, -8\n"
	"	mov	x29, sp\n"
	"	.cfi_def_cfa_register x29\n"
	"	mov	sp, x2\n"
	"	blr	x1\n"
	"	mov	sp, x29\n"
	"	ldp	x29, x30, [sp], #16\n"
	"	.cfi_def_cfa sp, 0\n"
	"	ret\n"
	"	.cfi_endproc\n"
	"	.size	stack_switch, . - stack_switch\n"
	"	.popsection\n");
#else
void
stack_switch(void *arg, void (*work)(void *arg), char *top)
{
	work(arg);
}
#endif
/* clang-format on */

static struct context *
context_create(void)
{
	char *stack = REAL(mmap)(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
				 MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
	struct context *c;

	if (stack == MAP_FAILED)
		return NULL;
	mprotect(stack, FENCE_BYTES, PROT_NONE);
	c = (struct context *)(stack + STACK_BYTES) - 1;
	*c = (struct context){.next = contexts, .in_use = true, .table_fd = -1};
	while (!atomic_compare_exchange_weak(&contexts, &c->next, c))
		;
	return c;
}

struct context *
context_claim(void)
{
	static THREAD_LOCAL struct context *last;

	if (last != NULL && !atomic_exchange(&last->in_use, true))
		return last;
	for (last = contexts; last != NULL; last = last->next)
		if (!last->in_use && !atomic_exchange(&last->in_use, true))
			return last;
	return last = context_create();
}

void
context_run(struct context *c, void (*work)(void *arg), void *arg)
{
	stack_switch(arg, work, (char *)c);
}

static bool
is_own(const struct context *c)
{
	return guard_current != NULL && c == guard_current->context;
}

void
contexts_await(bool refs_only)
{
	for (const struct context *c = contexts; c != NULL; c = c->next)
		while ((refs_only ? c->takes_ref : c->in_use) && !is_own(c))
			nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
}

/* Drop the contexts that other threads were using, because the child lacks those threads. The child
 * closes the hidden descriptors, so table_fd is reset. */
void
contexts_forked(void)
{
	for (struct context *c = atomic_exchange(&contexts, NULL), *next; c != NULL; c = next) {
		next = c->next;
		c->table_fd = -1;
		if (!c->in_use || is_own(c))
			c->next = atomic_exchange(&contexts, c);
	}
}
