/* name_quoting: turns names, which may hold any bytes, into text for a terminal, a log or a shell.
 *
 * A character is unsafe if it can begin a line, control a terminal or reorder the text around it:
 * the C0 and C1 controls, DEL, the line and paragraph separators, and the bidirectional embeddings,
 * overrides and isolates. Bytes that are not UTF-8 are unsafe too. No result has an unsafe
 * character, is cut short, or depends on the locale. errno is preserved.
 *
 * The functions that return `const char *` are meant for the arguments of a printf call. This
 * module owns the result, which lasts until the same thread has made QUOTE_RESULTS further calls.
 * Copy a result to keep it. */
#ifndef TOYSTORE_BASE_NAME_QUOTING_H
#define TOYSTORE_BASE_NAME_QUOTING_H

#include "base/buf.h"

enum { QUOTE_RESULTS = 16 };

/* Quotes a name for a terminal or a log. A name with an unsafe character, a double quote or a
 * backslash is put in double quotes, with the escapes of C. Other names stay as they are. */
const char *quote_name(const char *name);
const char *quote_name_bytes(struct slice name);
/* Like quote_name_bytes(), for a caller that prints the double quotes itself. */
const char *quote_escaped(struct slice name);

/* Quotes a name for a suggested command. Returns one word, on one line, that a POSIX shell expands
 * to `name`. Only a name that ends with a newline needs $'...', which older shells than bash lack.
 * No argument can hold a NUL, so the word for such a name makes the shell refuse the command. */
const char *quote_shell(const char *name);
const char *quote_shell_bytes(struct slice name);
/* Like quote_shell_bytes(), for the first operand after all options: puts "-- " before a name that
 * begins with a dash. */
const char *quote_shell_operand(struct slice name);

/* Escapes control characters and invalid UTF-8 in a message, but not quotes or backslashes, so
 * quoted names in it stay as they are and a second call changes nothing. */
const char *quote_text(const char *text);
const char *quote_text_bytes(struct slice text);

/* Returns `bytes` as hexadecimal digits, valid for QUOTE_RESULTS quote calls on this thread.
 * json_bytes() uses it for the "_hex" key beside a name that is not UTF-8. */
const char *quote_hex(struct slice bytes);
/* Reverses quote_hex(), up to the first character that is no digit. The bytes are not safe to
 * print. They end with a NUL, and last like the other results. */
struct slice quote_unhex(const char *hex);
/* Makes encoded JSON safe to print: replaces the unsafe characters that JSON allows in a string
 * with \u escapes. The value stays the same. */
const char *quote_json(const char *encoded);
void quote_append_json(struct buf *out, struct slice encoded);

/* Returns a copy of `bytes`, for a caller that has found that they need no quoting. */
const char *quote_nothing(struct slice bytes);

/* Returns true if `bytes` is valid UTF-8 without control, line-break or bidi control characters. */
bool quote_is_safe(struct slice bytes);
/* Returns true for a code point that can control a terminal, break a line or reorder text. */
bool quote_is_unsafe_character(uint32_t character);

#endif
