# Of each line of the enum in proto/opcodes.h a row {opcode, name}, for trace_msg.c.
s/^[[:space:]]*OPC_\([A-Z0-9_]*\).*/{OPC_\1, "\1"},/p
