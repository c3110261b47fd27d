/* printable: prints names from other machines so that they can neither begin a line nor control the
 * terminal. */
#ifndef TOYSTORE_CLI_PRINTABLE_H
#define TOYSTORE_CLI_PRINTABLE_H

#include "base/base.h"

#include <stdio.h>

/* Prints `text` with "?" for each control character, and then spaces up to `width` bytes. */
static inline void printable_put(struct slice text, size_t width)
{
    for (size_t i = 0; i < text.size; i++)
        putchar(text.data[i] < ' ' || text.data[i] == 0x7f ? '?' : text.data[i]);
    for (size_t i = text.size; i < width; i++)
        putchar(' ');
}

#endif
