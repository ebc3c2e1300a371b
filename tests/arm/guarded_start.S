/*
 * The entry point of a program whose branch targets the processor checks. It checks them only if every object file of the program
 * has landing pads, and the start files of Debian 12 have none.
 */
	.text
	.globl _start
_start:
	bti c
	mov x5, x0 /* the loader's finaliser */
	adrp x0, main
	add x0, x0, :lo12:main
	ldr x1, [sp]
	add x2, sp, 8
	mov x3, 0
	mov x4, 0
	mov x6, sp
	mov x29, 0
	bl __libc_start_main

	.data
	.balign 8
	.globl __dso_handle
	.hidden __dso_handle
__dso_handle:
	.quad __dso_handle

	.section .note.GNU-stack, "", %progbits
