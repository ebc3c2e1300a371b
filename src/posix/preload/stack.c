/*
 * The stacks on which the library works. A system call needs next to none of its caller's stack,
 * and a thread may have only 16 KiB. Free stacks wait in a table, so threads need no destructor.
 */
#include "posix/preload/guard.h"

enum { STACK_BYTES = 512 * 1024, FENCE_BYTES = 64 * 1024, SLOT_NR = 256 };

static struct {
	_Alignas(64) char *_Atomic stack;
} slots[SLOT_NR];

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

static char *
stack_create(void)
{
	char *stack = REAL(mmap)(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
				 MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);

	if (stack == MAP_FAILED)
		return NULL;
	mprotect(stack, FENCE_BYTES, PROT_NONE);
	return stack;
}

void
stack_run(void (*work)(void *arg), void *arg)
{
	static _Atomic uint32_t last_idx;
	static THREAD_LOCAL uint32_t own_idx;
	char *_Atomic *slot, *stack;

	if (own_idx == 0)
		own_idx = ++last_idx;
	slot = &slots[own_idx % SLOT_NR].stack;
	stack = atomic_exchange(slot, NULL);
	if (stack == NULL)
		stack = stack_create();
	if (stack == NULL) {
		work(arg);
		return;
	}
	stack_switch(arg, work, stack + STACK_BYTES);
	stack = atomic_exchange(slot, stack);
	if (stack != NULL)
		munmap(stack, STACK_BYTES);
}
