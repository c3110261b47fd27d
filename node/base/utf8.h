/* utf8: decodes, validates and cuts UTF-8, whatever the locale. As in RFC 3629, overlong forms,
 * surrogates and code points above U+10FFFF are invalid, and NUL is valid. */
#ifndef TOYSTORE_BASE_UTF8_H
#define TOYSTORE_BASE_UTF8_H

#include "base/base.h"

/* Decodes the first character of `bytes`, which is not empty, and returns its size. If it is
 * invalid, returns 0 and leaves *ret_character unchanged. */
size_t utf8_decode(struct slice bytes, uint32_t *ret_character);
bool utf8_is_valid(struct slice bytes);
/* Returns true for a byte that can only be the second, third or fourth of a character. */
bool utf8_is_continuation(uint8_t byte);

/* These round `offset` down or up to the start of a character or an end of `text`, so that a cut
 * there splits no character. The text may be invalid. */
size_t utf8_round_down(struct slice text, size_t offset);
size_t utf8_round_up(struct slice text, size_t offset);

#endif
