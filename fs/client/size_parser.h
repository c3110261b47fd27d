/* Sizes and counts as people type them: 50G, 50GiB, 50 GB, 1.5T. Pure.
 *
 * Units follow GNU coreutils: K, Ki and KiB mean 1024, KB means 1000, and likewise for M, G, T, P
 * and E. Case does not matter. A fraction needs a unit, and the result is rounded down. */
#ifndef TOYSTORE_FS_CLIENT_SIZE_PARSER_H
#define TOYSTORE_FS_CLIENT_SIZE_PARSER_H

#include <stdint.h>

/* Parses a size such as 50G into bytes. Returns NULL and sets *ret, which may be 0. Otherwise
 * returns a static text with the cause and the remedy, to be printed after `invalid size "TEXT":
 * `. */
const char *size_parse(const char *text, uint64_t *ret);
/* Like size_parse(), for a number of things: units that end in B are refused. */
const char *size_parse_count(const char *text, uint64_t *ret);

enum { SIZE_TEXT_SIZE = 16 };
/* Writes a size for people to read, such as "512 B" or "7.3 TiB", and returns `ret`. */
const char *size_format(uint64_t bytes, char ret[SIZE_TEXT_SIZE]);

#endif
